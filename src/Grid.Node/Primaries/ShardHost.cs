using System.Collections.Concurrent;
using System.Runtime.ExceptionServices;
using Grid.Commands;
using Grid.Node.Time;
using Grid.Replication.Copies;
using Grid.Replication.Primary;
using Grid.Replication.Records;
using Grid.Replication.Time;
using Grid.Transport;

namespace Grid.Node.Primaries;

/// <summary>
/// Runs a shard's primary for one term. Every request reaches the shard through this host, whether it came from a socket, a grain
/// call, the Redis port or the application.
/// </summary>
/// <remarks>
/// <para>
/// Each call to the primary is a step, and runs under the copy's lock. A common step (a batch, an acknowledgement, a grant, a tick) runs
/// inline, on the thread that brings it, because a thread switch would cost more than the step. Inline steps never wait for the lock. If
/// the shard is busy, they are queued for a turn, where all other steps run too. A step that throws ends the term.
/// User code and long commands continue on a <see cref="ShardWorker"/>, which blocks the shard's other steps but none of their threads.
/// </para>
/// <para>Thread-safe, except for the members that must be called on a turn or under the lock.</para>
/// </remarks>
internal sealed partial class ShardHost
{
    private const int MaxWorkPerTurn = 64;

    /// <summary>How long a turn waits for a worker to release the lock, so that it can execute the effects that keep the links alive.</summary>
    private const int MaxUpkeepWaitMs = 1;

    private readonly IShardOwner _owner;
    private readonly ShardScheduling _scheduling;
    private readonly ShardEffects _effects;
    private readonly ShardInbox _inbox;
    private readonly ParkedSteps _parked = new();
    private readonly ShardWorker _worker;
    private readonly ConcurrentQueue<(string Silo, long Attach)> _sentLater = new();

    /// <summary>The length of <see cref="_sentLater"/>, which every step checks. Asking the queue would cost several cache misses.</summary>
    private int _sentLaterCount;

    // Used on turns only.
    private readonly List<ShardWork> _work = [];
    private bool _isTickParked;
    private bool _hasEnded;

    // Guarded by the copy's lock.
    private readonly TakenItems _taken = new();
    private StepTime _time = new();
    private bool _isReportScheduled;

    /// <summary>An exception thrown outside a turn, which ends the term on the next turn.</summary>
    private Exception? _internalError;

    /// <summary>Creates the host and its primary. Call this under the copy's lock, and then start the primary with <see cref="Run"/>.</summary>
    public ShardHost(
        ShardCopy copy, Func<IPrimaryOutput, ShardPrimary> createPrimary, IShardOwner owner, CommandHost commands, ShardScheduling scheduling)
    {
        (Copy, _owner, _scheduling) = (copy, owner, scheduling);
        _effects = new ShardEffects(owner, RequestTurn);
        _inbox = new ShardInbox(ScheduleInbox);
        _worker = new ShardWorker(this, _parked, scheduling);
        Primary = createPrimary(_effects);
        Primary.CommandHost = commands with { Thread = _worker };
    }

    public ShardCopy Copy { get; }

    public Instant Now => _scheduling.Now();

    /// <summary>The primary. Call it only in a step.</summary>
    public ShardPrimary Primary { get; }

    /// <summary>Whether a step would be parked, because of a long call. Read this on a turn.</summary>
    public bool IsBlocked => _parked is { IsBlocked: true, IsRunning: false };

    /// <summary>Whether a step has thrown outside a turn. Read this under the lock.</summary>
    internal bool HasInternalError => _internalError is not null;

    private IFlushable Links => field ??= _owner.Links;

    /// <summary>Delivers a lease grant. Grants from an earlier term are ignored, because each term numbers its own requests.</summary>
    public void Grant(LeaseRequest request, CopyName copy)
    {
        if (request.Epoch == Primary.Epoch && !TryInline(Deliver, (copy, request.Number)) && !TryDuringCall(Extend, (copy, request.Number)))
            Post(static (primary, grant, now) => primary.OnGranted(grant.copy, grant.Number, now), (copy, request.Number));

        static bool Deliver(ShardPrimary primary, (CopyName Copy, long Number) grant, Instant now)
        {
            if (!primary.IsSteady)
                return false;
            primary.OnGranted(grant.Copy, grant.Number, now);
            return true;
        }

        static bool Extend(ShardPrimary primary, (CopyName Copy, long Number) grant, Instant now)
        {
            primary.ExtendLease(grant.Copy, grant.Number, now);
            return true;
        }
    }

    /// <summary>Reports that more of the copy is on disk, or that the disk has failed.</summary>
    public void Persisted()
    {
        if (!TryInline(Deliver, 0) && !TryDuringCall(Deliver, 0))
            Post(static (primary, _, now) => primary.OnPersisted(now), 0);

        static bool Deliver(ShardPrimary primary, int unused, Instant now) => primary.TryPersisted(now);
    }

    /// <summary>Renews the lease and sends heartbeats. Call this on a turn, in place of a tick, while <see cref="IsBlocked"/>.</summary>
    public void KeepAlive(long majorityAtMs)
    {
        _worker.AddUpkeep((primary, now) => primary.KeepAlive(majorityAtMs, now));
        if (Copy.Gate.IsHeldByCurrentThread || !Copy.Gate.TryEnter(MaxUpkeepWaitMs))
            return;
        try
        {
            _effects.IsOnTurn = true;
            RunLocked(
                static (primary, host, now) =>
                {
                    host._effects.RunDeferred();
                    return host._worker.RunUpkeep(primary, now);
                },
                this);
        }
        finally
        {
            _effects.IsOnTurn = false;
            Copy.Gate.Exit();
        }

        Links.Flush();
    }

    /// <summary>Runs a tick when the shard is no longer blocked, unless one is already waiting for that. Call this on a turn.</summary>
    public void ParkTick(Action tick)
    {
        if (_isTickParked)
            return;
        _isTickParked = true;
        Park(() =>
        {
            _isTickParked = false;
            tick();
        });
    }

    /// <summary>Runs a step on the calling thread without waiting for the lock.</summary>
    /// <returns>False if the term hasn't started, the shard is busy or the step declined; the caller then leaves the step to a turn.</returns>
    public bool TryInline<T>(Func<ShardPrimary, T, Instant, bool> step, T argument)
        where T : allows ref struct
    {
        if (!TryEnterInline())
            return false;
        try
        {
            return RunLocked(step, argument);
        }
        finally
        {
            ExitLock();
        }
    }

    /// <summary>Schedules a step on a turn.</summary>
    public void Post<T>(Action<ShardPrimary, T, Instant> step, T argument) => _scheduling.QueueTurn(() => Run(step, argument));

    /// <summary>
    /// Runs a step and its effects, or parks it while <see cref="IsBlocked"/>. Call this on a turn. Does nothing after the term has ended.
    /// </summary>
    public void Run<T>(Action<ShardPrimary, T, Instant> step, T argument)
    {
        if (!TryRun(step, argument))
            ParkStep(step, argument);
    }

    /// <summary>Like <see cref="Run"/>, but completes when the step has run or the term has ended.</summary>
    public Task RunAsync<T>(Action<ShardPrimary, T, Instant> step, T argument)
    {
        if (TryRun(step, argument))
            return Task.CompletedTask;
        TaskCompletionSource<Task> retry = new();
        Park(() => retry.SetResult(RunAsync(step, argument)));
        return retry.Task.Unwrap();
    }

    /// <summary>Ends the term if the primary has stepped down in a turn that did not complete. Call this on a turn.</summary>
    /// <returns>Whether the term is over.</returns>
    public bool EndIfDown()
    {
        if (Primary.IsDown)
        {
            Run(static (_, _, _) => { }, 0);
            End("an internal error ended the term");
        }

        return _hasEnded;
    }

    /// <summary>Runs a step under the lock, which the caller holds. An exception ends the term on the next turn.</summary>
    /// <returns>False if the term is ending or the step declined.</returns>
    internal bool RunLocked<T>(Func<ShardPrimary, T, Instant, bool> step, T argument)
        where T : allows ref struct => RunLocked(step, argument, Now);

    private bool RunLocked<T>(Func<ShardPrimary, T, Instant, bool> step, T argument, Instant now)
        where T : allows ref struct
    {
        if (_internalError is not null || Primary.IsDown)
            return false;
        try
        {
            BeginStep(now);
            if (!step(Primary, argument, now))
                return false;
            EndStep(now);
        }
        catch (Exception internalError)
        {
            EndTermLater(internalError);
        }

        return true;
    }

    /// <summary>Releases the lock outside a turn, and flushes the items that were sent under it.</summary>
    internal void ExitLock()
    {
        bool hasSent = _effects.TakeHasSent();
        Copy.Gate.Exit();
        if (hasSent && !FlushScope.TryDefer(Links))
            Links.Flush();
    }

    private bool TryEnterLock() => !Copy.Gate.IsHeldByCurrentThread && Copy.Gate.TryEnter();

    /// <summary>Takes the lock if a step can run on the calling thread. The caller must then call <see cref="ExitLock"/>.</summary>
    private bool TryEnterInline()
    {
        if (_parked.IsBlocked || !TryEnterLock())
            return false;
        if (!_parked.IsBlocked && !_effects.HasDeferred && _internalError is null && Primary is { HasStarted: true, IsDown: false })
            return true;
        ExitLock();
        return false;
    }

    private void EndTermLater(Exception internalError)
    {
        _internalError = internalError;
        RequestTurn();
    }

    /// <summary>Runs an upkeep step while the shard is blocked. If the worker holds the lock, it runs the step when it releases the lock.</summary>
    /// <returns>False if the caller must also deliver the event as an ordinary step, so it must be harmless to deliver it twice.</returns>
    private bool TryDuringCall<T>(Func<ShardPrimary, T, Instant, bool> step, T argument)
    {
        if (!_parked.IsBlocked)
            return false;
        if (!TryEnterLock())
        {
            AddUpkeep(step, argument);
            return false;
        }

        try
        {
            return Primary.OwnsCopy && RunLocked(step, argument);
        }
        finally
        {
            ExitLock();
        }
    }

    private void AddUpkeep<T>(Func<ShardPrimary, T, Instant, bool> step, T argument) =>
        _worker.AddUpkeep((primary, now) => step(primary, argument, now));

    /// <returns>False if the shard is blocked and the step has not run.</returns>
    private bool TryRun<T>(Action<ShardPrimary, T, Instant> step, T argument)
    {
        if (_hasEnded)
            return true;
        if (IsBlocked)
            return false;
        lock (Copy.Gate)
        {
            if (IsBlocked)
                return false;
            _effects.IsOnTurn = true;
            try
            {
                // With an earlier time, a lease that has expired could release the reply to a batch that ran inline in the meantime.
                RunOnTurn(step, argument, Now);
            }
            finally
            {
                _effects.IsOnTurn = false;
            }
        }

        Links.Flush();
        if (_effects.DownReason is { } reason)
            End(reason);
        return true;
    }

    private void ParkStep<T>(Action<ShardPrimary, T, Instant> step, T argument) => Park(() => Run(step, argument));

    private void Park(Action retry)
    {
        if (!_parked.TryPark(retry))
            retry();
    }

    private void RunOnTurn<T>(Action<ShardPrimary, T, Instant> step, T argument, Instant now)
    {
        try
        {
            _effects.RunDeferred();
            if (_internalError is { } earlier)
                ExceptionDispatchInfo.Throw(earlier);
            BeginStep(now);
            step(Primary, argument, now);
            EndStep(now);
        }
        catch (Exception internalError)
        {
            // The state may be inconsistent, so the primary must not continue.
            _owner.OnInternalError(internalError, now);
            Primary.StepDown($"an internal error ended its term: {internalError.Message}");
        }
    }

    private void BeginStep(Instant now)
    {
        _time.Advance(now);
        _worker.BeginStep(now);
    }

    private void EndStep(Instant now)
    {
        if (!_taken.IsEmpty || Volatile.Read(ref _sentLaterCount) > 0)
            ReportTaken(now);
        _owner.SetIdle(Primary.Rests);
        _worker.StartIfYielded();
    }

    private void End(string reason)
    {
        if (_hasEnded)
            return;
        _hasEnded = true;
        _inbox.Close(reason);
        _owner.OnTermEnded(reason);
    }

    private void RequestTurn() => Post(static (_, _, _) => { }, 0);
}

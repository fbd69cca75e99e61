using System.Runtime.ExceptionServices;
using Grid.Commands;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Replication.Copies;
using Grid.Replication.Links;
using Grid.Replication.Primary;
using Grid.Replication.Records;
using Grid.Replication.Time;
using Grid.Storage;
using Grid.Transport;

namespace Grid.Silo.Primaries;

/// <summary>
/// Runs a shard's primary for one term. Every request reaches the shard through <see cref="Submit"/> or <see cref="Read"/>, whether it
/// came from a socket, a grain call, the Redis port or the application.
/// </summary>
/// <remarks>
/// <para>
/// Each call to the primary is a step, and runs under the copy's lock. A common step (a batch, an acknowledgement, a grant, a tick) runs
/// inline, on the thread that brings it, because a thread switch would cost more than the step. Inline steps never wait for the lock. If
/// the shard is busy, they are queued for a turn, where all other steps run too. A step that throws ends the term.
/// </para>
/// <para>Thread-safe, except for <see cref="Run"/>.</para>
/// </remarks>
internal sealed class ShardHost
{
    private const int MaxWorkPerTurn = 64;

    /// <summary>How long a script may keep a thread that other connections or copies need.</summary>
    private const int MaxInlineMs = 20;

    private readonly IShardOwner _owner;
    private readonly ShardScheduling _scheduling;
    private readonly ShardEffects _effects;
    private readonly ShardInbox _inbox;

    // Used on turns only.
    private readonly List<ShardWork> _work = [];
    private bool _hasEnded;

    // Guarded by the copy's lock.
    private readonly TakenItems _taken = new();
    private bool _isReportScheduled;
    private long _inlineSinceMs;

    /// <summary>An exception thrown outside a turn, which ends the term on the next turn.</summary>
    private Exception? _defect;

    /// <summary>Creates the host and its primary. Call this under the copy's lock, and then start the primary with <see cref="Run"/>.</summary>
    public ShardHost(
        ShardCopy copy, Func<IPrimaryOutput, ShardPrimary> createPrimary, IShardOwner owner, CommandHost commands, ShardScheduling scheduling)
    {
        (Copy, _owner, _scheduling) = (copy, owner, scheduling);
        _effects = new ShardEffects(owner, RequestTurn);
        _inbox = new ShardInbox(ScheduleInbox);
        Primary = createPrimary(_effects);
        Primary.CommandHost = commands with { MustYield = MustYield };
    }

    public ShardCopy Copy { get; }

    /// <summary>The primary. Call it only in a step.</summary>
    public ShardPrimary Primary { get; }

    /// <summary>Executes a batch on the calling thread if the token allows that and the shard is free. Otherwise queues it.</summary>
    /// <param name="token">Receives the reply, possibly before this method returns and under the copy's lock.</param>
    /// <param name="request">The batch. This method takes ownership of a received buffer.</param>
    public void Submit(ReplyToken token, PooledBuffer request)
    {
        bool isExecuted = token.CanExecuteInline && _inbox.IsEmpty && TryInline(
            static (_, batch, now) => batch.Host.ExecuteInline(batch.Token, batch.Request, now), (Host: this, Token: token, Request: request));
        if (!isExecuted)
        {
            _inbox.Add(new ShardWork(token, request));
            return;
        }

        request.ReleaseReceived();
        token.OnExecuted();
    }

    /// <summary>Begins a direct read by finding its keyspace, which is null if the shard has none. Returns false if it is declined.</summary>
    public bool TryBeginRead(string name, Instant now, out Keyspace? keyspace) => LeasedRead.TryBegin(Copy, name, now, out keyspace);

    /// <summary>Reads a key without the lock, or declines if the read would have to wait. See <see cref="LeasedRead.Execute"/>.</summary>
    public OperationStatus Read(Keyspace? keyspace, OperationKind kind, ReadOnlySpan<byte> key, ulong hash, Instant now, PooledBuffer reply) =>
        LeasedRead.Execute(Copy, keyspace, kind, key, hash, now, reply);

    /// <summary>Delivers a replica's acknowledgement.</summary>
    public void Acknowledge(in Acknowledgement acknowledgement)
    {
        if (!TryInline(Deliver, (_owner, acknowledgement)))
            _inbox.Add(new ShardWork(null, null, new(acknowledgement)));

        static bool Deliver(ShardPrimary primary, (IShardOwner Owner, Acknowledgement Acknowledgement) call, Instant now)
        {
            call.Owner.OnAcknowledging(call.Acknowledgement);
            return primary.TryAcknowledge(call.Acknowledgement, now);
        }
    }

    /// <summary>Delivers a lease grant. Grants from an earlier term are ignored, because each term numbers its own requests.</summary>
    public void Grant(LeaseRequest request, CopyName copy)
    {
        if (request.Epoch == Primary.Epoch && !TryInline(Deliver, (copy, request.Number)))
            Post(static (primary, grant, now) => primary.OnGranted(grant.copy, grant.Number, now), (copy, request.Number));

        static bool Deliver(ShardPrimary primary, (CopyName Copy, long Number) grant, Instant now)
        {
            if (!primary.IsSteady)
                return false;
            primary.OnGranted(grant.Copy, grant.Number, now);
            return true;
        }
    }

    /// <summary>Reports that more of the copy is on disk, or that the disk has failed.</summary>
    public void Persisted()
    {
        if (!TryInline(static (primary, _, now) => primary.TryPersisted(now), 0))
            Post(static (primary, _, now) => primary.OnPersisted(now), 0);
    }

    /// <summary>Reports an item that its link accepted immediately. The owner calls this from its send methods.</summary>
    public void NoteSent(string silo, long attach) => _taken.Add(silo, attach);

    /// <summary>Runs a step on the calling thread without waiting for the lock.</summary>
    /// <returns>False if the shard is busy or the step declined; the caller then leaves the step to a turn.</returns>
    public bool TryInline<T>(Func<ShardPrimary, T, Instant, bool> step, T argument)
    {
        Lock gate = Copy.Gate;
        if (gate.IsHeldByCurrentThread || !gate.TryEnter())
            return false;
        bool hasSent;
        try
        {
            if (_defect is not null || _effects.HasDeferred || Primary.IsDown)
                return false;
            Instant now = _scheduling.Now();
            _inlineSinceMs = now.MonotonicMs;
            if (!step(Primary, argument, now))
                return false;
            EndStep(now);
        }
        catch (Exception defect)
        {
            _defect = defect;
            RequestTurn();
        }
        finally
        {
            hasSent = _effects.TakeHasSent();
            gate.Exit();
        }

        if (hasSent && !FlushScope.TryDefer(_owner.Links))
            _owner.Links.Flush();
        return true;
    }

    /// <summary>Schedules a step on a turn.</summary>
    public void Post<T>(Action<ShardPrimary, T, Instant> step, T argument) => _scheduling.Turns.Queue(new ActionWork(() => Run(step, argument)));

    /// <summary>Runs a step and its effects. Call this on a turn. Does nothing after the term has ended.</summary>
    public void Run<T>(Action<ShardPrimary, T, Instant> step, T argument)
    {
        if (_hasEnded)
            return;
        lock (Copy.Gate)
        {
            _effects.IsOnTurn = true;
            try
            {
                // With an earlier time, a lease that has expired could release the reply to a batch that ran inline in the meantime.
                RunOnTurn(step, argument, _scheduling.Now());
            }
            finally
            {
                _effects.IsOnTurn = false;
            }
        }

        _owner.Links.Flush();
        if (_effects.DownReason is { } reason)
            End(reason);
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

    private void RunOnTurn<T>(Action<ShardPrimary, T, Instant> step, T argument, Instant now)
    {
        try
        {
            _effects.RunDeferred();
            if (_defect is { } earlier)
                ExceptionDispatchInfo.Throw(earlier);
            step(Primary, argument, now);
            EndStep(now);
        }
        catch (Exception defect)
        {
            // The state may be inconsistent, so the primary must not continue.
            _owner.OnDefect(defect, now);
            Primary.StepDown($"an internal error ended its term: {defect.Message}");
        }
    }

    /// <summary>Reports the items that were sent synchronously. This may send more items, up to a limit per step.</summary>
    private void EndStep(Instant now)
    {
        bool hasMore = _taken.Tell((Primary, Now: now), static (step, silo, attach) => step.Primary.OnSent(silo, attach, step.Now));
        if (hasMore && !_isReportScheduled)
        {
            _isReportScheduled = true;
            Post(static (_, host, _) => host._isReportScheduled = false, this);
        }

        _owner.SetIdle(Primary.Rests);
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

    private bool ExecuteInline(ReplyToken token, PooledBuffer request, Instant now)
    {
        try
        {
            if (RequestHeader.ReadCount(request.Span) > token.MaxPrefetchedOperations)
            {
                Primary.Expect(request);
                Primary.EndExpecting();
            }

            _owner.OnExecuting(token, request);
            Primary.Execute(token, request, now);
            Primary.Flush(now);
            return true;
        }
        catch
        {
            FailAsIndeterminate(token);
            throw;
        }
    }

    private void ScheduleInbox()
    {
        bool isExpected = _owner.ExpectTurn();
        _scheduling.Turns.Queue(new ActionWork(() =>
        {
            try
            {
                RunInbox();
            }
            finally
            {
                if (isExpected)
                    _owner.EndTurn();
            }
        }));
    }

    /// <summary>Executes queued work under one acquisition of the lock, and flushes the links once.</summary>
    private void RunInbox()
    {
        _inbox.Take(_work, MaxWorkPerTurn);
        Run(static (_, host, now) => host.ExecuteWork(now), this);
        foreach (ShardWork work in _work)
        {
            // Stepping down answers only the waiting requests. A call that never completes would block the grain's deactivation.
            if (_hasEnded && work.Token is not null)
                FailAsIndeterminate(work.Token);
            work.Request?.ReleaseReceived();
            work.Token?.OnExecuted();
        }

        _work.Clear();
    }

    private void ExecuteWork(Instant now)
    {
        foreach (ShardWork work in _work)
        {
            if (work.Request is not null)
                Primary.Expect(work.Request);
        }

        Primary.EndExpecting();
        foreach (ShardWork work in _work)
        {
            if (work.Token is not null)
            {
                _owner.OnExecuting(work.Token, work.Request!);
                Primary.Execute(work.Token, work.Request!, now);
            }
            else
            {
                _owner.OnAcknowledging(work.Acknowledgement!.Value);
                Primary.OnAcknowledged(work.Acknowledgement.Value, now);
            }
        }

        Primary.Flush(now);
    }

    private void FailAsIndeterminate(ReplyToken token)
    {
        if (!token.IsAnswered)
            _owner.Reply(token, ReplyHeader.Refusal(BatchStatus.Indeterminate, 0, $"Shard {Copy.Shard} lost its primary during the request."));
    }

    /// <summary>Makes a slow script start over in a turn. Its batch waits until the tick that this schedules.</summary>
    private bool MustYield()
    {
        if (_effects.IsOnTurn || _scheduling.Now().MonotonicMs - _inlineSinceMs < MaxInlineMs)
            return false;
        _owner.RequestTick();
        return true;
    }

    private sealed class ActionWork(Action action) : IThreadPoolWorkItem
    {
        public void Execute() => action();
    }
}

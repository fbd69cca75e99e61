using System.Collections.Concurrent;
using Grid.Commands;
using Grid.Replication.Primary;
using Grid.Replication.Time;

namespace Grid.Node.Primaries;

/// <summary>Runs a shard's long calls on a worker thread, and keeps its lease and its links alive in the meantime.</summary>
/// <remarks>
/// <para>
/// A call that would keep a shared thread yields, and starts over on a worker. The worker releases the copy's lock while user code runs, so
/// nothing waits for that lock. The call's transaction is still open, however, so the shard is blocked: its steps are parked, except for
/// the upkeep steps that <see cref="ShardPrimary"/> allows during a call.
/// </para>
/// <para>Guarded by the copy's lock, except for <see cref="AddUpkeep"/>.</para>
/// </remarks>
internal sealed class ShardWorker(ShardHost host, ParkedSteps parked, ShardScheduling scheduling) : ICallThread, IThreadPoolWorkItem
{
    private readonly ConcurrentQueue<Action<ShardPrimary, Instant>> _upkeep = new();
    private CallSlice _slice = new(scheduling);
    private Action? _abortCall;
    private bool _hasYielded;
    private bool _isRunning;

    public bool IsShared => !_isRunning;

    public bool IsSliceOver => _slice.IsOver(IsShared);

    /// <summary>Starts the time slice of a step on a shared thread.</summary>
    public void BeginStep(Instant now)
    {
        if (!_isRunning)
            _slice.Begin(now);
    }

    /// <summary>Schedules the worker if a call has yielded, unless the shard is blocked.</summary>
    public void StartIfYielded()
    {
        if (_hasYielded && parked.TryBlock())
            scheduling.Workers.Queue(this);
    }

    /// <summary>Queues an upkeep step for the next thread that holds the lock. It is dropped if no call is running.</summary>
    public void AddUpkeep(Action<ShardPrimary, Instant> step) => _upkeep.Enqueue(step);

    /// <summary>Runs the queued upkeep steps, as one step of the host.</summary>
    public bool RunUpkeep(ShardPrimary primary, Instant now)
    {
        while (_upkeep.TryDequeue(out Action<ShardPrimary, Instant>? step))
        {
            if (primary.OwnsCopy)
                step(primary, now);
        }

        return primary.OwnsCopy;
    }

    void ICallThread.OnYielded() => _hasYielded = true;

    void ICallThread.ExitShard()
    {
        if (!_upkeep.IsEmpty)
            host.RunLocked(static (primary, worker, now) => worker.RunUpkeep(primary, now), this);

        // Otherwise the call has been aborted, and a later owner of the copy may have an open call of its own.
        if (host.Primary.OwnsCopy)
            host.Copy.AbortOpenCall = _abortCall ??= host.Primary.AbortCall;
        host.ExitLock();
    }

    void ICallThread.EnterShard()
    {
        host.Copy.Gate.Enter();
        if (host.Copy.AbortOpenCall == _abortCall)
            host.Copy.AbortOpenCall = null;
        if (!host.Primary.OwnsCopy || host.HasInternalError)
            host.Primary.AbortCall();
    }

    void IThreadPoolWorkItem.Execute()
    {
        host.Copy.Gate.Enter();
        try
        {
            (_isRunning, _hasYielded) = (true, false);
            _upkeep.Clear();
            host.RunLocked(static (primary, worker, now) => worker.ResumeCalls(primary, now), this);
        }
        finally
        {
            _isRunning = false;
            if (parked.TryUnblock())
                StartIfYielded();
            else
                ScheduleParked();
            host.ExitLock();
        }
    }

    private bool ResumeCalls(ShardPrimary primary, Instant now)
    {
        _slice.Begin(now);
        primary.ResumeCalls(now);
        return true;
    }

    private void ScheduleParked() => scheduling.QueueTurn(() =>
    {
        try
        {
            parked.RunAll();
        }
        catch
        {
            ScheduleParked();
            throw;
        }

        // The end of this step starts the worker again if a call has yielded.
        host.Run(static (_, _, _) => { }, 0);
    });
}

using System.Diagnostics;
using Grid.Node.Time;
using Grid.Replication.Takeover;
using Grid.Silo.Metadata;

namespace Grid.Silo.Shards;

/// <summary>
/// Drives an activation's takeover. Takes over the shard if it belongs on this silo, retries on failure, and otherwise ends the
/// activation.
/// </summary>
/// <remarks>Used on the grain's turns only. One attempt runs at a time, and all callers wait for it.</remarks>
/// <param name="shard">The shard.</param>
/// <param name="takeover">Plans the takeover and takes the copy.</param>
/// <param name="reports">Receives the outcomes.</param>
/// <param name="beginTerm">Makes a taken copy the primary. Returns false if the copy has a new owner.</param>
/// <param name="moveOn">Ends the activation and forwards its pending calls to the right silo.</param>
/// <param name="time">The clock.</param>
/// <param name="siloEnds">Canceled when attempts must stop.</param>
internal sealed class TakeoverAttempts(
    int shard,
    CopyTakeover takeover,
    PrimaryReports reports,
    Func<TakenCopy, bool> beginTerm,
    Func<Task> moveOn,
    TimeProvider time,
    CancellationToken siloEnds)
{
    private const int RetryPauseMs = 200;

    private Task<string?>? _attempt;
    private long _retryAtMs;
    private long _startedAt;
    private bool _isOver;

    /// <summary>Whether the last attempt failed or found no usable copy.</summary>
    public bool IsUnavailable { get; private set; }

    /// <summary>How long a caller waits for an attempt.</summary>
    internal TimeSpan WaitLimit { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>
    /// Makes the first attempt. A caller with a stale cached location would repeatedly activate the grain there, so a misplaced activation
    /// forwards the call without answering.
    /// </summary>
    public async Task StartAsync()
    {
        (TakeoverPlan Plan, StoredRecord? Stored)? decided = null;
        _startedAt = Stopwatch.GetTimestamp();
        try
        {
            decided = await takeover.DecideAsync(shard);
            if (decided.Value.Plan is { Silo.Length: > 0 } plan && plan.Silo != takeover.Silo)
            {
                reports.LogMovesOn(shard, plan.Silo, plan.Reason);
                takeover.Redirect(shard, plan.Silo);
                await moveOn();
                return;
            }
        }
        catch (Exception failure)
        {
            reports.LogTakeoverFailed(failure, shard);
        }

        Begin(decided);
    }

    /// <summary>
    /// Leaves the shard to the next activation, even if an attempt is in progress. A primary that started now would receive no ticks, and
    /// its callers would block deactivation.
    /// </summary>
    public void End() => _isOver = true;

    /// <summary>Starts an attempt or waits for the one in progress.</summary>
    /// <returns>Null once the shard has a primary, or the reason why it has none.</returns>
    public async ValueTask<string?> WaitAsync()
    {
        if (siloEnds.IsCancellationRequested)
            return $"Shard {shard} is on a silo that is stopping; try again.";
        if (_isOver)
            return MovingMessage();
        Begin(null);
        try
        {
            return await _attempt!.WaitAsync(WaitLimit);
        }
        catch (TimeoutException)
        {
            return $"Shard {shard} is still being taken over; try again.";
        }
    }

    /// <summary>Starts the next attempt if it is due. Call this on every tick without a primary.</summary>
    public void RetryWhenDue()
    {
        if (_attempt is { IsCompleted: true } && time.NowMs >= _retryAtMs)
            Begin(null);
    }

    private void Begin((TakeoverPlan Plan, StoredRecord? Stored)? decided)
    {
        if (!_isOver && !siloEnds.IsCancellationRequested && _attempt is null or { IsCompleted: true })
            _attempt = TakeOverAsync(decided);
    }

    private async Task<string?> TakeOverAsync((TakeoverPlan Plan, StoredRecord? Stored)? decided)
    {
        string? problem;
        try
        {
            (TakeoverPlan plan, StoredRecord? stored) = decided ?? await takeover.DecideAsync(shard);
            problem = await TakeOverAsync(plan, stored);
        }
        catch (Exception failure)
        {
            IsUnavailable = true;
            problem = $"Shard {shard} cannot be taken over: {failure.Message}";
            reports.OnTakeoverFailed(shard, failure);
        }

        _retryAtMs = time.NowMs + RetryPauseMs;
        return problem;
    }

    private async Task<string?> TakeOverAsync(TakeoverPlan plan, StoredRecord? stored)
    {
        IsUnavailable = plan.Verdict == TakeoverVerdict.Unavailable;
        if (IsUnavailable || stored is null)
            return $"Shard {shard} is unavailable: {plan.Reason}.";
        if (plan.Silo != takeover.Silo)
        {
            takeover.Redirect(shard, plan.Silo);
            await moveOn();
            return $"Shard {shard} belongs on silo {plan.Silo}: {plan.Reason}.";
        }

        long pauseMs = takeover.PauseMs(shard);
        if (pauseMs > 0)
            return $"Shard {shard}: an internal error ended its last term, and the next term starts in {pauseMs} ms.";
        (TakenCopy? taken, string? problem) = await takeover.TakeAsync(shard, plan, stored);
        if (taken is null)
            return problem;
        if (_isOver)
            return MovingMessage();
        if (!beginTerm(taken))
            return $"Shard {shard}: the copy changed owners before it became primary in epoch {taken.Plan.Epoch}; try again.";
        reports.OnTakenOver(shard, taken.Plan, _startedAt);
        return null;
    }

    private string MovingMessage() => $"Shard {shard} is moving to another activation; try again.";
}

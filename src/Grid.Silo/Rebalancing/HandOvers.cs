using Grid.Silo.Contracts;

namespace Grid.Silo.Rebalancing;

/// <summary>
/// Runs handovers with limited concurrency and backoff. A shard is blocked from its surrender until the receiver takes over, and
/// simultaneous handovers would delay each other at the receiver.
/// </summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class HandOvers(IGrainFactory grains, TimeProvider time)
{
    private const int MaxPerSilo = 2;
    private static readonly TimeSpan SurrenderTime = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan TakeoverTime = TimeSpan.FromSeconds(2);

    private readonly HandOverSlots _slots = new(MaxPerSilo);

    /// <summary>The backoff after failed handovers.</summary>
    public HandOverBackoff Pauses { get; } = new(time);

    /// <summary>Hands a shard over to the in-sync replica on a silo and waits for the new primary.</summary>
    /// <param name="shard">The shard.</param>
    /// <param name="source">The silo of the current primary.</param>
    /// <param name="receiver">The receiving silo.</param>
    /// <param name="obstacle">Called just before the handover starts. Returns a reason to skip it, or null.</param>
    /// <param name="isUrgent">False if nothing waits for the handover. It then runs alone on its silos, and so blocks more briefly.</param>
    /// <returns>Null on success; otherwise, the reason for the failure.</returns>
    public async Task<string?> MoveAsync(int shard, string source, string receiver, Func<string?>? obstacle = null, bool isUrgent = true)
    {
        int slots = isUrgent ? 1 : MaxPerSilo;
        IShardReplicationGrain grain = grains.GetGrain<IShardReplicationGrain>(shard);
        await _slots.TakeAsync(source, receiver, slots);
        try
        {
            if (obstacle?.Invoke() is { } putOff)
                return putOff;
            string? problem = await grain.HandOverAsync(receiver).AsTask().WaitAsync(SurrenderTime, time)
                ?? await grain.EnsureAsync().AsTask().WaitAsync(TakeoverTime, time);
            if (problem is null)
                Pauses.OnSuccess(shard, receiver);
            else if (problem != HandOverAnswers.Busy(shard))
                Pauses.OnFailure(shard, receiver);
            return problem;
        }
        catch (Exception failure) when (failure is TimeoutException or OrleansException)
        {
            Pauses.OnFailure(shard, receiver);
            return failure.Message;
        }
        finally
        {
            _slots.Release(source, receiver, slots);
        }
    }
}

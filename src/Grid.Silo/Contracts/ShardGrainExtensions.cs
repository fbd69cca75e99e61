namespace Grid.Silo.Contracts;

/// <summary>Calls to shard grains, which may be migrating to another silo at any time.</summary>
internal static class ShardGrainExtensions
{
    /// <summary>
    /// Triggers the takeover of a shard without a primary and waits for it. The supervisor retries a shard that cannot be reached.
    /// </summary>
    /// <param name="grains">The grain factory.</param>
    /// <param name="shard">The shard.</param>
    /// <param name="timeout">The timeout.</param>
    /// <returns>Null if the shard has a primary; otherwise, the reason.</returns>
    public static async Task<string?> WakeAsync(this IGrainFactory grains, int shard, TimeSpan timeout)
    {
        try
        {
            return await grains.GetGrain<IShardReplicationGrain>(shard).EnsureAsync().AsTask().WaitAsync(timeout);
        }
        catch (Exception failure)
        {
            // Catch everything, because Orleans rethrows whatever the activation failed with.
            return failure.Message;
        }
    }
}

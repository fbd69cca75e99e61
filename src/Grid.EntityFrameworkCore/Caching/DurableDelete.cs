using Grid.Client;

namespace Grid.EntityFrameworkCore.Caching;

/// <summary>Deletes tokens so that a recovery from disk cannot bring them back. Thread-safe.</summary>
/// <remarks>
/// A silo journals a replicated write only after it has replied, so a crash could undo the delete and revive an old entry. The delete is
/// therefore persisted. Silos without disks refuse that at once, and lose their entries in a crash anyway.
/// </remarks>
/// <param name="delete">Deletes keys with a durability, or with the keyspace's for null.</param>
/// <param name="time">The clock.</param>
internal sealed class DurableDelete(Func<string[], Durability?, Task> delete, TimeProvider time)
{
    /// <summary>How long a refusal is remembered, which saves a cluster without disks a call for each save.</summary>
    public static readonly TimeSpan RefusalLifetime = TimeSpan.FromSeconds(10);

    public const int MaxAttempts = 3;

    private long _refusedUntil = long.MinValue;

    public async Task RunAsync(string[] tokens)
    {
        if (time.GetTimestamp() >= Volatile.Read(ref _refusedUntil))
        {
            try
            {
                await DeleteAsync(tokens, Durability.Persisted).ConfigureAwait(false);
                return;
            }
            catch (GridNotPersistedException)
            {
                Volatile.Write(ref _refusedUntil, time.GetTimestamp() + (long)(RefusalLifetime.TotalSeconds * time.TimestampFrequency));
            }
        }

        await DeleteAsync(tokens, null).ConfigureAwait(false);
    }

    /// <summary>
    /// During a failover, the client rejects a delete that waits for replicas if a later call has overtaken it. That call belongs to
    /// another request, so their order does not matter.
    /// </summary>
    private async Task DeleteAsync(string[] tokens, Durability? durability)
    {
        for (int attempt = 1; ; attempt++)
        {
            try
            {
                await delete(tokens, durability).ConfigureAwait(false);
                return;
            }
            catch (GridNotEnoughReplicasException failure) when (failure.IsRejectedEarly && attempt < MaxAttempts)
            {
                // Nothing was changed.
            }
        }
    }
}

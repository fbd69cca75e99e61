using System.Text;
using Grid.Client;

namespace Grid.DurableStreams.Storage;

/// <summary>A key that names the silo which holds a role. The entry's version is the silo's claim. Thread-safe.</summary>
/// <param name="values">The keyspace.</param>
/// <param name="key">The key.</param>
/// <param name="neighbor">A stream in the key's shard, for <see cref="DrainingBatch"/>.</param>
internal sealed class ClaimKey(IKeyspace<string, byte[]> values, string key, GridStream<byte[]> neighbor)
{
    /// <summary>Returns the silo that last claimed the key and has not released it, and its claim.</summary>
    public async Task<(string? Silo, ulong Claim)> ReadAsync(CancellationToken token)
    {
        GridEntry<byte[]> owner = await values.GetEntryAsync(key, default, token).ConfigureAwait(false);
        return owner.Found ? (Encoding.UTF8.GetString(owner.Value!), owner.Version) : (null, 0);
    }

    /// <summary>Replaces a claim, which rejects all later writes of its holder.</summary>
    /// <returns>The new claim, or null if another silo was first.</returns>
    public async Task<ulong?> TryClaimAsync(string silo, ulong previous, CancellationToken token)
    {
        GridBatch batch = StartBatch(previous);
        batch.Set(values, key, Encoding.UTF8.GetBytes(silo));
        await batch.ExecuteAsync(default, token).ConfigureAwait(false);
        (string? owner, ulong claim) = await ReadAsync(token).ConfigureAwait(false);
        return owner == silo ? claim : null;
    }

    /// <summary>Starts a batch that is applied only while a claim is current.</summary>
    public GridBatch StartBatch(ulong claim)
    {
        GridBatch batch = DrainingBatch.Start(neighbor);
        batch.RequireVersion(values, key, claim);
        return batch;
    }

    public void Release(GridBatch batch) => batch.Delete(values, key);
}

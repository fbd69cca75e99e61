using Grid.Formats.Collections;
using Grid.Server.Backups;
using Grid.Server.Transfer;

namespace Grid.Server.Restores;

/// <summary>Passes on the entries of one shard that a restore writes, with their target keyspaces and expiries. Not thread-safe.</summary>
/// <param name="next">Receives the entries.</param>
/// <param name="keyspaces">The target keyspaces to include.</param>
/// <param name="settings">The restore's settings.</param>
/// <param name="restored">The time of the backup's state.</param>
/// <param name="time">The clock.</param>
internal sealed class RestoreFilter(
    IBackupHandler next, IReadOnlySet<string> keyspaces, RestoreSettings settings, DateTimeOffset restored, TimeProvider time)
    : IBackupHandler
{
    /// <summary>The current collection. Its load number keeps its staged pieces apart from all others.</summary>
    private (string? Target, long ExpiryUnixMs, ulong Load) _collection;

    /// <summary>Whether the leases of workers and the claims on partitions are left out.</summary>
    public bool OmitsClaims { get; init; }

    /// <summary>The entries that were passed on, and those that have expired.</summary>
    public ImportReport Report { get; } = new();

    public void OnString(string keyspace, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long expiryUnixMs)
    {
        if (Route(keyspace, key, ref expiryUnixMs) is not { } target)
            return;
        Report.Bytes += value.Length;
        next.OnString(target, key, value, expiryUnixMs);
    }

    public void OnPiece(string keyspace, in CollectionPiece piece)
    {
        if (piece.IsFirst)
        {
            _collection.ExpiryUnixMs = piece.ExpiryUnixMs;
            _collection.Load = (ulong)Random.Shared.NextInt64();
            _collection.Target = Route(keyspace, piece.Key, ref _collection.ExpiryUnixMs);
        }

        if (_collection.Target is not { } target)
            return;
        Report.Bytes += piece.Items.Length;
        next.OnPiece(target, piece with { ExpiryUnixMs = _collection.ExpiryUnixMs, Version = _collection.Load });
    }

    /// <summary>Counts an entry, and returns its target keyspace or null if it is not restored.</summary>
    private string? Route(string keyspace, ReadOnlySpan<byte> key, ref long expiryUnixMs)
    {
        if (settings.NameOf(keyspace) is not { } target || !keyspaces.Contains(target))
            return null;
        if (OmitsClaims && SystemKeyspaces.IsClaim(target, key))
            return null;
        if (settings.Revive is { } lifetime && expiryUnixMs > restored.ToUnixTimeMilliseconds() && !SystemKeyspaces.IsIndivisible(target))
            expiryUnixMs = Math.Max(expiryUnixMs, (time.GetUtcNow() + lifetime).ToUnixTimeMilliseconds());
        if (expiryUnixMs != 0 && expiryUnixMs <= time.GetUtcNow().ToUnixTimeMilliseconds())
        {
            Report.Expired++;
            return null;
        }

        Report.CountEntry(target);
        Report.Written++;
        Report.Bytes += key.Length;
        return target;
    }
}

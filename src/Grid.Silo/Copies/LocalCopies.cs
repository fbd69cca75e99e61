using System.Buffers;
using Grid.Client.Local;
using Grid.Client.Routing;
using Grid.Formats.Mutations;
using Grid.Formats.Operations;
using Grid.Node.Copies;
using Grid.Node.Telemetry;
using Grid.Node.Time;
using Grid.Replication.Copies;
using Grid.Replication.Time;
using Grid.Storage;

namespace Grid.Silo.Copies;

/// <summary>Serves local reads from this silo's primary and replica copies without calling their grains.</summary>
/// <remarks>
/// <para>Reads take no lock or reference. They use the store's thread-safe read path, and the result is accepted only if the copy is still
/// the current one afterward. A copy is always replaced or dropped before it is freed, so a concurrent reader detects this.</para>
/// <para>Only committed data is returned. A replica applies nothing else. On a primary's copy, an uncommitted entry, or a miss while
/// anything is uncommitted, falls back to the primary. Freshness is checked before and after the read, because a copy that is being taken
/// over loses its freshness before its tail is applied.</para>
/// </remarks>
internal sealed class LocalCopies(CopyHost host, LocalReadCounters counters, GridSettings settings, TimeProvider time) : ILocalCopies
{
    public bool TryRead(string keyspace, ReadOnlySpan<byte> key, long maxStalenessMs, IBufferWriter<byte>? value, out LocalEntry entry)
    {
        host.Reads.Note();

        // The routing cannot change before this silo has frozen the keyspace.
        GridOptions options = settings.Current;
        int shard = options.Routing.ShardOf(keyspace, key, options.ShardCount);
        LocalReadOutcome outcome = options.Routing.AllowsDirectReads(keyspace) && host.Find(shard) is { IsFreed: false } hosted
            ? Read(hosted, keyspace, key, maxStalenessMs, value, out entry)
            : None(out entry);

        // Only the primary can load or refresh a key.
        if (outcome == LocalReadOutcome.Answered && options.Routing.FindBacked(keyspace) is { } backed && NeedsPrimary(backed, entry))
            outcome = None(out entry);
        counters.Count(outcome);
        return outcome == LocalReadOutcome.Answered;
    }

    private LocalReadOutcome Read(
        HostedCopy hosted, string keyspace, ReadOnlySpan<byte> key, long maxStalenessMs, IBufferWriter<byte>? value, out LocalEntry entry)
    {
        entry = default;
        ShardCopy copy = hosted.Copy;
        Instant now = time.Now;
        long freshFromMs = now.MonotonicMs - maxStalenessMs;
        if (copy.State != CopyState.Complete || !IsFresh())
            return LocalReadOutcome.Stale;

        // A primary's copy claims to be current, which a key that a transaction has locked may not be.
        ulong hash = KeyHash.Compute(key);
        if (copy.Store.WriteLocks.MayContain(hash) && copy.IsLeased(now))
            return LocalReadOutcome.Uncommitted;

        SharedReadStatus status = SharedReadStatus.NotFound;
        ulong version = 0;
        long expiryMs = 0;
        if (copy.Store.Find(keyspace) is { } data)
            status = data.TryReadShared(key, hash, now.UnixMs, value, out version, out expiryMs);
        if (status == SharedReadStatus.Busy)
            return LocalReadOutcome.Busy;
        bool committed = status == SharedReadStatus.Found
            ? EntryVersion.Offset(version) <= copy.CommittedSeen
            : copy.Applied <= copy.CommittedSeen;
        if (!committed)
            return LocalReadOutcome.Uncommitted;
        if (hosted.IsFreed || hosted.Copy != copy || copy.State != CopyState.Complete || !IsFresh())
            return LocalReadOutcome.Stale;
        entry = new LocalEntry(status == SharedReadStatus.Found, version, now.ToWall(expiryMs), copy.Shard);
        return LocalReadOutcome.Answered;

        bool IsFresh() => (copy.FreshAtMs >= freshFromMs && now.HasNoGapSince(copy.FreshAtMs)) || copy.IsLeased(now);
    }

    private bool NeedsPrimary(BackedKeyspace backed, in LocalEntry entry) =>
        !entry.Found || (backed.RefreshAheadMs > 0 && time.Now is var now && backed.IsRefreshDue(entry.ExpiryUnixMs, now.ToWall(now.UnixMs)));

    private static LocalReadOutcome None(out LocalEntry entry)
    {
        entry = default;
        return LocalReadOutcome.NoCopy;
    }
}

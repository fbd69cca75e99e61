using System.Buffers;
using Grid.Client.Local;
using Grid.Client.Routing;
using Grid.Formats.Operations;
using Grid.Node.Copies;
using Grid.Node.Telemetry;
using Grid.Node.Time;
using Grid.Replication.Copies;
using Grid.Replication.Time;
using Grid.Storage;

namespace Grid.Silo.Copies;

/// <summary>Serves reads with a staleness limit from this silo's primary and replica copies, with <see cref="LeasedRead"/>.</summary>
/// <remarks>
/// Reads take no lock or reference, so a result is accepted only if its copy is still the current one afterward. A copy is always replaced
/// or dropped before it is freed, so a concurrent reader detects this.
/// </remarks>
internal sealed class LocalCopies(CopyHost host, LocalReadCounters counters, GridSettings settings, TimeProvider time) : ILocalCopies
{
    public bool TryRead(string keyspace, ReadOnlySpan<byte> key, long maxStalenessMs, IBufferWriter<byte>? value, out LocalEntry entry)
    {
        host.Reads.Note();

        // The routing cannot change before this silo has frozen the keyspace.
        GridOptions options = settings.Current;
        int shard = options.Routing.ShardOf(keyspace, key, options.ShardCount);
        entry = default;
        ReadDecline decline = ReadDecline.NoCopy;
        if (options.Routing.AllowsDirectReads(keyspace) && host.Find(shard) is { IsFreed: false } hosted)
        {
            BackedKeyspace? backed = options.Routing.FindBacked(keyspace);
            decline = Read(hosted, keyspace, backed, key, maxStalenessMs, value, out entry);
            for (int attempt = 1; decline == ReadDecline.Busy && attempt < hosted.Copy.Store.Options.SharedReadAttemptsMax; attempt++)
            {
                Thread.SpinWait(1 << Math.Min(attempt, 6));
                decline = Read(hosted, keyspace, backed, key, maxStalenessMs, value, out entry);
            }
        }

        counters.Count(decline switch
        {
            ReadDecline.None => LocalReadOutcome.Answered,
            ReadDecline.NoLease => LocalReadOutcome.Stale,
            ReadDecline.Uncommitted => LocalReadOutcome.Uncommitted,
            ReadDecline.Busy => LocalReadOutcome.Busy,
            _ => LocalReadOutcome.NoCopy,
        });
        return decline == ReadDecline.None;
    }

    private ReadDecline Read(
        HostedCopy hosted, string name, BackedKeyspace? backed, ReadOnlySpan<byte> key, long maxStalenessMs, IBufferWriter<byte>? value,
        out LocalEntry entry)
    {
        entry = default;
        ShardCopy copy = hosted.Copy;
        Instant now = time.Now;
        if (!LeasedRead.IsFresh(copy, maxStalenessMs, now))
            return ReadDecline.NoLease;
        ulong hash = KeyHash.Compute(key);
        Keyspace? keyspace = copy.Store.Find(name);
        ReadDecline decline = LeasedRead.Lookup(copy, keyspace, backed, key, hash, now, maxStalenessMs, out bool isFound, out SharedEntry found);
        if (decline != ReadDecline.None)
            return decline;
        if (isFound && value is not null)
            found.Value.CopyTo(value.GetSpan(found.Value.Length));
        if (isFound && !found.IsUnchanged)
            return ReadDecline.Busy;
        if (hosted.IsFreed || hosted.Copy != copy || !LeasedRead.IsFresh(copy, maxStalenessMs, now))
            return ReadDecline.NoLease;
        value?.Advance(isFound ? found.Value.Length : 0);
        keyspace?.CountSharedRead(hash, isFound);
        entry = isFound ? new(Found: true, found.Version, now.ToWall(found.ExpiryUnixMs), copy.Shard) : new(Found: false, 0, 0, copy.Shard);
        return ReadDecline.None;
    }
}

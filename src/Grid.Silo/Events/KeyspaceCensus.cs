using Grid.Client.Contracts.Operator;
using Grid.Formats.Operations;
using Grid.Node.Copies;
using Grid.Node.Telemetry;
using Grid.Silo.Telemetry;
using Grid.Storage;

namespace Grid.Silo.Events;

/// <summary>Collects keyspace statistics on one silo and merges them across silos.</summary>
internal static class KeyspaceCensus
{
    /// <summary>Returns the statistics of this silo's copies.</summary>
    public static List<KeyspaceReport> Of(CopyHost host, OperationMeter operations, string? name)
    {
        Dictionary<string, KeyspaceReport> found = new(StringComparer.Ordinal);
        foreach (HostedCopy hosted in host.All)
        {
            bool isPrimary = hosted.Primary is { IsDown: false };
            (string Name, KeyspaceStatistics Statistics)[] there = hosted.Use(copy => hosted.IsFreed
                ? []
                : copy.Store.Keyspaces.Where(keyspace => name is null || keyspace.Name == name).Select(static keyspace => (keyspace.Name, keyspace.Statistics)).ToArray());
            foreach ((string keyspace, KeyspaceStatistics statistics) in there)
            {
                KeyspaceReport report = found.GetValueOrDefault(keyspace) ?? new KeyspaceReport { Name = keyspace };
                found[keyspace] = !isPrimary
                    ? report with { ReplicaMemoryBytes = report.ReplicaMemoryBytes + statistics.MemoryBytes }
                    : report with
                    {
                        Entries = report.Entries + statistics.Entries,
                        WithExpiry = report.WithExpiry + statistics.EntriesWithExpiry,
                        DataBytes = report.DataBytes + statistics.KeyBytes + statistics.ValueBytes,
                        MemoryBytes = report.MemoryBytes + statistics.MemoryBytes,
                        Shares = name is null ? [] : [.. report.Shares, new KeyspaceShare(hosted.Shard, host.Silo, statistics.Entries, statistics.MemoryBytes)],
                    };
            }
        }

        return [.. found.Values.Select(report => WithOperations(report, operations.ReadTally(report.Name)))];
    }

    /// <summary>Merges the reports of all silos by keyspace name.</summary>
    public static List<KeyspaceReport> Merge(IEnumerable<KeyspaceReport> reports) =>
        [.. reports.GroupBy(static report => report.Name, StringComparer.Ordinal).Select(static parts => parts.Aggregate(Sum)).OrderBy(static report => report.Name, StringComparer.Ordinal)];

    private static KeyspaceReport Sum(KeyspaceReport one, KeyspaceReport other) => new()
    {
        Name = one.Name,
        Eviction = one.Eviction ?? other.Eviction,
        Entries = one.Entries + other.Entries,
        WithExpiry = one.WithExpiry + other.WithExpiry,
        DataBytes = one.DataBytes + other.DataBytes,
        MemoryBytes = one.MemoryBytes + other.MemoryBytes,
        ReplicaMemoryBytes = one.ReplicaMemoryBytes + other.ReplicaMemoryBytes,
        Reads = one.Reads + other.Reads,
        Writes = one.Writes + other.Writes,
        Hits = one.Hits + other.Hits,
        Misses = one.Misses + other.Misses,
        Expired = one.Expired + other.Expired,
        Evicted = one.Evicted + other.Evicted,
        Failed = one.Failed + other.Failed,
        Shares = [.. one.Shares.Concat(other.Shares).OrderBy(static share => share.Shard)],
    };

    /// <summary>Adds operation counts, which are unavailable for keyspaces beyond the limit on individually counted names.</summary>
    private static KeyspaceReport WithOperations(KeyspaceReport report, OperationTally tally)
    {
        if (tally.Keyspace != report.Name)
            return report;
        long reads = 0;
        long all = 0;
        long failed = 0;
        foreach (OperationKind kind in Enum.GetValues<OperationKind>())
        {
            long ofKind = Enum.GetValues<OperationStatus>().Sum(status => tally.Of(kind, status));
            all += ofKind;
            failed += Enum.GetValues<OperationStatus>().Where(static status => status > OperationStatus.ConditionFailed).Sum(status => tally.Of(kind, status));
            if (kind is OperationKind.Get or OperationKind.Peek or OperationKind.Scan or OperationKind.Statistics or OperationKind.ReadCommand)
                reads += ofKind;
        }

        return report with
        {
            Reads = reads,
            Writes = all - reads,
            Hits = tally.Of(OperationKind.Get, OperationStatus.Ok) + tally.Of(OperationKind.Peek, OperationStatus.Ok),
            Misses = tally.Of(OperationKind.Get, OperationStatus.NotFound) + tally.Of(OperationKind.Peek, OperationStatus.NotFound),
            Expired = tally.Expired,
            Evicted = tally.Evicted,
            Failed = failed,
        };
    }
}

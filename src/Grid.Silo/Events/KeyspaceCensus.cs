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
    private static readonly OperationKind[] Kinds = Enum.GetValues<OperationKind>();
    private static readonly OperationStatus[] Statuses = Enum.GetValues<OperationStatus>();

    /// <summary>Returns the statistics of this silo's copies.</summary>
    /// <param name="host">The copies.</param>
    /// <param name="operations">The counts of operations.</param>
    /// <param name="name">The only keyspace to report, or null for all.</param>
    /// <param name="populated">Receives the keyspaces that have an entry in any copy, including replicas.</param>
    public static List<KeyspaceReport> Of(CopyHost host, OperationMeter operations, string? name, HashSet<string>? populated = null)
    {
        Dictionary<string, Totals> found = new(StringComparer.Ordinal);
        foreach (HostedCopy hosted in host.All)
        {
            bool isPrimary = hosted.Primary is { IsDown: false };
            using HostedCopy.Scope scope = hosted.Enter();
            if (hosted.IsFreed)
                continue;
            foreach (Keyspace keyspace in scope.Copy.Store.Keyspaces)
            {
                if (name is not null && keyspace.Name != name)
                    continue;
                if (!found.TryGetValue(keyspace.Name, out Totals? totals))
                    found[keyspace.Name] = totals = new Totals();
                KeyspaceStatistics statistics = keyspace.Statistics;
                totals.Add(statistics, isPrimary);
                if (statistics.Entries > 0)
                    populated?.Add(keyspace.Name);
                if (isPrimary && name is not null)
                    totals.Shares.Add(new KeyspaceShare(hosted.Shard, host.Silo, statistics.Entries, statistics.MemoryBytes));
            }
        }

        return [.. found.Select(keyspace => WithOperations(keyspace.Value.ToReport(keyspace.Key), operations.ReadTally(keyspace.Key)))];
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
        foreach (OperationKind kind in Kinds)
        {
            long ofKind = 0;
            foreach (OperationStatus status in Statuses)
            {
                long count = tally.Of(kind, status);
                ofKind += count;
                failed += status > OperationStatus.ConditionFailed ? count : 0;
            }

            all += ofKind;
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

    /// <summary>Adds up the copies of one keyspace.</summary>
    private sealed class Totals
    {
        private long _entries;
        private long _withExpiry;
        private long _dataBytes;
        private long _memoryBytes;
        private long _replicaMemoryBytes;

        public List<KeyspaceShare> Shares { get; } = [];

        public void Add(in KeyspaceStatistics statistics, bool isPrimary)
        {
            if (!isPrimary)
            {
                _replicaMemoryBytes += statistics.MemoryBytes;
                return;
            }

            _entries += statistics.Entries;
            _withExpiry += statistics.EntriesWithExpiry;
            _dataBytes += statistics.KeyBytes + statistics.ValueBytes;
            _memoryBytes += statistics.MemoryBytes;
        }

        public KeyspaceReport ToReport(string name) => new()
        {
            Name = name,
            Entries = _entries,
            WithExpiry = _withExpiry,
            DataBytes = _dataBytes,
            MemoryBytes = _memoryBytes,
            ReplicaMemoryBytes = _replicaMemoryBytes,
            Shares = [.. Shares],
        };
    }
}

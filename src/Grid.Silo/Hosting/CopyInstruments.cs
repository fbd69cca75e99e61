using System.Diagnostics.Metrics;
using Grid.Client.Telemetry;
using Grid.Formats.Buffers;
using Grid.Node.Copies;
using Grid.Node.Telemetry;
using Grid.Node.Time;
using Grid.Replication.Primary;
using Grid.Silo.Metadata;
using Grid.Silo.Shards;
using Grid.Silo.Telemetry;
using Grid.Storage;
using Grid.Transport.Telemetry;

namespace Grid.Silo.Hosting;

/// <summary>Publishes observable metrics about the silo's copies on the "Grid" meter.</summary>
/// <remarks>All instruments in one collection share a snapshot, so each copy's lock is taken once.</remarks>
internal sealed class CopyInstruments : ILifecycleParticipant<ISiloLifecycle>
{
    /// <summary>The share of the heap that stands in for <c>Grid:MemoryMax</c> if that is not set. A server's profiles select it.</summary>
    private const double DataShareOfHeap = 0.8;

    private static readonly TimeSpan SnapshotLifetime = TimeSpan.FromMilliseconds(200);

    private readonly CopyHost _host;
    private readonly OperationMeter _operations;
    private readonly GridSettings _settings;
    private readonly GridHealth _health;
    private readonly ShardSupervisor _supervisor;
    private readonly ShardRecordStore _records;
    private readonly PagePool _pages;
    private readonly Meter _meter;
    private readonly TimeProvider _time;
    private readonly Lock _lock = new();
    private CopyMetricsSnapshot[] _polls = [];
    private long _polledAt;

    public CopyInstruments(
        CopyHost host,
        OperationMeter operations,
        GridSettings settings,
        GridHealth health,
        ShardSupervisor supervisor,
        ShardRecordStore records,
        PagePool pages,
        IMeterFactory meters,
        TimeProvider time)
    {
        _time = time;
        _host = host;
        _operations = operations;
        _settings = settings;
        _health = health;
        _supervisor = supervisor;
        _records = records;
        _pages = pages;
        _meter = meters.Create(GridTelemetry.MeterName);
    }

    /// <inheritdoc/>
    public void Participate(ISiloLifecycle observer) => observer.Subscribe(
        nameof(CopyInstruments),
        ServiceLifecycleStage.RuntimeInitialize,
        _ =>
        {
            CreateOfSilo();
            CreateOfCopies();
            CreateOfLinks();
            CreateOfKeyspaces();
            return Task.CompletedTask;
        });

    private void CreateOfSilo()
    {
        _meter.CreateObservableGauge("grid.silo.ready", () => _health.Obstacles().Count == 0 ? 1 : 0, "{silo}", "1 while the silo is ready, otherwise 0.");
        _meter.CreateObservableUpDownCounter("grid.silo.shards.unserved", () => _supervisor.Problems.Count, "{shard}", "Unavailable shards that this silo supervises.");
        _meter.CreateObservableCounter("grid.records.losses", () => _records.Losses, "{loss}", "Times that this silo has detected data loss in the metadata store.");
        _meter.CreateObservableUpDownCounter("grid.silo.memory.usage", () => _pages.SlabBytesHeld, "By", "Memory of the silo's page pool: entries and logs.");
        _meter.CreateObservableUpDownCounter("grid.silo.data.usage", () => _pages.Memory.UsedBytes, "By", "Memory counted against Grid:MemoryMax: entries, indexes, logs and loading copies.");
        _meter.CreateObservableUpDownCounter("grid.silo.data.limit", DataLimit, "By", "Grid:MemoryMax, or the limit that the process reached; absent if there is no limit.");
        _meter.CreateObservableUpDownCounter("grid.silo.memory.limit", ProcessLimit, "By", "Memory limit of the container or machine.");
        _meter.CreateObservableGauge(
            "grid.silo.data.utilization", DataUtilization, "{limit}", "Fraction of the data limit that eviction cannot free.");
    }

    private void CreateOfCopies()
    {
        Counts("grid.copies", "{copy}", "Copies on this silo, each with its role, state and phase.", poll => One(1, Of(poll), Role(poll), State(poll), Tag(GridAttributes.CopyPhase, Word(poll.Phase))));
        Values("grid.copy.position", "{mutation}", "Offsets of the copy: log end, applied, and last known committed.", static poll =>
        [
            new(poll.LogEnd, Of(poll), Role(poll), Tag(GridAttributes.Position, "log_end")),
            new(poll.Applied, Of(poll), Role(poll), Tag(GridAttributes.Position, "applied")),
            new(poll.Committed, Of(poll), Role(poll), Tag(GridAttributes.Position, "committed")),
        ]);
        Values("grid.copy.epoch", "{epoch}", "The primary's epoch, or the highest epoch that the replica has seen.", poll => One(poll.Epoch, Of(poll), Role(poll)));
        Values("grid.copy.faulted", "{copy}", "1 after three consecutive corrupt payloads until the fault clears, otherwise 0.", poll => One(poll.Faulted ? 1 : 0, Of(poll)));
        Counts("grid.backlog.usage", "By", "Recent mutations that the copy keeps for partial resyncs.", poll => One(poll.BacklogBytes, Of(poll), Role(poll)));
        _meter.CreateObservableUpDownCounter("grid.backlog.limit", () => _settings.Current.BacklogBytes, "By", "Backlog size that each copy is guaranteed.");
        _meter.CreateObservableGauge("grid.replication.lag.time", LagTimes, "s", "Maximum staleness of the replica's data.");
    }

    private void CreateOfLinks()
    {
        Values("grid.shard.in_sync", "{copy}", "Members of the shard's in-sync set, including the primary; reported by the primary.", static poll => poll.InSync == 0 ? [] : One(poll.InSync, Of(poll)));
        Values("grid.shard.wanted", "{copy}", "Target number of copies, including the primary; reported by the primary.", poll => poll.InSync == 0 ? [] : One(_settings.Current.Replicas + 1, Of(poll)));
        Values("grid.shard.leased", "{shard}", "1 while the primary holds its lease, otherwise 0; reported by the primary.",
            static poll => poll.InSync == 0 ? [] : One(poll.HoldsLease ? 1 : 0, Of(poll)));
        Counts("grid.replication.links", "{link}", "Links of this silo's primaries, by phase.", static poll => poll.Links.Select(link => new Measurement<long>(1, Of(poll), To(link), Tag(GridAttributes.LinkPhase, Word(link.Phase.ToString())))));
        Values("grid.replication.lag", "{mutation}", "Mutations that the replica has not acknowledged; the entire log while it loads.", static poll => poll.Links.Select(link => new Measurement<long>(link.LagMutations, Of(poll), To(link))));
        Values("grid.replication.lag.size", "By", "Size of the mutations that the replica has not acknowledged.", static poll => poll.Links.Select(link => new Measurement<long>(link.LagBytes, Of(poll), To(link))));
        Counts("grid.replication.pinned.usage", "By", "Log bytes that the primary retains because it has not sent them to the replica.", static poll => poll.Links.Select(link => new Measurement<long>(link.PinnedBytes, Of(poll), To(link))));
        Counts("grid.replication.kept.usage", "By", "Mutations that the replica buffers until its load completes.", static poll => poll.Links.Select(link => new Measurement<long>(link.KeptBytes, Of(poll), To(link))));
        Values("grid.replication.laggard", "{replica}", "1 while the replica cannot keep up with the writes, otherwise 0.", static poll => poll.Links.Select(link => new Measurement<long>(link.CannotKeepUp ? 1 : 0, Of(poll), To(link))));
    }

    private void CreateOfKeyspaces()
    {
        PerKeyspace("grid.keyspace.entries", "{entry}", "Entries of the keyspace in this silo's copies.", static statistics => statistics.Entries);
        PerKeyspace("grid.keyspace.data.size", "By", "Size of the keyspace's keys and values in this silo's copies.", static statistics => statistics.KeyBytes + statistics.ValueBytes);
        PerKeyspace("grid.keyspace.memory.usage", "By", "Total memory of the keyspace in this silo's copies: pages, index and tables.", static statistics => statistics.MemoryBytes);
    }

    private void Values(string name, string unit, string what, Func<CopyMetricsSnapshot, IEnumerable<Measurement<long>>> of) =>
        _meter.CreateObservableGauge(name, () => Polls().SelectMany(of), unit, what);

    private void Counts(string name, string unit, string what, Func<CopyMetricsSnapshot, IEnumerable<Measurement<long>>> of) =>
        _meter.CreateObservableUpDownCounter(name, () => Polls().SelectMany(of), unit, what);

    private void PerKeyspace(string name, string unit, string what, Func<KeyspaceStatistics, long> value) => _meter.CreateObservableUpDownCounter(
        name,
        () => Polls()
            .SelectMany(poll => poll.Keyspaces.Select(keyspace => (poll.Role, _operations.TallyOf(keyspace.Keyspace).Keyspace, Value: value(keyspace.Statistics))))
            .GroupBy(static part => (part.Role, part.Keyspace), static part => part.Value)
            .Select(static sum => new Measurement<long>(sum.Sum(), Tag(GridAttributes.Keyspace, sum.Key.Keyspace), Tag(GridAttributes.Role, sum.Key.Role))),
        unit,
        what);

    private IEnumerable<Measurement<long>> DataLimit()
    {
        if (_pages.Memory.LimitBytes is > 0 and var most)
            yield return new Measurement<long>(most);
    }

    /// <summary>The working set includes native memory, so the heap's limit is only a substitute where the system reports none.</summary>
    private static long ProcessLimit() => ProcessFacts.MemoryLimitBytes() is > 0 and var limit ? limit : Heap.LimitBytes;

    private double DataUtilization()
    {
        GridOptions options = _settings.Current;
        double evictable = Polls()
            .SelectMany(static poll => poll.Keyspaces)
            .Where(keyspace => options.Routing.AllowsEviction(keyspace.Keyspace))
            .Sum(keyspace => EvictableBytes(options.EvictionOf(keyspace.Keyspace), keyspace.Statistics));
        double limit = _pages.Memory.LimitBytes is > 0 and var configured ? configured : DataShareOfHeap * Heap.LimitBytes;
        return Math.Max(0, _pages.Memory.UsedBytes - evictable) / limit;
    }

    /// <summary>Leaves out the free slots of pages, as the silo's usage does.</summary>
    private static double EvictableBytes(EvictionPolicy policy, KeyspaceStatistics keyspace)
    {
        double bytes = keyspace.MemoryBytes - keyspace.PageBytes + keyspace.UsedSlotBytes;
        return policy switch
        {
            EvictionPolicy.None => 0,
            EvictionPolicy.SoonestToExpire => bytes * keyspace.EntriesWithExpiry / Math.Max(keyspace.Entries, 1),
            _ => bytes,
        };
    }

    private IEnumerable<Measurement<double>> LagTimes()
    {
        foreach (CopyMetricsSnapshot poll in Polls())
        {
            if (poll.LagSeconds is { } seconds)
                yield return new Measurement<double>(seconds, Of(poll));
        }
    }

    private CopyMetricsSnapshot[] Polls()
    {
        lock (_lock)
        {
            if (_polledAt == 0 || _time.GetElapsedTime(_polledAt) > SnapshotLifetime)
            {
                _polls = CopyMetricsSnapshot.All(_host, _time.NowMs);
                _polledAt = _time.GetTimestamp();
            }

            return _polls;
        }
    }

    private static Measurement<long>[] One(long value, params KeyValuePair<string, object?>[] tags) => [new(value, tags)];

    private static KeyValuePair<string, object?> Of(CopyMetricsSnapshot poll) => Tag(GridAttributes.Shard, poll.Shard);

    private static KeyValuePair<string, object?> Role(CopyMetricsSnapshot poll) => Tag(GridAttributes.Role, poll.Role);

    private static KeyValuePair<string, object?> State(CopyMetricsSnapshot poll) => Tag(GridAttributes.CopyState, Word(poll.State.ToString()));

    private static KeyValuePair<string, object?> To(LinkView link) => Tag(GridAttributes.Silo, GridAttributes.EndpointOf(link.Silo));

    private static KeyValuePair<string, object?> Tag(string name, object value) => GridAttributes.Tag(name, value);

    private static string Word(string name) => name.ToLowerInvariant();
}

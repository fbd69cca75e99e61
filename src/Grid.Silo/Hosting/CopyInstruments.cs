using System.Diagnostics.Metrics;
using Grid.Client.Telemetry;
using Grid.Replication.Primary;
using Grid.Silo.Copies;
using Grid.Silo.Metadata;
using Grid.Silo.Shards;
using Grid.Silo.Telemetry;
using Grid.Silo.Time;
using Grid.Storage;

namespace Grid.Silo.Hosting;

/// <summary>Publishes observable metrics about the silo's copies on the "Grid" meter.</summary>
/// <remarks>All instruments in one collection share a snapshot, so each copy's lock is taken once.</remarks>
internal sealed class CopyInstruments : ILifecycleParticipant<ISiloLifecycle>
{
    private static readonly TimeSpan LookGoodFor = TimeSpan.FromMilliseconds(200);

    private readonly CopyHost _host;
    private readonly OperationMeter _operations;
    private readonly GridSettings _settings;
    private readonly GridHealth _health;
    private readonly ShardSupervisor _supervisor;
    private readonly ShardRecordStore _records;
    private readonly PagePool _pages;
    private readonly Meter _meter;
    private readonly TimeProvider _time;
    private readonly Lock _gate = new();
    private CopyMetricsSnapshot[] _looks = [];
    private long _lookedAt;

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
        _meter.CreateObservableUpDownCounter("grid.silo.memory.limit", static () => GC.GetGCMemoryInfo().TotalAvailableMemoryBytes, "By", "Memory available to the process: the container limit or the machine's memory.");
    }

    private void CreateOfCopies()
    {
        Counts("grid.copies", "{copy}", "Copies on this silo, each with its role, state and phase.", look => One(1, Of(look), Role(look), State(look), Tag(GridAttributes.CopyPhase, Word(look.Phase))));
        Values("grid.copy.position", "{mutation}", "Offsets of the copy: log end, applied, and last known committed.", static look =>
        [
            new(look.LogEnd, Of(look), Role(look), Tag(GridAttributes.Position, "log_end")),
            new(look.Applied, Of(look), Role(look), Tag(GridAttributes.Position, "applied")),
            new(look.Committed, Of(look), Role(look), Tag(GridAttributes.Position, "committed")),
        ]);
        Values("grid.copy.epoch", "{epoch}", "The primary's epoch, or the highest epoch that the replica has seen.", look => One(look.Epoch, Of(look), Role(look)));
        Values("grid.copy.faulted", "{copy}", "1 after three consecutive corrupt payloads until the fault clears, otherwise 0.", look => One(look.Faulted ? 1 : 0, Of(look)));
        Counts("grid.backlog.usage", "By", "Recent mutations that the copy keeps for partial resyncs.", look => One(look.BacklogBytes, Of(look), Role(look)));
        _meter.CreateObservableUpDownCounter("grid.backlog.limit", () => _settings.Current.BacklogBytes, "By", "Backlog size that each copy is guaranteed.");
        _meter.CreateObservableGauge("grid.replication.lag.time", LagTimes, "s", "Maximum staleness of the replica's data.");
    }

    private void CreateOfLinks()
    {
        Values("grid.shard.in_sync", "{copy}", "Members of the shard's in-sync set, including the primary; reported by the primary.", static look => look.InSync == 0 ? [] : One(look.InSync, Of(look)));
        Values("grid.shard.wanted", "{copy}", "Target number of copies, including the primary; reported by the primary.", look => look.InSync == 0 ? [] : One(_settings.Current.Replicas + 1, Of(look)));
        Counts("grid.replication.links", "{link}", "Links of this silo's primaries, by phase.", static look => look.Links.Select(link => new Measurement<long>(1, Of(look), To(link), Tag(GridAttributes.LinkPhase, Word(link.Phase.ToString())))));
        Values("grid.replication.lag", "{mutation}", "Mutations that the replica has not acknowledged; the entire log while it loads.", static look => look.Links.Select(link => new Measurement<long>(link.LagMutations, Of(look), To(link))));
        Values("grid.replication.lag.size", "By", "Size of the mutations that the replica has not acknowledged.", static look => look.Links.Select(link => new Measurement<long>(link.LagBytes, Of(look), To(link))));
        Counts("grid.replication.pinned.usage", "By", "Log bytes that the primary retains because it has not sent them to the replica.", static look => look.Links.Select(link => new Measurement<long>(link.PinnedBytes, Of(look), To(link))));
        Counts("grid.replication.kept.usage", "By", "Mutations that the replica buffers until its load completes.", static look => look.Links.Select(link => new Measurement<long>(link.KeptBytes, Of(look), To(link))));
        Values("grid.replication.laggard", "{replica}", "1 while the replica cannot keep up with the writes, otherwise 0.", static look => look.Links.Select(link => new Measurement<long>(link.CannotKeepUp ? 1 : 0, Of(look), To(link))));
    }

    private void CreateOfKeyspaces()
    {
        PerKeyspace("grid.keyspace.entries", "{entry}", "Entries of the keyspace in this silo's copies.", static statistics => statistics.Entries);
        PerKeyspace("grid.keyspace.data.size", "By", "Size of the keyspace's keys and values in this silo's copies.", static statistics => statistics.KeyBytes + statistics.ValueBytes);
        PerKeyspace("grid.keyspace.memory.usage", "By", "Total memory of the keyspace in this silo's copies: pages, index and tables.", static statistics => statistics.MemoryBytes);
    }

    private void Values(string name, string unit, string what, Func<CopyMetricsSnapshot, IEnumerable<Measurement<long>>> of) =>
        _meter.CreateObservableGauge(name, () => Looks().SelectMany(of), unit, what);

    private void Counts(string name, string unit, string what, Func<CopyMetricsSnapshot, IEnumerable<Measurement<long>>> of) =>
        _meter.CreateObservableUpDownCounter(name, () => Looks().SelectMany(of), unit, what);

    private void PerKeyspace(string name, string unit, string what, Func<KeyspaceStatistics, long> value) => _meter.CreateObservableUpDownCounter(
        name,
        () => Looks()
            .SelectMany(look => look.Keyspaces.Select(keyspace => (look.Role, _operations.TallyOf(keyspace.Keyspace).Keyspace, Value: value(keyspace.Statistics))))
            .GroupBy(static part => (part.Role, part.Keyspace), static part => part.Value)
            .Select(static sum => new Measurement<long>(sum.Sum(), Tag(GridAttributes.Keyspace, sum.Key.Keyspace), Tag(GridAttributes.Role, sum.Key.Role))),
        unit,
        what);

    private IEnumerable<Measurement<long>> DataLimit()
    {
        if (_pages.Memory.LimitBytes is > 0 and var most)
            yield return new Measurement<long>(most);
    }

    private IEnumerable<Measurement<double>> LagTimes()
    {
        foreach (CopyMetricsSnapshot look in Looks())
        {
            if (look.LagSeconds is { } seconds)
                yield return new Measurement<double>(seconds, Of(look));
        }
    }

    private CopyMetricsSnapshot[] Looks()
    {
        lock (_gate)
        {
            if (_lookedAt == 0 || _time.GetElapsedTime(_lookedAt) > LookGoodFor)
            {
                _looks = CopyMetricsSnapshot.All(_host, _time.NowMs);
                _lookedAt = _time.GetTimestamp();
            }

            return _looks;
        }
    }

    private static Measurement<long>[] One(long value, params KeyValuePair<string, object?>[] tags) => [new(value, tags)];

    private static KeyValuePair<string, object?> Of(CopyMetricsSnapshot look) => Tag(GridAttributes.Shard, look.Shard);

    private static KeyValuePair<string, object?> Role(CopyMetricsSnapshot look) => Tag(GridAttributes.Role, look.Role);

    private static KeyValuePair<string, object?> State(CopyMetricsSnapshot look) => Tag(GridAttributes.CopyState, Word(look.State.ToString()));

    private static KeyValuePair<string, object?> To(LinkView link) => Tag(GridAttributes.Silo, GridAttributes.EndpointOf(link.Silo));

    private static KeyValuePair<string, object?> Tag(string name, object value) => GridAttributes.Tag(name, value);

    private static string Word(string name) => name.ToLowerInvariant();
}

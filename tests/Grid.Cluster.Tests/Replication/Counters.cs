using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using Grid.Client.Telemetry;

namespace Grid.Cluster.Tests.Replication;

/// <summary>
/// Collects the counters of all silos in one test's cluster, including dead ones. It creates their meters, which separates them from those
/// of other tests in this process.
/// </summary>
internal sealed class Counters : IMeterFactory
{
    private readonly ConcurrentDictionary<string, long> _values = new();
    private readonly ConcurrentQueue<Meter> _meters = new();
    private readonly MeterListener _listener = new();
    private ConcurrentQueue<(string Key, long Value)> _observed = new();

    public Counters()
    {
        _listener.InstrumentPublished = (instrument, listener) =>
        {
            if (instrument.Meter.Scope == this && instrument.Meter.Name == GridTelemetry.MeterName)
                listener.EnableMeasurementEvents(instrument);
        };
        _listener.SetMeasurementEventCallback<long>((instrument, value, tags, _) =>
        {
            if (instrument.IsObservable)
                _observed.Enqueue((Key(instrument.Name, tags), value));

            // Ignore the initial zero measurement of each series.
            else if (value != 0)
                _values.AddOrUpdate(Key(instrument.Name, tags), value, (_, before) => before + value);
        });
        _listener.Start();
    }

    /// <summary>Returns the number of finished syncs of a kind (<c>full</c> or <c>partial</c>) with an outcome.</summary>
    public long Syncs(string kind, string outcome) => this["grid.replication.syncs", kind, outcome];

    /// <summary>Returns the number of errors of a type.</summary>
    public long Errors(string type) => this["grid.replication.errors", type];

    /// <summary>All errors by type, for messages and comparisons.</summary>
    public SortedDictionary<string, long> ErrorsByType => new(
        _values.Where(pair => pair.Key.StartsWith("grid.replication.errors", StringComparison.Ordinal)).ToDictionary(pair => pair.Key.Split(' ')[1], pair => pair.Value),
        StringComparer.Ordinal);

    /// <summary>The number of snapshots started for cohorts.</summary>
    public long Rounds => _values.Where(pair => pair.Key.StartsWith("grid.replication.rounds ", StringComparison.Ordinal)).Sum(pair => pair.Value);

    /// <summary>
    /// Returns the highest current value of a gauge across all silos for these tag values, in order, or null if no silo reports it.
    /// </summary>
    public long? Gauge(string name, params string[] tags) => Observe(string.Join(' ', [name, .. tags])).Max();

    /// <summary>Returns the total of an observable counter without tags across all silos.</summary>
    public long Total(string name) => Observe(name).Sum() ?? 0;

    /// <summary>Gets a counter's value for these tag values, in order.</summary>
    public long this[string name, params string[] tags] => _values.GetValueOrDefault(string.Join(' ', [name, .. tags]));

    public override string ToString() => string.Join("\n", _values.ToArray().OrderBy(pair => pair.Key, StringComparer.Ordinal).Select(pair => $"{pair.Key}: {pair.Value}"));

    Meter IMeterFactory.Create(MeterOptions options)
    {
        options.Scope = this;
        Meter meter = new(options);
        _meters.Enqueue(meter);
        return meter;
    }

    /// <summary>
    /// Disposes of the meters, as every meter factory must. The runtime references a meter until then, and its gauges reference the whole
    /// silo. Orleans forces full collections whenever a silo starts, so each leaked silo would slow down and stall all later tests.
    /// </summary>
    public void Dispose()
    {
        _listener.Dispose();
        while (_meters.TryDequeue(out Meter? meter))
            meter.Dispose();
    }

    private long?[] Observe(string key)
    {
        _observed = new();
        _listener.RecordObservableInstruments();
        return [.. _observed.Where(series => series.Key == key).Select(static series => series.Value)];
    }

    private static string Key(string name, ReadOnlySpan<KeyValuePair<string, object?>> tags)
    {
        foreach (KeyValuePair<string, object?> tag in tags)
            name += $" {tag.Value}";
        return name;
    }
}

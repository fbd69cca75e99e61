using System.Diagnostics;
using System.Diagnostics.Metrics;
using Grid.Client;
using Grid.Client.Telemetry;
using Grid.Formats.Stores;
using Grid.Node.Stores;
using Grid.Transport.Telemetry;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Stores;

/// <summary>Publishes the metrics of the backing stores, and logs their failures. Thread-safe.</summary>
internal sealed partial class StoreInstruments
{
    /// <summary>A database that is down fails the calls of every shard again and again.</summary>
    private static readonly TimeSpan LogInterval = TimeSpan.FromSeconds(30);

    private readonly Lock _lock = new();
    private readonly Dictionary<(string Keyspace, bool IsLoad, SaveOutcome Outcome), long> _loggedAt = [];
    private readonly Meter _meter;
    private readonly Counter<long> _calls;
    private readonly Counter<long> _keys;
    private readonly Histogram<double> _duration;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;

    public StoreInstruments(IMeterFactory meters, TimeProvider time, ILogger<StoreInstruments> logger)
    {
        _time = time;
        _logger = logger;
        _meter = meters.Create(GridTelemetry.MeterName);
        _calls = _meter.CreateCounter<long>("grid.store.calls", "{call}", "Calls of backing stores.");
        _keys = _meter.CreateCounter<long>("grid.store.keys", "{key}", "Keys in the calls of backing stores.");
        _duration = _meter.CreateHistogram(
            "grid.store.call.duration",
            "s",
            "Duration of the calls of backing stores.",
            tags: null,
            new InstrumentAdvice<double>
            {
                HistogramBucketBoundaries = [0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10],
            });
    }

    /// <summary>Creates the gauges. Call this once.</summary>
    public void Observe(StoreReports reports)
    {
        Gauge("grid.store.unsaved", "{entry}", "Entries whose latest write is not stored yet.", static status => status.UnsavedEntries);
        Gauge("grid.store.unsaved.age", "s", "Age of the oldest unsaved write.", static status => status.OldestUnsavedAge.TotalSeconds);
        Gauge(
            "grid.store.set_aside", "{entry}", "Entries that failed while the store accepted others.",
            static status => status.SetAsideEntries);
        Gauge("grid.store.full_shards", "{shard}", "Shards at their limit of unsaved entries.", static status => status.FullShards);
        Gauge(
            "grid.store.misconfigured", "{keyspace}", "1 if the silo refuses all writes.",
            static status => (status.Problem ?? status.Refusal) is null ? 0 : 1);

        void Gauge(string name, string unit, string description, Func<BackingStoreStatus, double> read) => _meter.CreateObservableGauge(
            name,
            () => reports.Read().Select(
                status => new Measurement<double>(read(status), GridAttributes.Tag(GridAttributes.Keyspace, status.Keyspace))),
            unit,
            description);
    }

    public void OnCall(StoreCallReport call)
    {
        string operation = call.IsLoad ? "load" : "store";
        TagList tags = new() { { GridAttributes.Keyspace, call.Keyspace }, { "grid.store.operation", operation } };
        _duration.Record(call.Duration.TotalSeconds, tags);
        tags.Add("grid.store.outcome", NameOf(call.Outcome));
        _calls.Add(1, tags);
        _keys.Add(call.Keys, tags);

        // A new primary of a restored cluster is fenced once, and a rejection of several changes only begins the search for the bad one.
        bool isExpected = call.Outcome is SaveOutcome.Stored or SaveOutcome.Fenced or SaveOutcome.Blocked
            || call is { Outcome: SaveOutcome.Rejected or SaveOutcome.Locked, Keys: > 1 };
        if (!isExpected && IsLogDue(call))
            LogFailed(call.Exception, call.Keyspace, operation, call.Keys, call.Error);
        if (call.FenceProblem is { } problem && IsLogDue(call with { Outcome = SaveOutcome.Fenced }))
            LogFenceMoved(call.Keyspace, problem);
    }

    private static string NameOf(SaveOutcome outcome) => outcome switch
    {
        SaveOutcome.Stored => "ok",
        SaveOutcome.Rejected or SaveOutcome.Blocked or SaveOutcome.Locked => "rejected",
        SaveOutcome.Fenced => "fenced",
        SaveOutcome.TimedOut => "timeout",
        _ => "failed",
    };

    private bool IsLogDue(in StoreCallReport call)
    {
        lock (_lock)
        {
            (string, bool, SaveOutcome) kind = (call.Keyspace, call.IsLoad, call.Outcome);
            if (_loggedAt.TryGetValue(kind, out long loggedAt) && _time.GetElapsedTime(loggedAt) < LogInterval)
                return false;
            _loggedAt[kind] = _time.GetTimestamp();
            return true;
        }
    }

    [LoggerMessage(
        EventId = 3701,
        Level = LogLevel.Warning,
        Message = "The backing store of keyspace {Keyspace} failed to {Operation} {Keys} keys: {Reason}")]
    private partial void LogFailed(Exception? failure, string keyspace, string operation, int keys, string reason);

    [LoggerMessage(
        EventId = 3708, Level = LogLevel.Warning, Message = "The backing store of keyspace {Keyspace} has an unexpected fence: {Problem}")]
    private partial void LogFenceMoved(string keyspace, string problem);
}

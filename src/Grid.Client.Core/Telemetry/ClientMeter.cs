using System.Collections.Concurrent;
using System.Diagnostics;
using System.Diagnostics.Metrics;
using Grid.Formats.Operations;
using Grid.Transport;
using Grid.Transport.Telemetry;

namespace Grid.Client.Telemetry;

/// <summary>Records a client's metrics on the "Grid" meter.</summary>
/// <remarks>Thread-safe. Without a listener, each call costs one check.</remarks>
internal sealed class ClientMeter
{
    /// <summary>An instance that records nothing.</summary>
    public static readonly ClientMeter Off = new(null, namesBatches: false);

    /// <summary>The OpenTelemetry environment variable that opts in to newer semantic conventions.</summary>
    private const string OptIn = "OTEL_SEMCONV_STABILITY_OPT_IN";

    private readonly ConcurrentDictionary<string, string> _keyspaces = new(StringComparer.Ordinal);
    private readonly Meter? _meter;
    private readonly Histogram<double>? _duration;
    private readonly Histogram<int>? _batches;
    private readonly Counter<long>? _retries;
    private readonly Counter<long>? _indeterminate;
    private readonly Counter<long>? _conflicts;
    private readonly bool _namesBatches;
    private volatile bool _hasReportedRetries;

    /// <summary>Creates a meter whose operation names follow the opt-in environment variable.</summary>
    public ClientMeter(IMeterFactory? meters)
        : this(meters, AsksForDatabase(Environment.GetEnvironmentVariable(OptIn)))
    {
    }

    /// <summary>Creates a meter.</summary>
    /// <param name="meters">The meter factory, or null to record nothing.</param>
    /// <param name="namesBatches">Whether multi-key calls have their own operation names, as in the database client conventions.</param>
    public ClientMeter(IMeterFactory? meters, bool namesBatches)
    {
        _namesBatches = namesBatches;
        _meter = meters?.Create(GridTelemetry.MeterName);
        _duration = _meter?.CreateHistogram(
            "db.client.operation.duration", "s", "Duration of client calls. A multi-key call counts once.", tags: null, GridBuckets.Operations);
        _batches = _meter?.CreateHistogram("grid.client.batch.size", "{operation}", "Number of operations in each batch sent.", tags: null, GridBuckets.Counts);
        _retries = _meter?.CreateCounter<long>("grid.client.retries", "{batch}", "Batches resent after a rejection or a missing reply.");
        _indeterminate = _meter?.CreateCounter<long>("grid.client.indeterminate", "{operation}", "Calls that completed with an unknown outcome.");
        _conflicts = _meter?.CreateCounter<long>(
            "grid.client.transaction.conflicts", "{attempt}", "Attempts of interactive transactions that read an entry that then changed.");
        NearCache = new NearCacheMeter(_meter);
        Reads = ReadMeter.Of(_meter);
    }

    public ReadMeter Reads { get; }

    public NearCacheMeter NearCache { get; }

    /// <summary>Registers the observable counters for outstanding operations.</summary>
    public void Observe(Func<(int Operations, long Bytes)> outstanding)
    {
        _meter?.CreateObservableUpDownCounter("grid.client.outstanding", () => outstanding().Operations, "{operation}", "Operations in flight or queued for a shard, excluding those waiting for capacity.");
        _meter?.CreateObservableUpDownCounter("grid.client.outstanding.size", () => outstanding().Bytes, "By", "Size of the keys and values of outstanding operations.");
        _meter?.CreateObservableUpDownCounter(
            "grid.client.backlog.size", static () => CarrierBacklog.ProcessBytes, "By", "Size of the requests that wait for the network.");
    }

    /// <summary>Returns whether the opt-in value selects the database conventions, alone or alongside the earlier ones.</summary>
    public static bool AsksForDatabase(string? optIn) =>
        optIn?.Split(',', StringSplitOptions.TrimEntries).Any(static one => one is "database" or "database/dup") == true;

    /// <summary>Returns the operation name of a call.</summary>
    public string NameOf(OperationKind kind, bool isOfManyKeys) => _namesBatches && isOfManyKeys ? GridAttributes.NameOfBatch(kind) : GridAttributes.NameOf(kind);

    /// <summary>Returns the start timestamp for a call, or 0 if durations are not being collected.</summary>
    public long Now() => _duration is { Enabled: true } ? Stopwatch.GetTimestamp() : 0;

    /// <summary>Records a sent batch.</summary>
    public void OnSent(int operations, bool again)
    {
        _batches?.Record(operations);
        if (again)
            _retries?.Add(1);
        else if (!_hasReportedRetries && _retries is { Enabled: true })
            PublishRetryCounter();
    }

    /// <summary>Records a zero, because collectors omit a counter that has never been updated.</summary>
    private void PublishRetryCounter()
    {
        _hasReportedRetries = true;
        _retries!.Add(0);
    }

    /// <summary>Records a completed call.</summary>
    /// <param name="keyspace">The keyspace.</param>
    /// <param name="kind">The kind of operation.</param>
    /// <param name="isOfManyKeys">Whether the call had several keys.</param>
    /// <param name="began">The value of <see cref="Now"/> at the start of the call.</param>
    /// <param name="error">The call's exception, or null on success.</param>
    public void OnOver(string keyspace, OperationKind kind, bool isOfManyKeys, long began, Exception? error)
    {
        if (error is GridIndeterminateException || (error is GridManyException many && many.Failures.Any(static failure => failure.Error is GridIndeterminateException)))
            _indeterminate?.Add(1, GridAttributes.Tag(GridAttributes.DbCollection, NameOf(keyspace)));
        if (began == 0)
            return;
        TagList tags = new(
        [
            new(GridAttributes.DbSystem, GridAttributes.DbSystemGrid),
            new(GridAttributes.DbCollection, NameOf(keyspace)),
            new(GridAttributes.DbOperation, NameOf(kind, isOfManyKeys)),
        ]);
        if (error is not null)
            tags.Add(GridAttributes.ErrorType, ErrorTypeOf(error));
        _duration!.Record(Stopwatch.GetElapsedTime(began).TotalSeconds, tags);
    }

    /// <summary>Records a completed interactive transaction, with all its attempts.</summary>
    public void OnTransactionOver(long began, Exception? error)
    {
        if (began == 0)
            return;
        TagList tags = [new(GridAttributes.DbSystem, GridAttributes.DbSystemGrid), new(GridAttributes.DbOperation, GridAttributes.Transaction)];
        if (error is not null)
            tags.Add(GridAttributes.ErrorType, ErrorTypeOf(error));
        _duration!.Record(Stopwatch.GetElapsedTime(began).TotalSeconds, tags);
    }

    /// <summary>Records an attempt of an interactive transaction that has lost a conflict in a keyspace.</summary>
    public void OnTransactionConflict(string keyspace) => _conflicts?.Add(1, GridAttributes.Tag(GridAttributes.DbCollection, NameOf(keyspace)));

    /// <summary>Returns the <c>error.type</c> value for an exception.</summary>
    public static string ErrorTypeOf(Exception error) => error switch
    {
        GridTimeoutException => "timeout",
        GridIndeterminateException => "indeterminate",
        GridUnavailableException => "unavailable",
        GridOverloadedException => "overloaded",
        GridNotEnoughReplicasException => "not_enough_replicas",
        GridNotPersistedException => "not_persisted",
        GridConflictException => "conflict",
        GridCounterException => "counter",
        GridSerializationException => "serialization",
        GridManyException => "many",
        OperationCanceledException => "cancelled",
        _ => "_OTHER",
    };

    private string NameOf(string keyspace)
    {
        if (_keyspaces.TryGetValue(keyspace, out string? name))
            return name;
        return _keyspaces.Count >= GridTelemetry.KeyspacesNamedMax ? GridTelemetry.OtherKeyspaces : _keyspaces.GetOrAdd(keyspace, keyspace);
    }
}

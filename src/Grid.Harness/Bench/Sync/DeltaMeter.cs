using System.Diagnostics;
using System.Diagnostics.Metrics;
using Grid.Node.Copies;
using Grid.Replication.Replica;
using Microsoft.Extensions.DependencyInjection;

namespace Grid.Harness.Bench.Sync;

/// <summary>The delta syncs of a benchmark silo since its last <see cref="SyncBenchSilo.BeginRequest"/>.</summary>
/// <param name="Completed">The number of delta syncs that its replicas completed.</param>
/// <param name="Following">The number of its replicas that have caught up since then.</param>
/// <param name="BeganAt">The <see cref="Stopwatch"/> timestamp of the earliest attach that led to a delta sync.</param>
/// <param name="WireBytes">The size of the requests and responses that its primaries handled.</param>
internal sealed record DeltaCounts(int Completed = 0, int Following = 0, long BeganAt = long.MaxValue, long WireBytes = 0);

/// <summary>Counts the delta syncs of this process from its metrics.</summary>
internal sealed class DeltaMeter : IDisposable
{
    private readonly CopyHost _copies;
    private readonly MeterListener _listener = new();
    private readonly Lock _lock = new();
    private DeltaCounts _counts = new();
    private Dictionary<int, long?> _attaches = [];

    public DeltaMeter(IServiceProvider silo)
    {
        _copies = silo.GetRequiredService<CopyHost>();
        _listener.InstrumentPublished = static (instrument, listener) =>
        {
            if (instrument is { Meter.Name: "Grid", Name: "grid.sync.delta.io" or "grid.sync.duration" })
                listener.EnableMeasurementEvents(instrument);
        };
        _listener.SetMeasurementEventCallback<long>((_, bytes, _, _) => Change(counts => counts with { WireBytes = counts.WireBytes + bytes }));
        _listener.SetMeasurementEventCallback<double>((_, seconds, tags, _) => OnSynced(seconds, [.. tags.ToArray().Select(static tag => tag.Value)]));
        _listener.Start();
    }

    public DeltaCounts Counts => _counts with
    {
        Following = _copies.All.Count(hosted =>
            hosted.Replica is { Phase: ReplicaPhase.Following } replica && replica.AttachNumber != _attaches.GetValueOrDefault(hosted.Shard)),
    };

    public void Begin()
    {
        _attaches = _copies.All.ToDictionary(static hosted => hosted.Shard, static hosted => hosted.Replica?.AttachNumber);
        Change(static _ => new DeltaCounts());
    }

    public void Dispose() => _listener.Dispose();

    private void OnSynced(double seconds, object?[] tags)
    {
        long beganAt = Stopwatch.GetTimestamp() - (long)(seconds * Stopwatch.Frequency);
        if (tags.Contains("delta") && tags.Contains("completed"))
            Change(counts => counts with { Completed = counts.Completed + 1, BeganAt = Math.Min(counts.BeganAt, beganAt) });
    }

    private void Change(Func<DeltaCounts, DeltaCounts> change)
    {
        lock (_lock)
            _counts = change(_counts);
    }
}

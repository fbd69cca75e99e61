using System.Diagnostics;
using System.Diagnostics.Metrics;
using System.Runtime;
using Grid.Node.Copies;
using Grid.Node.FullSync;
using Grid.Replication.Records;
using Grid.Silo;
using Grid.Storage;
using Grid.Streams;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;

namespace Grid.Harness.Bench.Sync;

/// <summary>Samples the memory of this process and counts its full sync traffic.</summary>
internal sealed class SyncSiloMeter : IDisposable
{
    private const string MutationRawBytes = "grid.replication.raw.io";
    private const string MutationWireBytes = "grid.replication.wire.io";

    private static readonly TimeSpan SampleEvery = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan CountLimit = TimeSpan.FromSeconds(20);
    private static readonly TimeSpan MaxWait = TimeSpan.FromSeconds(1);

    private readonly PagePool _pages;
    private readonly CopyHost _copies;
    private readonly int _replicasPerShard;
    private readonly SyncSlots _syncs;
    private readonly IGridStreamControl _streams;
    private readonly IClusterMembershipService _membership;
    private readonly MeterListener _listener = new();
    private readonly Dictionary<string, long> _counted = [];
    private readonly CancellationTokenSource _stopping = new();
    private readonly Thread _sampler;
    private readonly Lock _lock = new();
    private Memory _began;
    private Memory _peak;
    private TimeSpan _pausesBefore;
    private TimeSpan _cpuBefore;
    private TimeSpan _compilingBefore;
    private long _compiledBefore;
    private long _allocatedBefore;
    private int[] _collectionsBefore = [0, 0, 0];
    private long _joinedAt;
    private HashSet<CopyName> _replicasBefore = [];

    public SyncSiloMeter(IServiceProvider silo)
    {
        _pages = silo.GetRequiredService<PagePool>();
        _copies = silo.GetRequiredService<CopyHost>();
        _replicasPerShard = silo.GetRequiredService<IOptions<GridOptions>>().Value.Replicas;
        _syncs = silo.GetRequiredService<SyncSlots>();
        _streams = silo.GetRequiredKeyedService<IGridStreamControl>(GridConstants.StreamProvider);
        _membership = silo.GetRequiredService<IClusterMembershipService>();
        _listener.InstrumentPublished = static (instrument, listener) =>
        {
            bool isSync = instrument.Name.StartsWith("grid.sync.", StringComparison.Ordinal);
            if (instrument.Meter.Name == "Grid" && (isSync || instrument.Name is MutationRawBytes or MutationWireBytes))
                listener.EnableMeasurementEvents(instrument);
        };
        _listener.SetMeasurementEventCallback<long>((instrument, value, _, _) => Count(instrument.Name, value));
        _listener.Start();
        Begin();
        _ = WatchMembershipAsync(_stopping.Token);
        _sampler = new Thread(SampleUntilStopped) { IsBackground = true, Name = "bench memory" };
        _sampler.Start();
    }

    /// <summary>The <see cref="Stopwatch"/> timestamp at which a second silo joined, or 0. The counters restart then.</summary>
    public long JoinedAt => Volatile.Read(ref _joinedAt);

    /// <summary>
    /// Waits up to a second for new replicas of all shards, and returns the number that have joined the in-sync sets of this silo's
    /// primaries since <see cref="Begin"/>.
    /// </summary>
    public int WaitForReplicas()
    {
        long began = Stopwatch.GetTimestamp();
        foreach (HostedCopy hosted in _copies.All)
        {
            while (CountNewReplicas(hosted) < _replicasPerShard && Stopwatch.GetElapsedTime(began) < MaxWait)
                Thread.Sleep(SyncBench.StatusPause);
        }

        return _copies.All.Sum(CountNewReplicas);
    }

    /// <summary>Starts a new measurement.</summary>
    public void Begin()
    {
        _replicasBefore = [.. InSyncReplicas()];
        ResetCounters();
    }

    /// <summary>
    /// Waits until no full sync is in progress. The sender counts a snapshot only after its delivery is confirmed, and the sending thread
    /// yields when CPU is scarce, so the replica can be in sync much earlier.
    /// </summary>
    public void UntilAllIsCounted() => SpinWait.SpinUntil(() => _syncs.Held == 0, CountLimit);

    /// <summary>Returns the results since <see cref="Begin"/>.</summary>
    public SyncSiloReport Report()
    {
        lock (_lock)
        {
            int[] collections = Collections();
            return new SyncSiloReport(
                JoinedAt,
                _began.Resident,
                _peak.Resident,
                Math.Max(0, _peak.Accounted - _began.Accounted),
                Math.Max(0, _peak.Heap - _began.Heap),
                (GC.GetTotalPauseDuration() - _pausesBefore).TotalMilliseconds,
                [.. collections.Select((count, generation) => count - _collectionsBefore[generation])],
                GC.GetTotalAllocatedBytes() - _allocatedBefore,
                _counted.GetValueOrDefault("grid.sync.snapshots"),
                _counted.GetValueOrDefault("grid.sync.entries"),
                _counted.GetValueOrDefault("grid.sync.raw.io"),
                _counted.GetValueOrDefault("grid.sync.wire.io"),
                (Environment.CpuUsage.TotalTime - _cpuBefore).TotalMilliseconds,
                JitInfo.GetCompiledMethodCount() - _compiledBefore,
                (JitInfo.GetCompilationTime() - _compilingBefore).TotalMilliseconds)
            {
                MutationRawBytes = _counted.GetValueOrDefault(MutationRawBytes),
                MutationWireBytes = _counted.GetValueOrDefault(MutationWireBytes),
            };
        }
    }

    public void Dispose()
    {
        _stopping.Cancel();
        _sampler.Join();
        _listener.Dispose();
        _stopping.Dispose();
    }

    private static int[] Collections() => [GC.CollectionCount(0), GC.CollectionCount(1), GC.CollectionCount(2)];

    private void ResetCounters()
    {
        lock (_lock)
        {
            _began = _peak = Sample();
            _pausesBefore = GC.GetTotalPauseDuration();
            _cpuBefore = Environment.CpuUsage.TotalTime;
            _compilingBefore = JitInfo.GetCompilationTime();
            _compiledBefore = JitInfo.GetCompiledMethodCount();
            _allocatedBefore = GC.GetTotalAllocatedBytes();
            _collectionsBefore = Collections();
            _counted.Clear();
        }
    }

    private IEnumerable<CopyName> InSyncReplicas() => _copies.All.SelectMany(static hosted => hosted.Primary?.Record.Members ?? []);

    private int CountNewReplicas(HostedCopy hosted) => hosted.Primary?.Record.Members.Count(copy => !_replicasBefore.Contains(copy)) ?? 0;

    private Memory Sample() => new(
        Environment.WorkingSet,
        _pages.RentedBytes + _streams.GetStatistics().Sum(static stream => stream.QueuedBytes),
        GC.GetGCMemoryInfo(GCKind.Any).TotalCommittedBytes);

    private void SampleUntilStopped()
    {
        while (!_stopping.Token.WaitHandle.WaitOne(SampleEvery))
        {
            lock (_lock)
            {
                Memory now = Sample();
                _peak = new Memory(Math.Max(_peak.Resident, now.Resident), Math.Max(_peak.Accounted, now.Accounted), Math.Max(_peak.Heap, now.Heap));
            }
        }
    }

    private void Count(string name, long value)
    {
        lock (_lock)
            _counted[name] = _counted.GetValueOrDefault(name) + value;
    }

    private async Task WatchMembershipAsync(CancellationToken stopping)
    {
        try
        {
            await foreach (ClusterMembershipSnapshot snapshot in _membership.MembershipUpdates.WithCancellation(stopping))
            {
                if (snapshot.Members.Values.Count(static member => member.Status == SiloStatus.Active) < 2)
                    continue;
                long now = Stopwatch.GetTimestamp();
                ResetCounters();
                Volatile.Write(ref _joinedAt, now);
                return;
            }
        }
        catch (OperationCanceledException) when (stopping.IsCancellationRequested)
        {
            Volatile.Write(ref _joinedAt, 0);
        }
    }

    private readonly record struct Memory(long Resident, long Accounted, long Heap);
}

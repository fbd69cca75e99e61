using System.Collections.Concurrent;
using System.Diagnostics;
using Grid.Client;
using StackExchange.Redis;

namespace Grid.Harness.Bench;

/// <summary>Generates load and measures it. A fixed number of callers each start a call when their previous call completes.</summary>
/// <remarks>
/// A waiting caller starts no calls, so a stall appears as only a few slow calls. Read p99.9 and the maximum together with the throughput.
/// Each instance runs once.
/// </remarks>
public sealed class LoadBench
{
    /// <summary>The number of statistics lanes per core: enough to avoid contention, and few enough to stay in the CPU caches.</summary>
    private const int LanesPerCpu = 4;
    private const int PreloadChunkBytes = 64 * 1024;
    private const int CallersMax = 100_003;

    /// <summary>A caller whose calls complete synchronously yields after this many, so that it does not starve the thread pool.</summary>
    private const int MaxSynchronousCalls = 64;

    private static readonly TimeSpan ReportEvery = TimeSpan.FromSeconds(1);

    private readonly LoadBenchOptions _options;
    private readonly Action<LoadProgress>? _progress;
    private readonly ILoadStore _store;
    private readonly byte[] _values;
    private readonly ConcurrentDictionary<string, long> _errors = new();
    private LoadLane[] _lanes = [];
    private volatile bool _stopping;

    /// <summary>
    /// The number of phases so far. Each phase uses new random keys, because earlier ones may still be in the CPU caches.
    /// </summary>
    private int _phases;

    /// <summary>Prepares a run.</summary>
    /// <param name="grid">The client.</param>
    /// <param name="options">The workload.</param>
    /// <param name="progress">Called once per second on a thread pool thread.</param>
    /// <exception cref="ArgumentException">An option is out of range.</exception>
    public LoadBench(IGrid grid, LoadBenchOptions options, Action<LoadProgress>? progress = null)
        : this(StoreOf(grid, options), options, progress)
    {
    }

    /// <summary>Prepares a run against any load target.</summary>
    internal LoadBench(ILoadStore store, LoadBenchOptions options, Action<LoadProgress>? progress = null)
    {
        options.Validate();
        _store = store;
        _options = options;
        _progress = progress;
        _values = new byte[options.ValueBytesMax + 4096];
        new Random(options.Seed).NextBytes(_values);
    }

    /// <summary>The fixed rate of all callers together, or 0 for as many calls as possible.</summary>
    internal int CallsPerSecond { get; init; }

    /// <summary>Replaces the buffer that values are sliced from.</summary>
    internal byte[] Values
    {
        init => _values = value;
    }

    /// <summary>Preloads, warms up and measures.</summary>
    /// <exception cref="OperationCanceledException">The run was canceled.</exception>
    public async Task<LoadResult> RunAsync(CancellationToken cancellationToken = default)
    {
        double preloadSeconds = _options.Preload ? await PreloadAsync(cancellationToken) : 0;
        if (_options.WarmUp > TimeSpan.Zero)
            await MeasureAsync("warm-up", _options.WarmUp, cancellationToken);
        long allocated = GC.GetTotalAllocatedBytes();
        double seconds = await MeasureAsync("measure", _options.Duration, cancellationToken);
        allocated = GC.GetTotalAllocatedBytes() - allocated;

        LatencyHistogram all = new();
        foreach (LoadLane lane in _lanes)
            all.Add(lane.Latencies);
        long operations = _lanes.Sum(static lane => lane.Operations);
        return new LoadResult(
            seconds,
            all.Count,
            operations,
            operations / seconds,
            Us(all.Percentile(50)),
            Us(all.Percentile(99)),
            Us(all.Percentile(99.9)),
            Us(all.Max),
            _lanes.Sum(static lane => lane.Misses),
            _lanes.Sum(static lane => lane.ConditionsFailed),
            new SortedDictionary<string, long>(_errors),
            preloadSeconds,
            operations == 0 ? 0 : (double)allocated / operations);
    }

    /// <summary>Writes every key once.</summary>
    /// <returns>The duration, in seconds.</returns>
    internal async Task<double> PreloadAsync(CancellationToken token)
    {
        Stopwatch watch = Stopwatch.StartNew();
        int chunk = Math.Clamp(PreloadChunkBytes / Math.Max(1, (_options.ValueBytesMin + _options.ValueBytesMax) / 2), 1, 256);
        int next = 0;
        int written = 0;
        Task[] callers = new Task[Math.Min(_options.Outstanding, 64)];
        for (int i = 0; i < callers.Length; i++)
        {
            LoadCaller caller = new(_options, _values, i);
            callers[i] = Task.Run(() => PreloadSomeAsync(caller, chunk, () => Interlocked.Add(ref next, chunk) - chunk, n => Interlocked.Add(ref written, n), token), token);
        }

        await ReportAsync("preload", Task.WhenAll(callers), () => (double)Volatile.Read(ref written) / _options.Keys, () => Volatile.Read(ref written));
        return watch.Elapsed.TotalSeconds;
    }

    private static double Us(long nanoseconds) => Math.Round(nanoseconds / 1000.0, 1);

    private static GridLoadStore StoreOf(IGrid grid, LoadBenchOptions options)
    {
        ArgumentNullException.ThrowIfNull(grid);
        ArgumentNullException.ThrowIfNull(options);
        return new GridLoadStore(grid.GetKeyspace(options.Keyspace, new KeyspaceOptions { Durability = options.Durability, ReadMode = options.ReadMode }));
    }

    private async Task PreloadSomeAsync(LoadCaller caller, int chunk, Func<int> take, Action<int> done, CancellationToken token)
    {
        int first;
        while ((first = take()) < _options.Keys && first >= 0)
        {
            token.ThrowIfCancellationRequested();
            int count = Math.Min(chunk, _options.Keys - first);
            await _store.FillAsync(caller, first, count, token);
            done(count);
        }
    }

    private async Task<double> MeasureAsync(string phase, TimeSpan duration, CancellationToken token)
    {
        _lanes = new LoadLane[Math.Min(_options.Outstanding, LanesPerCpu * Environment.ProcessorCount)];
        for (int i = 0; i < _lanes.Length; i++)
            _lanes[i] = new LoadLane();
        _errors.Clear();
        _stopping = false;
        _phases++;
        Stopwatch watch = Stopwatch.StartNew();
        Task[] callers = new Task[_options.Outstanding];
        for (int i = 0; i < callers.Length; i++)
        {
            LoadCaller caller = new(_options, _values, i + (_phases * CallersMax));
            LoadLane lane = _lanes[i % _lanes.Length];
            int index = i;
            callers[i] = Task.Run(() => CallAsync(caller, index, lane, watch, token), token);
        }

        Task all = Task.WhenAll(callers);
        using Timer stop = new(_ => _stopping = true, null, duration, Timeout.InfiniteTimeSpan);
        await ReportAsync(phase, all, () => Math.Min(1, watch.Elapsed / duration), () => _lanes.Sum(static lane => lane.Operations));
        return watch.Elapsed.TotalSeconds;
    }

    private async Task CallAsync(LoadCaller caller, int index, LoadLane lane, Stopwatch phase, CancellationToken token)
    {
        CallSchedule schedule = new(CallsPerSecond, _options.Outstanding);
        long calls = 0;
        int synchronous = 0;
        do
        {
            token.ThrowIfCancellationRequested();
            if (CallsPerSecond > 0 && schedule.DueAt(index, calls++) - phase.Elapsed is { Ticks: > 0 } delay)
                await Task.Delay(delay, token);
            long start = Stopwatch.GetTimestamp();
            try
            {
                ValueTask<LoadOutcome> call = caller.CallOnceAsync(_store);
                synchronous = call.IsCompleted ? synchronous + 1 : 0;
                LoadOutcome outcome = await call;
                lane.Record(Stopwatch.GetElapsedTime(start).Ticks * 100, outcome);
            }
            catch (Exception e) when (e is GridException or RedisException or TimeoutException)
            {
                _errors.AddOrUpdate(e.GetType().Name, 1, static (_, count) => count + 1);
            }

            if (synchronous == MaxSynchronousCalls)
            {
                synchronous = 0;
                await Task.Yield();
            }
        }
        while (!_stopping);
    }

    private async Task ReportAsync(string phase, Task work, Func<double> share, Func<long> operations)
    {
        long before = 0;
        long then = Stopwatch.GetTimestamp();
        using PeriodicTimer timer = new(ReportEvery);
        while (await Task.WhenAny(work, timer.WaitForNextTickAsync().AsTask()) != work)
        {
            long now = operations();
            _progress?.Invoke(new LoadProgress(
                phase, share(), (now - before) / Stopwatch.GetElapsedTime(then).TotalSeconds, _errors.Values.Sum()));
            (before, then) = (now, Stopwatch.GetTimestamp());
        }

        await work;
    }
}

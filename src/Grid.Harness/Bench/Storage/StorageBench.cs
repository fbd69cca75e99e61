using System.Diagnostics;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Grid.Storage;

namespace Grid.Harness.Bench.Storage;

/// <summary>
/// Measures the storage engine in isolation on one thread: memory per entry, throughput, worst-case latency and garbage collection.
/// </summary>
/// <remarks>
/// The longest operation is reported with the longest gap in an idle loop of the same duration. A pause that appears in both is caused by
/// the machine or the garbage collector.
/// </remarks>
public sealed partial class StorageBench(StorageBenchOptions options)
{
    private const int Batch = 32;
    private readonly PagePool _pool = new();
    private readonly byte[] _value = new byte[Math.Max(2 * options.ValueBytes, 4096)];
    private ShardStore[] _stores = [];
    private Keyspace[] _keyspaces = [];
    private ulong _version;

    /// <summary>Runs all measurements and reports each result when it is ready.</summary>
    public void Run(Action<StorageBenchResult> report)
    {
        ArgumentNullException.ThrowIfNull(report);
        Random.Shared.NextBytes(_value);
        using var end = new CancellationTokenSource();
        var preparing = new Thread(() => Prepare(end.Token)) { IsBackground = true };
        preparing.Start();
        Warm();
        long before = SettledBytes();
        MeasureFill(report);
        MeasureMemory(report, before, "overhead per entry");
        MeasureCollection(report);
        MeasureRates(report);
        MeasureSnapshot(report);
        MeasureWalk(report);
        MeasureChurn(report, before);
        MeasureCollection(report);
        foreach (ShardStore store in _stores)
            store.Dispose();
        _pool.Trim();
        MeasureLoad(report);
        end.Cancel();
        preparing.Join();
    }

    // Allocate slabs in the background, as a silo does, so that writers do not wait for them.
    private void Prepare(CancellationToken end)
    {
        while (!end.WaitHandle.WaitOne(10))
            _pool.Prepare();
    }

    private long Expiry(long i) => options.Ttl ? 4_000_000_000_000 + i : 0;

    private void Warm()
    {
        using var store = new ShardStore(_pool);
        Keyspace keyspace = store.GetOrCreate(0, "warm");
        Span<byte> key = stackalloc byte[options.KeyBytes];
        for (int round = 0; round < 5; round++)
        {
            for (int i = 0; i < 200_000; i++)
            {
                // Values can be large, so use no more entries than the measurement does.
                MakeKey(key, i % options.Entries);
                ulong hash = KeyHash.Compute(key);
                keyspace.Set(key, hash, _value.AsSpan(0, options.ValueBytes), Expiry(i), ++_version);
                keyspace.TryGet(key, hash, 1, out _);
            }

            Thread.Sleep(150);
        }
    }

    private void MakeStores(PagePool pool)
    {
        _stores = new ShardStore[options.Shards];
        _keyspaces = new Keyspace[options.Shards];
        for (int i = 0; i < options.Shards; i++)
        {
            _stores[i] = new ShardStore(pool);
            _keyspaces[i] = _stores[i].GetOrCreate(0, "bench");
        }
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private Keyspace For(ulong hash) => _keyspaces.Length == 1 ? _keyspaces[0] : _keyspaces[(int)(hash % (uint)_keyspaces.Length)];

    private void MeasureFill(Action<StorageBenchResult> report)
    {
        MakeStores(_pool);
        Span<byte> key = stackalloc byte[options.KeyBytes];
        var pauses = new PauseMeter();
        var clock = Span.Start();
        for (int i = 0; i < options.Entries; i++)
        {
            MakeKey(key, i);
            ulong hash = KeyHash.Compute(key);
            For(hash).Set(key, hash, _value.AsSpan(0, options.ValueBytes), Expiry(i), ++_version);
            pauses.Tick();
        }

        Rate(report, "set, new keys (growth included)", options.Entries, [clock.Stop()]);
        pauses.Report(report, "growth");
    }

    private void MeasureMemory(Action<StorageBenchResult> report, long before, string name)
    {
        long entries = _stores.Sum(s => s.Entries);
        long payload = _keyspaces.Sum(k => k.Statistics.KeyBytes + k.Statistics.ValueBytes);
        Single(report, $"{name}, process", "B", (SettledBytes() - before - payload) / (double)entries);
        Single(report, $"{name}, accounted", "B", (_stores.Sum(s => s.MemoryBytes) - payload) / (double)entries);
        Single(report, $"{name}, index", "B", _keyspaces.Sum(k => k.Statistics.IndexBytes) / (double)entries);
    }

    private static void MeasureCollection(Action<StorageBenchResult> report)
    {
        var times = new List<double>();
        for (int i = 0; i < 7; i++)
        {
            long start = Stopwatch.GetTimestamp();
            GC.Collect(2, GCCollectionMode.Forced, blocking: true, compacting: false);
            times.Add(Stopwatch.GetElapsedTime(start).TotalMilliseconds);
        }

        times.Sort();
        report(new StorageBenchResult("full garbage collection", "ms", times[times.Count / 2], times[0]));
    }

    private void MeasureChurn(Action<StorageBenchResult> report, long before)
    {
        // Sizes range from 1 to twice the value size, so nearly every overwrite moves the entry to another size class.
        Span<byte> key = stackalloc byte[options.KeyBytes];
        var pauses = new PauseMeter();
        ulong random = 987654321;
        var clock = Span.Start();
        long operations = 2L * options.Entries;
        for (long i = 0; i < operations; i++)
        {
            MakeKey(key, NextIndex(ref random));
            ulong hash = KeyHash.Compute(key);
            For(hash).Set(key, hash, _value.AsSpan(0, 1 + (int)((random >> 40) % (uint)(2 * options.ValueBytes))), Expiry(i), ++_version);
            pauses.Tick();
        }

        Rate(report, "set, sizes changing at random", operations, [clock.Stop()]);
        pauses.Report(report, "set, sizes changing");
        MeasureMemory(report, before, "overhead per entry after that");
        Single(report, "records moved by compaction", "", _keyspaces.Sum(k => k.Statistics.Moved));

        // The worst case for fragmentation: all values change to a new size, one by one.
        foreach ((string name, int size) in new[] { ("half", options.ValueBytes / 2), ("one and a half times", options.ValueBytes * 3 / 2) })
        {
            double worst = 0;
            long changed = 0;
            clock = Span.Start();
            for (int i = 0; i < options.Entries; i++)
            {
                MakeKey(key, i);
                ulong hash = KeyHash.Compute(key);
                For(hash).Set(key, hash, _value.AsSpan(0, size), Expiry(i), ++_version);
                if (++changed % Math.Max(1, options.Entries / 50) == 0)
                    worst = Math.Max(worst, Fill());
            }

            Rate(report, $"set, all values going to {name} the size", options.Entries, [clock.Stop()]);
            Single(report, $"pages over used slots at worst, going to {name}", "", worst);
            MeasureMemory(report, before, $"overhead per entry at {name}");
        }
    }

    private double Fill() => _keyspaces.Sum(k => k.Statistics.PageBytes) / (double)_keyspaces.Sum(k => k.Statistics.UsedSlotBytes);

    private void Repeat(Action<StorageBenchResult> report, string name, Action action)
    {
        var times = new List<Span>();
        for (int i = 0; i < options.Rounds; i++)
            times.Add(Span.Of(action));
        Rate(report, name, options.Operations, times);
    }

    private static void Rate(Action<StorageBenchResult> report, string name, long operations, List<Span> spans)
    {
        Report(spans.ConvertAll(s => operations / s.Wall.TotalSeconds / 1e6), name, "M/s");
        // On a shared machine, throughput per CPU second is more stable than throughput per elapsed second.
        Report(spans.ConvertAll(s => operations / s.CpuTime.TotalSeconds / 1e6), "  per second of processor time", "M/s");

        void Report(List<double> rates, string what, string unit)
        {
            rates.Sort();
            report(new StorageBenchResult(what, unit, rates[rates.Count / 2], rates[^1]));
        }
    }

    private static void Single(Action<StorageBenchResult> report, string name, string unit, double value) =>
        report(new StorageBenchResult(name, unit, value, value));

    /// <summary>Returns the working set after a full garbage collection.</summary>
    private static long SettledBytes()
    {
        GC.Collect(2, GCCollectionMode.Aggressive, blocking: true, compacting: true);
        using Process process = Process.GetCurrentProcess();
        return process.WorkingSet64;
    }

    // Multiplying by an odd constant is a bijection that gives adjacent indexes unrelated keys.
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static void MakeKey(Span<byte> key, long index)
    {
        ulong spread = (ulong)index * 0x9E3779B97F4A7C15;
        key.Clear();
        MemoryMarshal.Write(key, spread);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private long NextIndex(ref ulong random)
    {
        random ^= random << 13;
        random ^= random >> 7;
        random ^= random << 17;
        return (long)Math.BigMul(random, (ulong)options.Entries, out _);
    }

    /// <summary>A duration in elapsed time and in process CPU time.</summary>
    private readonly record struct Span(TimeSpan Wall, TimeSpan CpuTime)
    {
        public static Span Start() => new(Stopwatch.GetElapsedTime(0), Environment.CpuUsage.TotalTime);

        public static Span Of(Action action)
        {
            Span start = Start();
            action();
            return start.Stop();
        }

        public static Span operator +(Span a, Span b) => new(a.Wall + b.Wall, a.CpuTime + b.CpuTime);

        public Span Stop() => new(Stopwatch.GetElapsedTime(0) - Wall, Environment.CpuUsage.TotalTime - CpuTime);
    }
}

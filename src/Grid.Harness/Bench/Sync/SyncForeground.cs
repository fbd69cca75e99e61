using System.Diagnostics;

namespace Grid.Harness.Bench.Sync;

/// <summary>The latency of the concurrent writes, in milliseconds.</summary>
/// <param name="Writes">The number of acknowledged writes.</param>
/// <param name="PerSecond">The writes per second.</param>
/// <param name="P50Ms">The median latency.</param>
/// <param name="P99Ms">The p99 latency.</param>
/// <param name="MaxMs">The maximum latency.</param>
/// <param name="Failed">The number of failed writes.</param>
internal sealed record ForegroundLatency(long Writes, double PerSecond, double P50Ms, double P99Ms, double MaxMs, long Failed);

/// <summary>
/// Overwrites random records at a fixed rate without waiting for earlier writes, so a stall affects every write that is due during it.
/// </summary>
/// <remarks>A dedicated thread paces the writes. Latency runs from the call to its acknowledgement.</remarks>
internal sealed class SyncForeground : IDisposable
{
    private const int OutstandingMax = 20_000;

    /// <summary>
    /// The values are generated in advance, because that would take a tenth of a core from the servers. With fewer of them, a link's
    /// compression would often find a whole value in its history.
    /// </summary>
    private const int DistinctValues = 16_384;

    private readonly DataSet _set;
    private readonly long _records;
    private readonly int _perSecond;
    private readonly Func<ReadOnlyMemory<byte>, ReadOnlyMemory<byte>, ValueTask> _write;
    private readonly byte[] _key = new byte[DataSet.KeyBytes];
    private readonly byte[][] _values;
    private readonly Lock _lock = new();
    private readonly Thread _thread;
    private LatencyHistogram _latencies = new();
    private DataSetRandom _random = new(0x46, 0);
    private volatile bool _stopping;
    private long _since = Stopwatch.GetTimestamp();
    private long _failed;
    private int _outstanding;

    /// <summary>Starts writing.</summary>
    /// <param name="set">The data set.</param>
    /// <param name="records">The number of loaded records.</param>
    /// <param name="perSecond">The writes per second.</param>
    /// <param name="write">Starts a write. The key and value are valid only until the delegate returns.</param>
    public SyncForeground(DataSet set, long records, int perSecond, Func<ReadOnlyMemory<byte>, ReadOnlyMemory<byte>, ValueTask> write)
    {
        _set = set;
        _records = records;
        _perSecond = perSecond;
        _write = write;
        byte[] value = new byte[DataSet.ValueBytesMax];
        _values = [.. Enumerable.Range(0, DistinctValues).Select(_ => value[..set.WriteValue(NextRecord(), value)])];
        _thread = new Thread(Run) { IsBackground = true, Name = "bench foreground" };
        _thread.Start();
    }

    /// <summary>Returns the statistics since the last call and resets them.</summary>
    public ForegroundLatency Take()
    {
        lock (_lock)
        {
            double seconds = Stopwatch.GetElapsedTime(_since).TotalSeconds;
            ForegroundLatency taken = new(
                _latencies.Count, _latencies.Count / seconds, Ms(_latencies.Percentile(50)), Ms(_latencies.Percentile(99)), Ms(_latencies.Max), Interlocked.Exchange(ref _failed, 0));
            _latencies = new LatencyHistogram();
            _since = Stopwatch.GetTimestamp();
            return taken;
        }
    }

    /// <summary>Stops writing. Can be called more than once.</summary>
    public void Dispose()
    {
        _stopping = true;
        _thread.Join();
    }

    private static double Ms(long nanoseconds) => nanoseconds / 1e6;

    private void Run()
    {
        long began = Stopwatch.GetTimestamp();
        long done = 0;
        while (!_stopping)
        {
            long due = (long)(Stopwatch.GetElapsedTime(began).TotalSeconds * _perSecond);
            for (; done < due && Volatile.Read(ref _outstanding) < OutstandingMax; done++)
                WriteOne();
            Thread.Sleep(1);
        }
    }

    private long NextRecord() => (long)(_random.Next() % (ulong)_records);

    private void WriteOne()
    {
        _set.WriteKey(NextRecord(), _key);
        byte[] value = _values[_random.Next() % DistinctValues];
        Interlocked.Increment(ref _outstanding);
        long began = Stopwatch.GetTimestamp();
        _ = MeasureAsync(_write(_key, value), began);
    }

    private async Task MeasureAsync(ValueTask write, long began)
    {
        try
        {
            await write;
            long took = (long)(Stopwatch.GetElapsedTime(began).TotalMicroseconds * 1000);
            lock (_lock)
                _latencies.Record(took);
        }
        catch (Exception failure) when (failure is Client.GridException or IOException)
        {
            Interlocked.Increment(ref _failed);
        }
        finally
        {
            Interlocked.Decrement(ref _outstanding);
        }
    }
}

namespace Grid.Resp.Sessions;

/// <summary>The commands and bytes of a port, in total or per second.</summary>
internal readonly record struct PortTraffic(long Commands, long InputBytes, long OutputBytes);

/// <summary>Derives the rates and the peak memory of INFO from its earlier calls, without a timer. Thread-safe.</summary>
internal sealed class PortSamples(TimeProvider time)
{
    private static readonly TimeSpan MinInterval = TimeSpan.FromSeconds(1);

    private readonly Lock _lock = new();
    private long _sampledAt = time.GetTimestamp();
    private PortTraffic _totals;
    private PortTraffic _rates;
    private long _peakBytes;

    /// <summary>Returns the average rates since the previous sample. Samples are at least a second apart.</summary>
    public PortTraffic RatesOf(PortTraffic totals)
    {
        lock (_lock)
        {
            TimeSpan elapsed = time.GetElapsedTime(_sampledAt);
            if (elapsed < MinInterval)
                return _rates;
            _rates = new PortTraffic(
                Rate(totals.Commands, _totals.Commands),
                Rate(totals.InputBytes, _totals.InputBytes),
                Rate(totals.OutputBytes, _totals.OutputBytes));
            _totals = totals;
            _sampledAt = time.GetTimestamp();
            return _rates;

            // A total that has fallen was reset.
            long Rate(long total, long earlier) => (long)((total >= earlier ? total - earlier : total) / elapsed.TotalSeconds);
        }
    }

    /// <summary>Returns the highest memory use that was passed to this method.</summary>
    public long PeakOf(long usedBytes)
    {
        lock (_lock)
            return _peakBytes = Math.Max(_peakBytes, usedBytes);
    }
}

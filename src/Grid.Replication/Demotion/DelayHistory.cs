namespace Grid.Replication.Demotion;

/// <summary>The delays of a peer or a disk in the latest windows, each compared with those of the other peers or disks.</summary>
/// <remarks>Not thread-safe.</remarks>
internal sealed class DelayHistory
{
    /// <summary>The multiple of the others' median delay from which a delay is an outlier.</summary>
    public const int OutlierFactor = 3;

    private const int Windows = 5;
    private const int OutliersToDemote = 4;
    private const int OutliersToStayDemoted = 2;

    private readonly long[] _delaysMs = new long[Windows];
    private readonly bool[] _isOutlier = new bool[Windows];
    private int _next;

    /// <summary>The median delay of the windows, which a single pause does not raise.</summary>
    public long UsualMs => _delaysMs.Order().ElementAt(Windows / 2);

    /// <summary>Adds a window.</summary>
    /// <param name="delayMs">The delay, or 0 if none was measured.</param>
    /// <param name="othersMs">The delays of the others. Without any, the delay is not an outlier.</param>
    /// <param name="thresholdMs">The shortest delay that can be an outlier.</param>
    public void Add(long delayMs, IEnumerable<long> othersMs, int thresholdMs)
    {
        _delaysMs[_next] = delayMs;
        _isOutlier[_next] = delayMs >= thresholdMs && ExceedsOthers(delayMs, [.. othersMs.Order()]);
        _next = (_next + 1) % Windows;
    }

    /// <summary>Returns whether the delay is lasting. Less evidence keeps a silo demoted, so that noise does not reinstate it.</summary>
    public bool IsSlow(bool isDemoted) => _isOutlier.AsSpan().Count(true) >= (isDemoted ? OutliersToStayDemoted : OutliersToDemote);

    private static bool ExceedsOthers(long delayMs, long[] sortedMs) =>
        sortedMs.Length > 0 && delayMs >= OutlierFactor * sortedMs[sortedMs.Length / 2];
}

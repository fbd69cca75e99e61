namespace Grid.Replication.Demotion;

/// <summary>Judges a peer or a disk by the share of the time that its callers have lost, whatever the pattern of its delays.</summary>
/// <remarks>Not thread-safe. Keeps at most one loss for each window of <see cref="HorizonMs"/>.</remarks>
internal sealed class DelayHistory
{
    /// <summary>The multiple of the others' median from which a delay or a loss is an outlier.</summary>
    public const int OutlierFactor = 3;

    /// <summary>How long a loss is remembered.</summary>
    public const int HorizonMs = 120_000;

    /// <summary>A lower share keeps a silo demoted than demotes it, so that noise does not reinstate it.</summary>
    public const double ShareToStayDemoted = 0.05;

    private const double ShareToDemote = 0.1;
    private const int MinLosses = 4;
    private const int MinLostMs = 1000;
    private const int UsualWindows = 5;

    /// <summary>A verdict lasts for this many measured windows, so that it reaches a silo that runs only briefly between pauses.</summary>
    private const int VerdictWindows = 4;

    /// <summary>The others' losses count for at least this long, because random pauses of all silos come in clusters.</summary>
    private const int ComparisonMs = 30_000;

    private readonly long[] _delaysMs = new long[UsualWindows];
    private readonly List<(long AtMs, long LostMs)> _losses = [];
    private int _next;
    private int _slowWindowsLeft;

    /// <summary>Whether the delays are lasting.</summary>
    public bool IsSlow => _slowWindowsLeft > 0 && _losses.Count > 0;

    /// <summary>The delay of the latest window that had a loss.</summary>
    public long OutlierMs { get; private set; }

    /// <summary>The median delay of the latest windows, which a single pause does not raise.</summary>
    public long UsualMs
    {
        get
        {
            Span<long> sortedMs = stackalloc long[UsualWindows];
            _delaysMs.CopyTo(sortedMs);
            sortedMs.Sort();
            return sortedMs[UsualWindows / 2];
        }
    }

    /// <summary>Adds a window. Its lost time counts only if its delay is an outlier.</summary>
    /// <param name="window">The measurements, or null if there are none.</param>
    /// <param name="othersMs">The delays of the others. Without any, the delay is not an outlier.</param>
    /// <param name="nowMs">The end of the window.</param>
    /// <returns>True if the window has a loss. The caller then calls <see cref="Judge"/>.</returns>
    public bool Add(DelayWindow? window, IEnumerable<long> othersMs, long nowMs)
    {
        _delaysMs[_next] = window?.DelayMs ?? 0;
        _next = (_next + 1) % UsualWindows;
        while (_losses.Count > 0 && nowMs - _losses[0].AtMs > HorizonMs)
            _losses.RemoveAt(0);
        if (window is not { } measured)
            return false;
        _slowWindowsLeft = Math.Max(0, _slowWindowsLeft - 1);
        if (measured.LostMs == 0 || !ExceedsOthers(measured.DelayMs, [.. othersMs.Order()]))
            return false;
        _losses.Add((nowMs, measured.LostMs));
        OutlierMs = measured.DelayMs;
        return true;
    }

    /// <summary>Checks whether the latest loss ends a series that has taken too large a share of its time.</summary>
    /// <remarks>
    /// The largest loss of a series does not count, because a single pause predicts nothing. A series extends back only as far as its
    /// later losses justify, so a brief delay does not revive a problem that has ended.
    /// </remarks>
    public void Judge(IReadOnlyList<DelayHistory> others, bool isDemoted)
    {
        double minShare = isDemoted ? ShareToStayDemoted : ShareToDemote;
        long nowMs = _losses[^1].AtMs;
        long totalMs = 0;
        long largestMs = 0;
        for (int count = 1; count <= _losses.Count; count++)
        {
            (long atMs, long lostMs) = _losses[^count];
            long spanMs = nowMs - atMs;
            if (totalMs < ShareToStayDemoted * spanMs)
                return;
            totalMs += lostMs;
            largestMs = Math.Max(largestMs, lostMs);
            long repeatedMs = totalMs - largestMs;
            bool isLasting = count >= MinLosses && repeatedMs >= MinLostMs && repeatedMs >= minShare * spanMs;
            if (isLasting && repeatedMs >= OutlierFactor * MedianShare(others, spanMs, nowMs) * spanMs)
            {
                _slowWindowsLeft = VerdictWindows;
                return;
            }
        }
    }

    private static bool ExceedsOthers(long delayMs, long[] sortedMs) =>
        sortedMs.Length > 0 && delayMs >= OutlierFactor * sortedMs[sortedMs.Length / 2];

    private static double MedianShare(IReadOnlyList<DelayHistory> others, long spanMs, long nowMs) => others
        .Select(other => Math.Max(other.LostShare(spanMs, nowMs), other.LostShare(ComparisonMs, nowMs)))
        .Order()
        .ElementAtOrDefault(others.Count / 2);

    private double LostShare(long spanMs, long nowMs) =>
        _losses.Where(loss => nowMs - loss.AtMs < spanMs).Sum(static loss => loss.LostMs) / (double)spanMs;
}

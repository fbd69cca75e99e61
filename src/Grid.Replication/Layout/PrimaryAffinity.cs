namespace Grid.Replication.Layout;

/// <summary>Decides whether one silo should have the primaries, because its Redis port receives most of the cluster's operations.</summary>
/// <remarks>
/// That saves each operation a round trip between silos, but one silo then executes all of them. Each change hands over most shards, so it
/// needs several windows of evidence, unless the port has had such a share since the silos started. A cluster without traffic stays as it
/// is. Not thread-safe.
/// </remarks>
internal sealed class PrimaryAffinity
{
    /// <summary>The shortest time between two measurements.</summary>
    public const long MinWindowMs = 1500;

    /// <summary>The number of consecutive windows that a change needs.</summary>
    public const int WindowsPerChange = 3;

    /// <summary>The shortest time between two selections of a silo. A release is never delayed.</summary>
    public const long MinSelectionIntervalMs = 300_000;

    /// <summary>The number of operations below which a window is no evidence.</summary>
    public const int MinOperations = 500;

    /// <summary>The operations per second from which a port is selected.</summary>
    public const int MinRate = 500;

    /// <summary>The share of all operations from which a port is selected, and the share below which it is released.</summary>
    public const double SelectedShare = 0.8, ReleasedShare = 0.6;

    /// <summary>The load of its CPUs, or of its busiest lane, above which a silo needs the other silos to execute operations.</summary>
    public const double MaxCpuShare = 0.7;

    private TrafficSample[] _last = [];
    private long _measuredAtMs = long.MinValue / 2;
    private long _selectedAtMs = long.MinValue / 2;
    private string? _candidate;
    private int _windowsForCandidate;
    private int _windowsAgainstSelected;

    /// <summary>The silo that should have the primaries, or null if they should be balanced.</summary>
    public string? Selected { get; private set; }

    /// <summary>Releases the selected silo and discards all evidence.</summary>
    public void Reset()
    {
        _last = [];
        Change(null);
    }

    /// <summary>Returns whether to poll all silos and call <see cref="Measure"/>. An idle cluster is not polled.</summary>
    /// <param name="known">The latest sample of each silo, however old.</param>
    /// <param name="nowMs">The current time.</param>
    public bool IsDue(TrafficSample[] known, long nowMs)
    {
        if (nowMs - _measuredAtMs < MinWindowMs)
            return false;
        if (_candidate is not null)
            return true;
        if (!HasSameSilos(known))
            return Selected is not null || known.Any(static silo => silo.Received > 0);
        TrafficSample[] window = SinceLast(known);
        return window.Sum(static silo => silo.Executed) >= MinOperations
            && (Selected is not null || window.Any(static silo => silo.Received != 0));
    }

    /// <summary>Ends a window and begins the next.</summary>
    /// <param name="current">A sample of each silo, always in the same order. It is an old one if the silo hasn't responded.</param>
    /// <param name="nowMs">The current time.</param>
    public void Measure(TrafficSample[] current, long nowMs)
    {
        string? verdict = HasSameSilos(current) ? Judge(SinceLast(current), nowMs) : Selected;
        _last = current;
        _measuredAtMs = nowMs;
        if (verdict == Selected)
        {
            Change(Selected);
            return;
        }

        _windowsForCandidate = verdict == _candidate ? _windowsForCandidate + 1 : 1;
        _candidate = verdict;
        _windowsAgainstSelected++;
        if (verdict is not null && (_windowsForCandidate == WindowsPerChange || ShareOf(verdict, current) >= SelectedShare))
        {
            _selectedAtMs = nowMs;
            Change(verdict);
        }
        else if (Selected is not null && _windowsAgainstSelected == WindowsPerChange)
        {
            Change(null);
        }
    }

    /// <summary>Returns the share of a silo's port in the operations that the samples count.</summary>
    private static double ShareOf(string silo, TrafficSample[] samples) => (double)samples.First(sample => sample.Silo == silo).Received
        / Math.Max(samples.Sum(static sample => sample.Executed), samples.Sum(static sample => sample.Received));

    /// <summary>Returns the silo that a window favors, null if it favors a balance, or <see cref="Selected"/> if it is no evidence.</summary>
    private string? Judge(TrafficSample[] window, long nowMs)
    {
        long executed = window.Sum(static silo => silo.Executed);
        if (executed < MinOperations || window.Any(static silo => silo.AtMs <= 0))
            return Selected;
        TrafficSample busiest = window.MaxBy(static silo => silo.Received);
        if (busiest.CpuMs > MaxCpuShare * busiest.AtMs)
            return null;
        double share = ShareOf(busiest.Silo, window);
        if (busiest.Silo == Selected)
            return share >= ReleasedShare ? Selected : null;
        bool isBusy = busiest.Received * 1000 >= MinRate * busiest.AtMs;
        return isBusy && share >= SelectedShare && nowMs - _selectedAtMs >= MinSelectionIntervalMs ? busiest.Silo : null;
    }

    private void Change(string? selected)
    {
        Selected = selected;
        _candidate = null;
        _windowsForCandidate = 0;
        _windowsAgainstSelected = 0;
    }

    private bool HasSameSilos(TrafficSample[] samples) =>
        samples.Select(static sample => sample.Silo).SequenceEqual(_last.Select(static sample => sample.Silo));

    /// <summary>Returns the increase of each silo's time and counters since the last measurement.</summary>
    private TrafficSample[] SinceLast(TrafficSample[] samples) => [.. samples.Zip(_last, static (now, last) =>
        new TrafficSample(now.Silo, now.AtMs - last.AtMs, now.Received - last.Received, now.Executed - last.Executed, now.CpuMs - last.CpuMs))];
}

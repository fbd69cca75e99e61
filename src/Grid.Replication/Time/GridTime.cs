using Grid.Formats.Journal;

namespace Grid.Replication.Time;

/// <summary>
/// The expiry clock: the wall clock without its jumps. A time to live is stored as an absolute time, so setting the wall clock forward by
/// an hour would expire all shorter-lived entries at once, and setting it back would extend them by an hour.
/// </summary>
/// <remarks>
/// The clock starts at the wall clock's time, advances steadily and slews toward the wall clock, so that silos eventually agree. While it
/// slews, durations differ by at most 10%. The caller supplies all clock readings. Thread-safe, and reads take no lock.
/// </remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class GridTime
{
    /// <summary>The maximum slew rate, as one part in this many.</summary>
    public const int FollowsByOneIn = 10;

    /// <summary>The difference in milliseconds below which two silos' clocks agree. It allows for network latency.</summary>
    public const long AgreesWithinMs = 1000;

    /// <summary>
    /// A smaller difference from the wall clock is not applied to absolute times. It arises from rounding and from delays between the two
    /// clock readings, and would make a stored expiry time read back differently.
    /// </summary>
    private const long MinWallAheadMs = 100;

    private readonly Lock _lock = new();
    private long _aheadMs;
    private long _wallAheadMs;
    private long _followedAtMs;

    /// <summary>Creates a clock that starts at the wall clock's time.</summary>
    /// <param name="monotonicMs">The current time on a monotonic clock that includes suspension.</param>
    /// <param name="wallUnixMs">The current wall clock time, in Unix milliseconds.</param>
    public GridTime(long monotonicMs, long wallUnixMs)
    {
        _aheadMs = wallUnixMs - monotonicMs;
        _followedAtMs = monotonicMs;
    }

    /// <summary>Returns the current time.</summary>
    /// <param name="monotonicMs">The current time on the monotonic clock.</param>
    public Instant At(long monotonicMs) => new(monotonicMs, monotonicMs + Volatile.Read(ref _aheadMs)) { WallAheadMs = Volatile.Read(ref _wallAheadMs) };

    /// <summary>Returns the current time with an <see cref="Instant.GapAtMs"/>.</summary>
    internal Instant At(long monotonicMs, long gapAtMs) => At(monotonicMs) with { GapAtMs = gapAtMs };

    /// <summary>
    /// Adopts the time of the existing silos. After a recent wall clock change they are still slewing, and their entries would otherwise
    /// expire too early or too late here.
    /// </summary>
    /// <param name="aheadMs">How far each silo's time is ahead of this one.</param>
    /// <returns>The adjustment, which is the median so that one wrong silo has no effect, or 0 if the clocks agree.</returns>
    public long Join(IReadOnlyCollection<long> aheadMs)
    {
        ArgumentNullException.ThrowIfNull(aheadMs);
        long middle = aheadMs.Count == 0 ? 0 : aheadMs.Order().ElementAt((aheadMs.Count - 1) / 2);
        if (Math.Abs(middle) < AgreesWithinMs)
            return 0;
        lock (_lock)
        {
            Volatile.Write(ref _aheadMs, _aheadMs + middle);
            Volatile.Write(ref _wallAheadMs, _wallAheadMs - middle);
        }

        return middle;
    }

    /// <summary>
    /// Continues from the time of a previous process. If the machine has not rebooted, the monotonic clock gives the elapsed time
    /// regardless of wall clock changes. Otherwise the wall clock gives it, and time never moves backward.
    /// </summary>
    /// <param name="last">The previous process's last clock readings.</param>
    /// <param name="now">The current clock readings.</param>
    /// <returns>The adjustment, or 0 if the clocks agree.</returns>
    public long GoOn(ClockMoment last, ClockMoment now)
    {
        bool sameRun = last.MachineRun == now.MachineRun && now.MachineRun != Guid.Empty && now.MonotonicMs >= last.MonotonicMs;
        long passedMs = sameRun ? now.MonotonicMs - last.MonotonicMs : Math.Max(0, now.UnixMs + now.WallAheadMs - last.UnixMs - last.WallAheadMs);
        return Join([last.UnixMs + passedMs - now.UnixMs]);
    }

    /// <summary>Slews toward the wall clock for the time since the last call. Call this about once a second.</summary>
    /// <param name="monotonicMs">The current time on the monotonic clock.</param>
    /// <param name="wallUnixMs">The current wall clock time.</param>
    /// <returns>How far the wall clock is still ahead, in milliseconds. Negative if it is behind.</returns>
    public long Follow(long monotonicMs, long wallUnixMs)
    {
        lock (_lock)
        {
            long most = Math.Max(0, monotonicMs - _followedAtMs) / FollowsByOneIn;
            long wanted = wallUnixMs - monotonicMs;
            long step = Math.Clamp(wanted - _aheadMs, -most, most);
            _followedAtMs = Math.Max(_followedAtMs, monotonicMs);
            Volatile.Write(ref _aheadMs, _aheadMs + step);
            long remaining = wanted - _aheadMs;
            Volatile.Write(ref _wallAheadMs, Math.Abs(remaining) < MinWallAheadMs ? 0 : remaining);
            return remaining;
        }
    }
}

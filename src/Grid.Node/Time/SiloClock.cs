using System.Diagnostics;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Grid.Formats.Journal;
using Grid.Replication.Time;

namespace Grid.Node.Time;

/// <summary>A <see cref="TimeProvider"/> in the form that the state machines use: a monotonic clock and the expiry clock.</summary>
/// <remarks>Thread-safe. Silos that share a provider share their clock.</remarks>
internal sealed partial class SiloClock
{
    /// <summary>CLOCK_BOOTTIME on Linux and CLOCK_MONOTONIC_RAW on macOS, where <see cref="Stopwatch"/> stops while the machine sleeps.</summary>
    private const int LinuxClock = 7, MacClock = 4;

    /// <summary>CLOCK_REALTIME_COARSE, which is up to 10 ms behind, and several times as fast to read.</summary>
    private const int LinuxRoughWallClock = 5;

    /// <summary>The random ID that Linux assigns to each boot: https://man7.org/linux/man-pages/man4/random.4.html.</summary>
    private const string MachineRunFile = "/proc/sys/kernel/random/boot_id";

    private static readonly SiloClock OfSystem = new(TimeProvider.System);
    private static readonly ConditionalWeakTable<TimeProvider, SiloClock> OfOthers = [];

    private readonly TimeProvider _provider;
    private readonly bool _isSystem;
    private readonly GridTime _time;
    private readonly Guid _machineRun;

    /// <summary>Null unless the clock is the system's.</summary>
    private readonly ClockGaps? _gaps;

    private SiloClock(TimeProvider provider)
    {
        _provider = provider;
        _isSystem = provider == TimeProvider.System;
        _time = new GridTime(MonotonicMs(), WallUnixMs());
        _machineRun = _isSystem ? ReadMachineRun() : Guid.Empty;
        _gaps = _isSystem ? new ClockGaps(MonotonicMs, WallUnixMs) : null;
    }

    /// <summary>The current monotonic time, which includes suspension where supported, its latest gap, and the expiry clock.</summary>
    public Instant Now
    {
        get
        {
            long nowMs = MonotonicMs();
            return _time.At(nowMs, _gaps?.Check(RoughWallUnixMs(), nowMs) ?? 0);
        }
    }

    /// <summary>The current monotonic time.</summary>
    public long NowMs => MonotonicMs();

    /// <summary>The current monotonic time and the raw wall clock, including its jumps.</summary>
    public Instant Wall => new(MonotonicMs(), WallUnixMs());

    /// <summary>The current clock state, to be saved for the silo's next process.</summary>
    public ClockMoment Moment
    {
        get
        {
            Instant now = Now;
            return new ClockMoment(now.UnixMs, now.WallAheadMs, now.MonotonicMs, _machineRun);
        }
    }

    /// <summary>Returns the clock of a provider.</summary>
    public static SiloClock Of(TimeProvider provider) =>
        provider == TimeProvider.System ? OfSystem : OfOthers.GetValue(provider, static provider => new SiloClock(provider));

    /// <summary>Resumes the expiry clock from the state saved by a previous process.</summary>
    /// <returns>The adjustment in milliseconds.</returns>
    public long GoOn(ClockMoment last) => _time.GoOn(last, Moment);

    /// <summary>Adopts the expiry clock of other silos.</summary>
    /// <param name="aheadMs">How far each of their clocks is ahead.</param>
    /// <returns>The adjustment in milliseconds.</returns>
    public long Join(IReadOnlyCollection<long> aheadMs) => _time.Join(aheadMs);

    /// <summary>Slews the expiry clock toward the wall clock.</summary>
    /// <returns>How far the wall clock is still ahead, in milliseconds.</returns>
    public long FollowWall() => _time.Follow(MonotonicMs(), WallUnixMs());

    /// <inheritdoc cref="ClockGaps.NotePeer"/>
    public void NotePeer(string silo, long askedAtMs, long peerMs) => _gaps?.NotePeer(silo, askedAtMs, peerMs);

    private static Guid ReadMachineRun()
    {
        try
        {
            return OperatingSystem.IsLinux() && Guid.TryParse(File.ReadAllText(MachineRunFile), out Guid run) ? run : Guid.Empty;
        }
        catch (Exception unknown) when (unknown is IOException or UnauthorizedAccessException)
        {
            return Guid.Empty;
        }
    }

    private long WallUnixMs() => _provider.GetUtcNow().ToUnixTimeMilliseconds();

    private long RoughWallUnixMs() =>
        OperatingSystem.IsLinux() && ClockGetTime(LinuxRoughWallClock, out TimeSpec time) == 0 ? time.Milliseconds : WallUnixMs();

    private long MonotonicMs()
    {
        bool hasClock = _isSystem && (OperatingSystem.IsLinux() || OperatingSystem.IsMacOS());
        if (hasClock && ClockGetTime(OperatingSystem.IsLinux() ? LinuxClock : MacClock, out TimeSpec time) == 0)
            return time.Milliseconds;
        return (long)_provider.GetElapsedTime(0).TotalMilliseconds;
    }

    /// <summary>Every step reads the clock. The call never blocks, and takes less time than a transition out of managed code.</summary>
    [LibraryImport("libc", EntryPoint = "clock_gettime")]
    [SuppressGCTransition]
    private static partial int ClockGetTime(int clock, out TimeSpec time);

    [StructLayout(LayoutKind.Sequential)]
    private struct TimeSpec
    {
        public nint Seconds;
        public nint Nanoseconds;

        public readonly long Milliseconds => (Seconds * 1000L) + (Nanoseconds / 1_000_000);
    }
}

/// <summary>Reads the <see cref="SiloClock"/> of a provider.</summary>
internal static class SiloClockExtensions
{
    extension(TimeProvider time)
    {
        /// <inheritdoc cref="SiloClock.Now"/>
        public Instant Now => SiloClock.Of(time).Now;

        /// <summary>The current monotonic time in milliseconds.</summary>
        public long NowMs => SiloClock.Of(time).NowMs;
    }
}

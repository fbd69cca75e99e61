using Grid.Node.Time;
using Grid.Replication.Time;
using Grid.Transport;
using Microsoft.Extensions.Logging;

namespace Grid.Node.Copies;

/// <summary>
/// Ticks this silo's primaries and replicas from a single timer: every 50 ms, or every 250 ms when they are idle. An idle silo therefore
/// wakes four times a second in total, and heartbeats and lease requests to the same silo are batched.
/// </summary>
/// <remarks>
/// Thread-safe. At most one tick per copy is queued. Large numbers of copies are ticked in staggered groups, so that client requests do not
/// wait behind all of them. A turn costs more than a typical tick, so the timer's thread runs ticks itself for as long as they are short.
/// </remarks>
internal sealed partial class CopyClock : IDisposable
{
    /// <summary>The tick interval of an active copy.</summary>
    public static readonly TimeSpan Period = TimeSpan.FromMilliseconds(Ticks.EveryMs);

    /// <summary>Up to this many copies are ticked together.</summary>
    /// <remarks>Twice the default number of shards, because a silo that takes over a primary keeps its idle replica for a while.</remarks>
    public const int TogetherMax = 128;

    /// <summary>The number of groups when there are more than <see cref="TogetherMax"/> copies.</summary>
    public const int Parts = 5;

    /// <summary>The number of beats between ticks of an idle copy.</summary>
    private const int RestBeats = Parts * Ticks.RestMs / Ticks.EveryMs;

    private const long Never = long.MaxValue;
    private static readonly TimeSpan Beat = Period / Parts;

    /// <summary>How long the timer's thread runs ticks before it leaves the rest to their turns, which run in parallel.</summary>
    private static readonly TimeSpan MaxInline = TimeSpan.FromMilliseconds(2);

    private readonly Lock _lock = new();
    private readonly ILogger<CopyClock> _logger;
    private readonly TimeProvider _time;
    private readonly TimeProvider _preciseTime;
    private readonly ITimer _timer;
    private CopyWaker[] _wakers = [];
    private int _awake;
    private long _last;
    private long _next = Never;

    public CopyClock(TimeProvider time, ILogger<CopyClock> logger)
    {
        _time = AlignedTime.Of(time);
        _preciseTime = time;
        _logger = logger;
        _last = BeatNow;

        // Do not flow the first caller's trace context into every tick.
        using (ExecutionContext.SuppressFlow())
            _timer = _time.CreateTimer(static clock => ((CopyClock)clock!).OnTime(), this, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    /// <summary>
    /// Occurs every <see cref="Ticks.RestMs"/> while <see cref="IsRunning"/>, before the ticks. The frames that a handler sends share their
    /// writes with those of the copies. Handlers must not block.
    /// </summary>
    public event Action? RestPeriodElapsed;

    /// <summary>Whether any copy is ticked.</summary>
    public bool IsRunning => Volatile.Read(ref _wakers).Length > 0;

    /// <summary>
    /// The current beat number. Scheduling by absolute beats keeps each copy's timing independent of the others, and aligns idle copies
    /// with the silo's other periodic work. Allows for the timer firing slightly early.
    /// </summary>
    private long BeatNow => (long)((_time.GetElapsedTime(0) / Beat) + 0.2);

    /// <summary>Ticks a copy until the returned registration is disposed. No tick starts after that.</summary>
    /// <param name="turns">The scheduler for the copy's turns.</param>
    /// <param name="turn">The tick callback. An exception is logged and does not stop later ticks.</param>
    /// <param name="tryInline">Ticks the copy on any thread, or returns false if this tick needs a turn.</param>
    public CopyWaker Wake(TaskScheduler turns, Action turn, Func<bool>? tryInline = null)
    {
        CopyWaker waker = new(this, turns, turn, tryInline);
        lock (_lock)
        {
            Volatile.Write(ref _wakers, [.. _wakers, waker]);
            _awake++;
            SetTimer();
        }

        return waker;
    }

    /// <summary>Ticks all copies immediately.</summary>
    public void WakeAll()
    {
        foreach (CopyWaker waker in Volatile.Read(ref _wakers))
            waker.Wake();
    }

    /// <inheritdoc/>
    public void Dispose() => _timer.Dispose();

    /// <summary>Marks a copy as idle or active.</summary>
    internal void SetResting(CopyWaker waker, bool rests)
    {
        lock (_lock)
        {
            if (!waker.TryRest(rests))
                return;
            _awake += rests ? -1 : 1;
            SetTimer();
        }
    }

    /// <summary>Unregisters a copy.</summary>
    internal void Remove(CopyWaker waker)
    {
        lock (_lock)
        {
            if (!waker.TryEnd())
                return;
            _awake -= waker.Rests ? 0 : 1;
            Volatile.Write(ref _wakers, [.. _wakers.Where(other => other != waker)]);
            SetTimer();
        }
    }

    [LoggerMessage(EventId = 1601, Level = LogLevel.Error, Message = "A copy's tick failed with an internal error; later ticks continue")]
    internal partial void LogTurnFailed(Exception failure);

    private void OnTime()
    {
        CopyWaker[] wakers;
        long from;
        long to;
        lock (_lock)
        {
            from = _last + 1;
            to = _last = Math.Max(_last, BeatNow);
            _next = Never;
            wakers = _wakers;
            SetTimer();
        }

        // All heartbeats to one silo then share a call.
        using FlushScope scope = FlushScope.Begin();
        if (NextFor(rests: true, part: 0, from) <= to)
            RaiseRestPeriodElapsed();
        long began = _preciseTime.GetTimestamp();
        for (int i = 0; i < wakers.Length; i++)
        {
            if (NextFor(wakers[i].Rests, PartOf(i, wakers.Length), from) <= to)
                wakers[i].Wake(mayRunInline: _preciseTime.GetElapsedTime(began) <= MaxInline);
        }
    }

    private void RaiseRestPeriodElapsed()
    {
        try
        {
            RestPeriodElapsed?.Invoke();
        }
        catch (Exception failure)
        {
            LogTurnFailed(failure);
        }
    }

    /// <summary>
    /// Schedules the timer for the next beat on which a copy is due. An unnecessary beat is harmless. Called under the lock.
    /// </summary>
    private void SetTimer()
    {
        long next = Never;
        long from = Math.Max(_last, BeatNow) + 1;
        for (int part = 0; part < Parts && part < _wakers.Length; part++)
            next = Math.Min(next, NextFor(rests: _awake == 0, PartOf(part, _wakers.Length), from));
        if (next != Never && next >= _next)
            return;
        _next = next;
        TimeSpan left = next == Never ? Timeout.InfiniteTimeSpan : (next * Beat) - _time.GetElapsedTime(0);
        _timer.Change(next == Never || left > TimeSpan.Zero ? left : TimeSpan.Zero, Timeout.InfiniteTimeSpan);
    }

    /// <summary>Returns the first beat at or after the given one on which a group is ticked.</summary>
    private static long NextFor(bool rests, int part, long from)
    {
        int every = rests ? RestBeats : Parts;
        return from + ((part + every - (from % every)) % every);
    }

    private static int PartOf(int copy, int copies) => copies <= TogetherMax ? 0 : copy % Parts;
}

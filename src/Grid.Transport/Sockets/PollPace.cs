namespace Grid.Transport.Sockets;

/// <summary>How a pool thread waits for the next reply.</summary>
internal enum PollMode
{
    /// <summary>It polls and yields.</summary>
    Spin,

    /// <summary>It sleeps until a reply arrives, for at most <see cref="PollPace.MaxBlockMs"/>.</summary>
    Block,

    /// <summary>It returns to the pool.</summary>
    Stop,
}

/// <summary>Decides how a <see cref="SocketPoller"/> waits. It expects the next pause between replies to be like the last one.</summary>
/// <remarks>Not thread-safe. Times are on any monotonic clock.</remarks>
/// <param name="mayBlock">Whether the pool can spare a thread that sleeps. With one CPU, it may have no other.</param>
internal sealed class PollPace(bool mayBlock)
{
    /// <summary>The longest time for which a pool thread waits for a reply, in milliseconds.</summary>
    public const int MaxBlockMs = 1;

    /// <summary>The number of polls in a row with one event, after which the replies count as sequential.</summary>
    private const int MinSequentialPolls = 8;

    /// <summary>The longest time for which a thread spins. Sleeping and waking would add a large share to so short a wait.</summary>
    private static readonly TimeSpan MaxSpin = TimeSpan.FromMicroseconds(100);

    private static readonly TimeSpan MaxBlock = TimeSpan.FromMilliseconds(MaxBlockMs);

    private TimeSpan _lastEventAt;
    private TimeSpan _lastPause = TimeSpan.MaxValue;
    private int _sequentialPolls = MinSequentialPolls;

    /// <summary>Gets whether another reply is likely to arrive while the last one is handled.</summary>
    public bool AreRepliesConcurrent => _sequentialPolls < MinSequentialPolls && _lastPause < MaxBlock;

    /// <summary>Records a poll that has returned events.</summary>
    public void NoteEvents(int count, TimeSpan now)
    {
        _lastPause = count > 1 ? TimeSpan.Zero : now - _lastEventAt;
        _lastEventAt = now;
        _sequentialPolls = count > 1 ? 0 : Math.Min(_sequentialPolls + 1, MinSequentialPolls);
    }

    /// <summary>Returns how to continue after a poll without events.</summary>
    public PollMode Decide(TimeSpan now)
    {
        TimeSpan pause = now - _lastEventAt;
        TimeSpan expected = pause > _lastPause ? pause : _lastPause;
        if (expected < MaxSpin)
            return PollMode.Spin;
        return mayBlock && expected < MaxBlock ? PollMode.Block : PollMode.Stop;
    }
}

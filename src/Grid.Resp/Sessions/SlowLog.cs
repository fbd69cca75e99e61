namespace Grid.Resp.Sessions;

/// <summary>A command that took long. Like all of Grid's logs, it has no keys or values.</summary>
internal sealed record SlowCommand(long Id, DateTimeOffset At, TimeSpan Duration, string Name, string Address, string Client);

/// <summary>Keeps the latest commands whose time from arrival to reply reached a threshold. Thread-safe.</summary>
internal sealed class SlowLog(TimeProvider time)
{
    /// <summary>The highest <see cref="MaxLength"/>.</summary>
    public const int LengthLimit = 10_000;

    private readonly Queue<SlowCommand> _entries = new();
    private long _nextId;

    public int MaxLength { get; set; } = 128;

    /// <summary>The threshold in microseconds. A negative one turns the log off.</summary>
    public long ThresholdMicroseconds { get; set; } = 10_000;

    /// <summary>The entries, newest first.</summary>
    public SlowCommand[] Entries
    {
        get
        {
            lock (_entries)
                return [.. _entries.Reverse()];
        }
    }

    /// <summary>Reports that a command, or <paramref name="count"/> that arrived together, has completed.</summary>
    public void Observe(RespSession session, string command, long startedAt, int count = 1)
    {
        TimeSpan duration = time.GetElapsedTime(startedAt);
        session.Server.Counters.OnCompleted(command, new TimeSpan(duration.Ticks * count));
        if (ThresholdMicroseconds < 0 || duration.Ticks / TimeSpan.TicksPerMicrosecond < ThresholdMicroseconds)
            return;
        string address = $"{session.Peer.RemoteEndPoint}";
        lock (_entries)
        {
            for (int i = 0; i < count; i++)
                _entries.Enqueue(new SlowCommand(_nextId++, time.GetUtcNow(), duration, command, address, session.State.Name));
            while (_entries.Count > MaxLength)
                _entries.Dequeue();
        }
    }

    public void Clear()
    {
        lock (_entries)
            _entries.Clear();
    }
}

using System.Collections.Concurrent;

namespace Grid.Resp.Sessions;

/// <summary>The open connections of a silo's RESP port. Thread-safe.</summary>
internal sealed class RespClients
{
    private readonly ConcurrentDictionary<long, RespSession> _sessions = new();
    private long _lastId;
    private long _commandsOfClosed;

    /// <summary>A snapshot of the connections, oldest first.</summary>
    public RespSession[] All => [.. _sessions.Values.OrderBy(static session => session.State.Id)];

    /// <summary>The number of connections since the start.</summary>
    public long Accepted => Volatile.Read(ref _lastId);

    /// <summary>The number of commands since the start.</summary>
    public long Commands => Volatile.Read(ref _commandsOfClosed) + _sessions.Values.Sum(static session => session.State.Commands);

    public long NextId() => Interlocked.Increment(ref _lastId);

    public RespSession? Find(long id) => _sessions.GetValueOrDefault(id);

    public void Add(RespSession session) => _sessions[session.State.Id] = session;

    public void Remove(RespSession session)
    {
        if (_sessions.TryRemove(session.State.Id, out _))
            Interlocked.Add(ref _commandsOfClosed, session.State.Commands);
    }
}

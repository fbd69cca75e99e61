using System.Collections.Concurrent;

namespace Grid.Resp.Sessions;

/// <summary>The open connections of a silo's RESP port. Thread-safe.</summary>
internal sealed class RespClients
{
    private readonly ConcurrentDictionary<long, RespSession> _sessions = new();

    /// <summary>
    /// Each silo counts from a random point, so IDs are unique in the cluster without coordination. They stay below 2^53, because some
    /// clients keep them in a double.
    /// </summary>
    private long _lastId = Random.Shared.NextInt64(1L << 52);

    /// <summary>A snapshot of the connections, oldest first.</summary>
    public RespSession[] All => [.. _sessions.Values.OrderBy(static session => session.State.Id)];

    public int Count => _sessions.Count;

    public long NextId() => Interlocked.Increment(ref _lastId);

    public RespSession? Find(long id) => _sessions.GetValueOrDefault(id);

    public void Add(RespSession session) => _sessions[session.State.Id] = session;

    public void Remove(RespSession session) => _sessions.TryRemove(session.State.Id, out _);
}

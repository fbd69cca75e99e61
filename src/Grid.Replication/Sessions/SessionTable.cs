using Grid.Formats.Binary;
using Grid.Formats.Mutations;
using Grid.Formats.Operations;

namespace Grid.Replication.Sessions;

/// <summary>
/// Records which client operations took effect, so that a repeated operation gets its original result and is not applied again. The table
/// is part of a copy, and is built from its snapshot and mutations.
/// </summary>
/// <remarks>
/// <para>
/// A client's first write opens its session. Each numbered operation that causes a mutation is then recorded until a later mutation raises
/// the floor (<see cref="MutationOrigin.Floor"/>). Only the primary opens and evicts sessions, through the log, so copies at the same
/// position have the same sessions. Each copy can also end a session on its own, which raises the floor above all its operations.
/// </para>
/// <para>
/// A client without a session has no applied operations, unless its session was evicted. Client ids increase with creation time, so an id
/// above <see cref="EvictedUpTo"/> was never evicted.
/// </para>
/// <para>Not thread-safe. Only the copy's owner uses it.</para>
/// </remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class SessionTable
{
    /// <summary>The maximum session id.</summary>
    internal const int IdMax = 1 << 20;

    private readonly ClientTable<ClientSession> _byClient = new();
    private readonly List<ClientSession?> _byId = [];
    private int _idToTry;

    /// <summary>The number of open sessions.</summary>
    public int Count => _byClient.Count;

    /// <summary>The number of recorded operations in all sessions.</summary>
    public long Entries { get; private set; }

    /// <summary>The size of the recorded replies in all sessions, in bytes.</summary>
    internal long ReplyBytes { get; private set; }

    /// <summary>The approximate memory usage of the recorded operations and replies.</summary>
    internal long RecordBytes { get; private set; }

    /// <summary>The part of <see cref="RecordBytes"/> that the replies use.</summary>
    internal long ReplyHeapBytes { get; private set; }

    /// <summary>The highest client id whose session was evicted, or 0 if there is none.</summary>
    public ulong EvictedUpTo { get; private set; }

    /// <summary>Applies a mutation that opens or evicts a session.</summary>
    /// <exception cref="InvalidOperationException">The mutation does not match the table, so the log does not belong to this
    /// copy.</exception>
    public void Apply(in Mutation mutation, ulong version)
    {
        if (mutation.Kind == MutationKind.OpenSession)
            Open(mutation.Keyspace, mutation.Client, mutation.Origin.Floor, EntryVersion.Offset(version));
        else
            Evict(mutation.Keyspace);
    }

    /// <summary>Records that an operation took effect.</summary>
    /// <exception cref="InvalidOperationException">The session is unknown, so the log does not belong to this copy.</exception>
    public void Record(in MutationOrigin origin, int keyspace, bool clears, ulong keyHash, ulong version, long result)
    {
        AppliedOperation operation = new(origin.Number, version, result, (uint)keyHash, AppliedOperation.PlaceOf(keyspace, clears));
        Record(At(origin.Session) ?? throw UnknownSession(origin.Session), operation, origin.Floor);
    }

    /// <summary>Records that an operation of <paramref name="session"/> took effect, and drops those below <paramref name="floor"/>.</summary>
    internal void Record(ClientSession session, in AppliedOperation operation, long floor)
    {
        AddToTotals(session, -1);
        session.Record(operation, floor, EntryVersion.Offset(operation.Version));
        AddToTotals(session, 1);
    }

    /// <summary>Records the reply to an operation that has been recorded.</summary>
    internal void RecordReply(ClientSession session, long number, ReadOnlySpan<byte> reply)
    {
        AddToTotals(session, -1);
        try
        {
            session.RecordReply(number, reply);
        }
        finally
        {
            AddToTotals(session, 1);
        }
    }

    /// <summary>Frees a session's records. Retries of its operations become indeterminate, and later operations are unaffected.</summary>
    internal void End(ClientSession session, long minFloor = 0)
    {
        AddToTotals(session, -1);
        session.End(minFloor);
    }

    /// <summary>Ends the session of a client that has closed, including the operations that this copy has yet to apply.</summary>
    internal void Close(ClientSession session) => End(session, Operation.NumberMax);

    /// <inheritdoc cref="ClientSession.TrimExcess"/>
    internal void TrimExcess(ClientSession session)
    {
        long bytesBefore = session.RecordBytes;
        session.TrimExcess();
        RecordBytes += session.RecordBytes - bytesBefore;
    }

    /// <summary>Returns an immutable view of the table. The cost depends on the number of sessions, not operations.</summary>
    public FrozenSessions Freeze()
    {
        FrozenSession[] sessions = new FrozenSession[Count];
        int i = 0;
        foreach (ClientSession session in Sessions)
            sessions[i++] = session.Freeze();
        return new FrozenSessions(sessions, EvictedUpTo);
    }

    /// <summary>Returns a hash of the table, which is equal on copies at the same position that have ended the same sessions.</summary>
    public ulong Digest() => Freeze().Digest();

    /// <summary>Encodes the table for a snapshot, in parts of about 64 KiB.</summary>
    public IReadOnlyList<byte[]> Pack() => Freeze().Pack();

    /// <summary>Loads one encoded part from a snapshot.</summary>
    /// <exception cref="MalformedException">The part is malformed.</exception>
    public void Load(ReadOnlySpan<byte> part) => SessionCodec.Load(this, part);

    /// <summary>The sessions, ordered by id.</summary>
    internal IEnumerable<ClientSession> Sessions
    {
        get
        {
            foreach (ClientSession? session in _byId)
            {
                if (session is not null)
                    yield return session;
            }
        }
    }

    internal ClientSession? Find(ulong client) => _byClient.Find(client);

    /// <inheritdoc cref="ClientTable{T}.PrefetchSlot"/>
    internal void PrefetchSlot(ulong client) => _byClient.PrefetchSlot(client);

    /// <summary>Prefetches a client's session, and its operations, which usually follow it in memory.</summary>
    internal void PrefetchSession(ulong client) => _byClient.PrefetchState(client, lines: 4);

    internal ClientSession? At(int id) => (uint)id < (uint)_byId.Count ? _byId[id] : null;

    /// <summary>Returns an unused session id.</summary>
    internal int FreeId()
    {
        while (At(_idToTry) is not null)
            _idToTry++;
        return _idToTry;
    }

    /// <summary>Returns the session to evict first, or null if there is none.</summary>
    /// <remarks>
    /// That is the least recently used one, but closed clients go before idle ones, which may return. While few have closed, they get no
    /// priority: they would be evicted at once, and <see cref="EvictedUpTo"/> would pass the ids of new clients.
    /// </remarks>
    /// <param name="except">A session that must stay.</param>
    /// <param name="needsRecords">Whether to skip the ended sessions.</param>
    internal ClientSession? Idlest(ClientSession? except, bool needsRecords = false)
    {
        ClientSession? idlest = null;
        ClientSession? firstClosed = null;
        int closed = 0;
        foreach (ClientSession? session in _byId)
        {
            if (session is null || session == except || (needsRecords && session.HasEnded))
                continue;
            if (idlest is null || session.UsedAt < idlest.UsedAt)
                idlest = session;
            if (!session.IsClosed)
                continue;
            closed++;
            if (firstClosed is null || session.UsedAt < firstClosed.UsedAt)
                firstClosed = session;
        }

        return closed > Count / 4 ? firstClosed : idlest;
    }

    internal ClientSession Open(int id, ulong client, long floor, long offset)
    {
        ClientSession session = new(id, client, floor, offset);
        Add(session);
        return session;
    }

    internal void Evict(int id)
    {
        ClientSession session = At(id) ?? throw new InvalidOperationException($"Cannot evict session {id}, which this copy does not have.");
        AddToTotals(session, -1);
        _byId[id] = null;
        _byClient.Remove(session.Client);
        _idToTry = Math.Min(_idToTry, id);
        NoteEvicted(session.Client);
    }

    /// <summary>Adds a session, or changes nothing if memory runs out.</summary>
    internal void Add(ClientSession session)
    {
        _byId.EnsureCapacity(Math.Min(session.Id, IdMax) + 1);
        if (session.Id > IdMax || At(session.Id) is not null || !_byClient.TryAdd(session.Client, session))
            throw new InvalidOperationException($"Session {session.Id} of client {session.Client:x} is already open.");
        while (_byId.Count <= session.Id)
            _byId.Add(null);
        _byId[session.Id] = session;
        AddToTotals(session, 1);
    }

    internal void NoteEvicted(ulong client) => EvictedUpTo = Math.Max(EvictedUpTo, client);

    private void AddToTotals(ClientSession session, int sign)
    {
        Entries += sign * session.Count;
        RecordBytes += sign * session.RecordBytes;
        if (session.Replies is not { } replies)
            return;
        ReplyBytes += sign * replies.Bytes;
        ReplyHeapBytes += sign * replies.HeapBytes;
    }

    private static InvalidOperationException UnknownSession(int id) => new($"The mutation refers to session {id}, which this copy does not have.");
}

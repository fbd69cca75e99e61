using System.IO.Hashing;

namespace Grid.Replication.Sessions;

/// <summary>
/// An immutable view of a session table. Creating it takes time proportional to the number of sessions. It can then be encoded and hashed
/// on any thread while the table changes, because frozen entries are never overwritten.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class FrozenSessions
{
    private readonly FrozenSession[] _sessions;

    internal FrozenSessions(FrozenSession[] sessions, ulong evictedUpTo)
    {
        _sessions = sessions;
        EvictedUpTo = evictedUpTo;
    }

    /// <summary>The highest client id whose session was evicted, or 0 if there is none.</summary>
    public ulong EvictedUpTo { get; }

    internal ReadOnlySpan<FrozenSession> Sessions => _sessions;

    /// <summary>Whether a session has no records, which another copy may still have.</summary>
    internal bool HasEndedSession => Array.Exists(_sessions, static session => session.Entries.IsEmpty);

    /// <summary>Encodes the table for a snapshot, in parts of about 64 KiB.</summary>
    public IReadOnlyList<byte[]> Pack() => SessionCodec.Pack(this);

    /// <summary>Returns a hash of the table, which is equal on copies at the same position that have ended the same sessions.</summary>
    public ulong Digest()
    {
        XxHash3 hash = new();
        foreach (byte[] part in Pack())
            hash.Append(part);
        return hash.GetCurrentHashAsUInt64();
    }

    /// <summary>Returns a hash of the sessions without their floors and records, which is equal on copies at the same position.</summary>
    internal ulong DigestWithoutRecords()
    {
        FrozenSession[] bare = Array.ConvertAll(_sessions, static session => session with { Floor = 0, Entries = default, Replies = [] });
        return new FrozenSessions(bare, EvictedUpTo).Digest();
    }
}

/// <summary>An immutable view of a session.</summary>
/// <param name="Id">The session's id within the shard.</param>
/// <param name="Client">The client id.</param>
/// <param name="Floor">The operation number below which outcomes are unknown.</param>
/// <param name="UsedAt">The offset of the session's latest mutation.</param>
/// <param name="Entries">The recorded operations.</param>
/// <param name="Replies">The recorded replies.</param>
internal readonly record struct FrozenSession(
    int Id, ulong Client, long Floor, long UsedAt, ReadOnlyMemory<AppliedOperation> Entries, RecordedReply[] Replies);

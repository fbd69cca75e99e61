using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Collections;

namespace Grid.Formats.Mutations;

/// <summary>The type of a <see cref="KeyChange"/>. The numbers are part of the log format.</summary>
internal enum KeyChangeKind : byte
{
    /// <summary>Writes a string, replacing an entry of any type.</summary>
    Set = 1,

    /// <summary>Removes the entry.</summary>
    Delete = 2,

    /// <summary>Changes only the entry's expiry.</summary>
    Expire = 3,

    /// <summary>Edits an existing collection.</summary>
    Edit = 4,

    /// <summary>Replaces an entry of any type with an empty collection, and edits that.</summary>
    Create = 5,

    /// <summary>Overwrites parts of an existing string, and extends it with zeros as needed.</summary>
    Patch = 6,

    /// <summary>Removes an entry, and keeps its value for the next change. A string requires format level 5.</summary>
    MoveFrom = 7,

    /// <summary>
    /// Replaces an entry of any type with the collection of the preceding <see cref="MoveFrom"/> or <see cref="CopyFrom"/>.
    /// </summary>
    MoveTo = 8,

    /// <summary>
    /// Changes nothing, but lists the keyspace events of the key's change: for each, the letter of its class, its name and a space. A
    /// mutation has this for all of its user keys or for none.
    /// </summary>
    Events = 9,

    /// <summary>Replaces an entry of any type with the string of the preceding <see cref="MoveFrom"/>. Format level 5.</summary>
    MoveStringTo = 10,

    /// <summary>Changes nothing, but keeps a copy of a collection for the next change. Format level 5.</summary>
    CopyFrom = 11,
}

/// <summary>The effect of a <see cref="MutationKind.Compound"/> mutation on one key.</summary>
/// <remarks>The changes apply in order. Apart from moves, copies and events, a key occurs at most once in a mutation.</remarks>
internal readonly ref struct KeyChange
{
    private const int MaxOverheadBytes = 2 + (3 * BufferFields.VarIntBytesMax) + BufferFields.VarLongBytesMax;

    public KeyChangeKind Kind { get; init; }

    public int Keyspace { get; init; }

    public ReadOnlySpan<byte> Key { get; init; }

    /// <summary>The type of the collection that <see cref="KeyChangeKind.Create"/> creates.</summary>
    public EntryType Type { get; init; }

    /// <summary>The entry's expiry after the change, in Unix milliseconds; 0 for never.</summary>
    public long ExpiryUnixMs { get; init; }

    /// <summary>The string value, the events, or one or more <see cref="ItemEdit"/> or <see cref="StringPart"/> records.</summary>
    public ReadOnlySpan<byte> Body { get; init; }

    /// <exception cref="MalformedException">The change is incomplete or of an unknown kind.</exception>
    public static KeyChange Read(scoped ref SpanReader reader)
    {
        var kind = (KeyChangeKind)reader.ReadByte();
        if (kind is 0 or > KeyChangeKind.CopyFrom)
            throw new MalformedException($"Key change kind {(byte)kind} is not known to this version.");
        KeyChange change = new()
        {
            Kind = kind,
            Keyspace = reader.ReadVarInt(),
            Key = reader.ReadBytes(),
            Type = kind == KeyChangeKind.Create ? (EntryType)reader.ReadByte() : default,
            ExpiryUnixMs = HasExpiry(kind) ? reader.ReadVarLong() : 0,
            Body = HasBody(kind) ? reader.ReadBytes() : default,
        };
        return kind == KeyChangeKind.Create && change.Type is EntryType.String or > ExpiringHashLayout.Type
            ? throw new MalformedException($"Collection type {(byte)change.Type} is not known to this version.")
            : change;
    }

    public void Write(PooledBuffer buffer)
    {
        Span<byte> bytes = buffer.GetSpan(MaxOverheadBytes + Key.Length + (HasBody(Kind) ? Body.Length : 0));
        bytes[0] = (byte)Kind;
        int at = BufferFields.WriteBytes(bytes, BufferFields.WriteVarLong(bytes, 1, Keyspace), Key);
        if (Kind == KeyChangeKind.Create)
            bytes[at++] = (byte)Type;
        if (HasExpiry(Kind))
            at = BufferFields.WriteVarLong(bytes, at, ExpiryUnixMs);
        buffer.Advance(HasBody(Kind) ? BufferFields.WriteBytes(bytes, at, Body) : at);
    }

    private static bool HasExpiry(KeyChangeKind kind) =>
        kind is not (KeyChangeKind.Delete or KeyChangeKind.MoveFrom or KeyChangeKind.CopyFrom or KeyChangeKind.Events);

    private static bool HasBody(KeyChangeKind kind) =>
        kind is KeyChangeKind.Set or KeyChangeKind.Edit or KeyChangeKind.Create or KeyChangeKind.Patch or KeyChangeKind.Events;
}

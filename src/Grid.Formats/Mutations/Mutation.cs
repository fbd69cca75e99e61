using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using System.Text;
using Grid.Formats.Binary;

namespace Grid.Formats.Mutations;

/// <summary>The type of a mutation. The values are part of the wire format; never reuse one. The maximum is 63.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public enum MutationKind : byte
{
    /// <summary>Begins an epoch; changes no data.</summary>
    Barrier = 1,

    /// <summary>Assigns an ID to a keyspace name.</summary>
    CreateKeyspace = 2,

    /// <summary>Writes an entry.</summary>
    Set = 3,

    /// <summary>Removes an entry.</summary>
    Delete = 4,

    /// <summary>Sets or removes an entry's expiry.</summary>
    Expire = 5,

    /// <summary>Removes all entries of a keyspace.</summary>
    Clear = 6,

    /// <summary>Opens a session and assigns its ID to a client.</summary>
    OpenSession = 7,

    /// <summary>Evicts a session and frees its ID.</summary>
    EvictSession = 8,

    /// <summary>Changes any number of keys atomically.</summary>
    Compound = 9,
}

/// <summary>
/// A mutation in the log. It records the effect of a command, so applying it is deterministic and never reads a clock. The enclosing batch
/// determines its epoch and offset.
/// </summary>
/// <remarks>
/// Layout: <c>[kind] [origin] [keyspace varint] [key length varint] [value length varint] [expiry i64] [key] [value]</c>. Each kind
/// includes only the fields that it needs; see src/docs/reference/formats.md. The spans point into the log.
/// </remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public readonly ref struct Mutation
{
    internal const byte OriginBit = 0x80;
    private const byte ResultBit = 0x40;

    private Mutation(MutationKind kind) => Kind = kind;

    /// <summary>The mutation type.</summary>
    public MutationKind Kind { get; private init; }

    /// <summary>The operation that caused the mutation.</summary>
    public MutationOrigin Origin { get; private init; }

    /// <summary>The operation's numeric result: a counter's new value, or the number of entries that a clear removed.</summary>
    public long Result { get; private init; }

    /// <summary>Id of the keyspace, or of the session that is opened or evicted; 0 for a barrier.</summary>
    public int Keyspace { get; private init; }

    /// <summary>The client whose session is opened.</summary>
    public ulong Client { get; private init; }

    /// <summary>The entry's key, or the keyspace's name as UTF-8 for <see cref="MutationKind.CreateKeyspace"/>.</summary>
    public ReadOnlySpan<byte> Key { get; private init; }

    /// <summary>The entry's value for <see cref="MutationKind.Set"/>, or the encoded changes for <see cref="MutationKind.Compound"/>.</summary>
    public ReadOnlySpan<byte> Value { get; private init; }

    /// <summary>When the entry expires, in Unix milliseconds; 0 for never.</summary>
    public long ExpiryUnixMs { get; private init; }

    /// <summary>The reason for a <see cref="MutationKind.Delete"/>.</summary>
    public EntryRemoval Removal { get; private init; }

    /// <summary>The <see cref="KeyChange"/> records of a <see cref="MutationKind.Compound"/> mutation.</summary>
    internal ReadOnlySpan<byte> Changes => Kind == MutationKind.Compound ? Value : default;

    /// <summary>The reply to remember for the command that caused a <see cref="MutationKind.Compound"/> mutation, if any.</summary>
    internal ReadOnlySpan<byte> Reply => Kind == MutationKind.Compound ? Key : default;

    /// <summary>The low bits of the hash of the key by which the command of a <see cref="MutationKind.Compound"/> mutation was routed.</summary>
    internal uint RoutingHash { get; private init; }

    /// <summary>The size of the mutation in the log, in bytes.</summary>
    public int Length { get; private init; }

    /// <summary>Reads the mutation at the start of <paramref name="log"/>.</summary>
    /// <exception cref="MalformedException">The mutation is incomplete or invalid.</exception>
    public static Mutation Read(ReadOnlySpan<byte> log)
    {
        SpanReader reader = new(log);
        byte head = reader.ReadByte();
        MutationKind kind = (MutationKind)(head & ~(OriginBit | ResultBit));
        if (kind is 0 or > MutationKind.Compound)
            throw new MalformedException($"Mutation kind {(byte)kind} is not known to this version.");
        if (kind == MutationKind.Barrier && head == (byte)kind)
            return new(kind) { Length = reader.Position };
        if (kind is MutationKind.OpenSession or MutationKind.EvictSession && head == (byte)kind)
            return ReadSession(kind, ref reader);
        MutationOrigin origin = default;
        long result = 0;
        if ((head & OriginBit) != 0)
        {
            if (kind is not (MutationKind.Set or MutationKind.Delete or MutationKind.Expire or MutationKind.Clear or MutationKind.Compound))
                throw new MalformedException($"A mutation of kind {kind} cannot have an originating operation.");
            origin = MutationOrigin.Read(ref reader);
            if ((head & ResultBit) != 0)
                result = ReadSigned(ref reader);
        }
        else if (head != (byte)kind)
        {
            throw new MalformedException($"A mutation of kind {kind} has a result but no operation.");
        }

        int keyspace = reader.ReadVarInt();
        if (kind == MutationKind.Compound)
            return ReadCompound(ref reader, origin, result, keyspace);
        int lengthAt = reader.Position;
        int keyLength = kind == MutationKind.Clear ? 0 : reader.ReadVarInt();
        int removal = kind == MutationKind.Delete ? reader.Position - lengthAt - BufferFields.VarIntLength(keyLength) : 0;
        int valueLength = kind == MutationKind.Set ? reader.ReadVarInt() : 0;
        long expiry = kind is MutationKind.Set or MutationKind.Expire ? reader.ReadInt64() : 0;
        if (expiry < 0)
            throw new MalformedException("A mutation's expiry is negative.");
        ReadOnlySpan<byte> key = reader.Read(keyLength);
        ReadOnlySpan<byte> value = reader.Read(valueLength);
        return new(kind) { Origin = origin, Result = result, Keyspace = keyspace, Key = key, Value = value, ExpiryUnixMs = expiry, Removal = (EntryRemoval)removal, Length = reader.Position };
    }

    /// <summary>Validates the mutation at the start of <paramref name="log"/> and returns its size.</summary>
    /// <exception cref="MalformedException">The mutation is incomplete or invalid.</exception>
    internal static int LengthOf(ReadOnlySpan<byte> log) => SetMutation.TryRead(log, 0, out SetMutation set) ? set.End : LengthOfAny(log);

    /// <summary>Returns the maximum size of a mutation with the given key and value lengths.</summary>
    public static int LengthMax(int keyLength, int valueLength) =>
        1 + MutationOrigin.LengthMax + (3 * BufferFields.VarIntBytesMax) + 8 + keyLength + valueLength;

    /// <summary>Writes the barrier that begins an epoch.</summary>
    public static int WriteBarrier(Span<byte> log)
    {
        log[0] = (byte)MutationKind.Barrier;
        return 1;
    }

    /// <summary>Writes a mutation that assigns an ID to a keyspace.</summary>
    public static int WriteCreateKeyspace(Span<byte> log, int keyspace, string name)
    {
        int i = WriteHead(log, MutationKind.CreateKeyspace, keyspace, default, null);
        i += BufferFields.WriteVarInt(log[i..], Encoding.UTF8.GetByteCount(name));
        return i + Encoding.UTF8.GetBytes(name, log[i..]);
    }

    /// <summary>Writes a mutation that sets an entry.</summary>
    [MethodImpl(MethodImplOptions.NoInlining)]
    public static int WriteSet(
        Span<byte> log, int keyspace, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long expiryUnixMs, in MutationOrigin origin = default, long? result = null)
    {
        int i = WriteHead(log, MutationKind.Set, keyspace, origin, result);
        i = BufferFields.WriteVarLong(log, i, key.Length);
        i = BufferFields.WriteVarLong(log, i, value.Length);
        BinaryPrimitives.WriteInt64LittleEndian(log[i..], expiryUnixMs);
        i += 8;
        key.CopyTo(log[i..]);
        value.CopyTo(log[(i + key.Length)..]);
        return i + key.Length + value.Length;
    }

    /// <summary>Writes a mutation that deletes an entry.</summary>
    public static int WriteDelete(Span<byte> log, int keyspace, ReadOnlySpan<byte> key, in MutationOrigin origin = default)
    {
        int i = WriteHead(log, MutationKind.Delete, keyspace, origin, null);
        i += BufferFields.WriteVarInt(log[i..], key.Length);
        key.CopyTo(log[i..]);
        return i + key.Length;
    }

    /// <summary>
    /// Writes a mutation that removes an expired or evicted entry. The reason is encoded as redundant zero groups in the key length varint,
    /// which do not change its value.
    /// </summary>
    public static int WriteRemoval(Span<byte> log, int keyspace, ReadOnlySpan<byte> key, EntryRemoval removal)
    {
        int i = WriteHead(log, MutationKind.Delete, keyspace, default, null);
        i += BufferFields.WriteVarInt(log[i..], key.Length);
        for (int more = (int)removal; more > 0; more--)
        {
            log[i - 1] |= 0x80;
            log[i++] = 0;
        }

        key.CopyTo(log[i..]);
        return i + key.Length;
    }

    /// <summary>Writes a mutation that changes an entry's expiry.</summary>
    public static int WriteExpire(Span<byte> log, int keyspace, ReadOnlySpan<byte> key, long expiryUnixMs, in MutationOrigin origin = default)
    {
        int i = WriteHead(log, MutationKind.Expire, keyspace, origin, null);
        i += BufferFields.WriteVarInt(log[i..], key.Length);
        BinaryPrimitives.WriteInt64LittleEndian(log[i..], expiryUnixMs);
        i += 8;
        key.CopyTo(log[i..]);
        return i + key.Length;
    }

    /// <summary>Writes a mutation that clears a keyspace.</summary>
    public static int WriteClear(Span<byte> log, int keyspace, in MutationOrigin origin = default, long? result = null) =>
        WriteHead(log, MutationKind.Clear, keyspace, origin, result);

    /// <summary>Writes a mutation that opens a session. The outcomes of operations below <paramref name="floor"/> are unknown.</summary>
    public static int WriteOpenSession(Span<byte> log, int session, ulong client, long floor)
    {
        int i = WriteHead(log, MutationKind.OpenSession, session, default, null);
        BinaryPrimitives.WriteUInt64LittleEndian(log[i..], client);
        i += 8;
        return i + BufferFields.WriteVarLong(log[i..], floor);
    }

    /// <summary>Writes a mutation that evicts a session.</summary>
    public static int WriteEvictSession(Span<byte> log, int session) => WriteHead(log, MutationKind.EvictSession, session, default, null);

    /// <summary>Returns the compound mutation that <see cref="WriteCompound"/> writes, without its <see cref="Length"/>.</summary>
    internal static Mutation Compound(
        int keyspace, uint routingHash, ReadOnlySpan<byte> changes, MutationOrigin origin, long result, ReadOnlySpan<byte> reply) =>
        new(MutationKind.Compound) { Origin = origin, Result = result, Keyspace = keyspace, RoutingHash = routingHash, Key = reply, Value = changes };

    /// <summary>Writes a compound mutation. Its size is at most <see cref="LengthMax"/> of the reply and the changes.</summary>
    internal static int WriteCompound(
        Span<byte> log, int keyspace, uint routingHash, ReadOnlySpan<byte> changes, in MutationOrigin origin, long result, ReadOnlySpan<byte> reply)
    {
        int i = WriteHead(log, MutationKind.Compound, keyspace, origin, result);
        BinaryPrimitives.WriteUInt32LittleEndian(log[i..], routingHash);
        return BufferFields.WriteBytes(log, BufferFields.WriteBytes(log, i + 4, reply), changes);
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private static int LengthOfAny(ReadOnlySpan<byte> log) => Read(log).Length;

    private static Mutation ReadCompound(scoped ref SpanReader reader, MutationOrigin origin, long result, int keyspace) => new(MutationKind.Compound)
    {
        Origin = origin,
        Result = result,
        Keyspace = keyspace,
        RoutingHash = reader.ReadUInt32(),
        Key = reader.ReadBytes(),
        Value = reader.ReadBytes(),
        Length = reader.Position,
    };

    private static Mutation ReadSession(MutationKind kind, scoped ref SpanReader reader)
    {
        int session = reader.ReadVarInt();
        if (kind == MutationKind.EvictSession)
            return new(kind) { Keyspace = session, Length = reader.Position };
        ulong client = reader.ReadUInt64();
        long floor = reader.ReadVarLong();
        return new(kind) { Keyspace = session, Client = client, Origin = new MutationOrigin(session, 0, floor), Length = reader.Position };
    }

    private static long ReadSigned(ref SpanReader reader)
    {
        byte negative = reader.ReadByte();
        if (negative > 1)
            throw new MalformedException("A mutation's result has an invalid sign byte.");
        long rest = reader.ReadVarLong();
        return negative == 1 ? ~rest : rest;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static int WriteHead(Span<byte> log, MutationKind kind, int keyspace, in MutationOrigin origin, long? result)
    {
        log[0] = origin.IsNone ? (byte)kind : (byte)((byte)kind | OriginBit);
        int i = 1;
        if (!origin.IsNone)
        {
            i = origin.Write(log, i);
            if (result is { } number)
            {
                log[0] |= ResultBit;
                log[i++] = number < 0 ? (byte)1 : (byte)0;
                i = BufferFields.WriteVarLong(log, i, number < 0 ? ~number : number);
            }
        }

        return BufferFields.WriteVarLong(log, i, keyspace);
    }
}

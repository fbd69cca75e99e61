using System.Buffers.Binary;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;

namespace Grid.Formats.Operations;

/// <summary>The fixed header of a request blob. See src/docs/reference/formats.md for the layout.</summary>
/// <param name="Shard">The target shard.</param>
/// <param name="Client">The nonzero ID of the client instance. It starts with the creation time, so a newer client usually has a higher
/// ID.</param>
/// <param name="Number">The client's batch number for this shard and epoch, starting at 1; 0 for an unordered batch.</param>
/// <param name="Epoch">The epoch that <paramref name="Number"/> belongs to, or 0 if the client does not know it yet.</param>
/// <param name="AcknowledgedBelow">The client has received a reply to, or abandoned, every batch below this number.</param>
/// <param name="TimeoutMs">The time remaining until the caller's deadline, in milliseconds. At least 1.</param>
/// <param name="Durability">The guarantee that an acknowledged write provides.</param>
/// <param name="Committed">True when reads need no lease (<c>ReadMode.Primary</c>); false for linearizable ones.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public readonly record struct RequestHeader(
    int Shard,
    ulong Client,
    long Number,
    long Epoch,
    long AcknowledgedBelow,
    int TimeoutMs,
    WriteDurability Durability,
    bool Committed)
{
    /// <summary>The version of the layout.</summary>
    public const byte Version = 1;

    /// <summary>The header size, in bytes.</summary>
    public const int Length = 64;

    private const byte RepeatsBit = 1;
    private const byte TracedBit = 2;
    private const int FlagsOffset = 3;
    private const int CountOffset = 44;
    private const int FirstOffset = 48;
    private const int SettledOffset = 56;
    private const int ShardCountMarkLength = 7;
    private const int RoutingMarkLength = 11;

    /// <summary>
    /// The <see cref="Operation.Number"/> of the first operation. Numbers start at 1 and continue across epochs. 0 means that the
    /// operations are unnumbered and must not be retried.
    /// </summary>
    public long FirstOperation { get; init; }

    /// <summary>The client has received the result of, or abandoned, every operation below this number.</summary>
    public long SettledBelow { get; init; }

    /// <summary>
    /// Whether the operations might have been applied already. If so, the shard looks each one up and does not apply it twice.
    /// </summary>
    public bool Repeats { get; init; }

    /// <summary>
    /// The shard count that the client used for routing, or 0 if not stated. The shard rejects the batch if the cluster's count differs.
    /// </summary>
    /// <remarks>
    /// It is encoded after the header as a keyspace mark with an invalid name. The first real mark replaces it.
    /// </remarks>
    public int ShardCount { get; init; }

    /// <summary>The <see cref="KeyspaceRouting.Version"/> that the client used, or 0 if not stated.</summary>
    /// <remarks>It is encoded in a second such mark, so it requires <see cref="ShardCount"/>.</remarks>
    internal long RoutingVersion { get; init; }

    /// <summary>Whether the shard answers a duplicate of a waiting batch at once, with <see cref="ReplyHeader.Progress"/>.</summary>
    /// <remarks>It is encoded as a third such mark, so it requires <see cref="RoutingVersion"/>.</remarks>
    internal bool WantsProgress { get; init; }

    /// <summary>Starts a request blob by writing the header with an operation count of 0.</summary>
    public void Write(PooledBuffer buffer)
    {
        Span<byte> head = buffer.GetSpan(Length)[..Length];
        head[0] = Version;
        head[1] = (byte)Durability;
        head[2] = Committed ? (byte)1 : (byte)0;
        head[FlagsOffset] = Repeats ? RepeatsBit : (byte)0;
        BinaryPrimitives.WriteInt32LittleEndian(head[4..], Shard);
        BinaryPrimitives.WriteUInt64LittleEndian(head[8..], Client);
        BinaryPrimitives.WriteInt64LittleEndian(head[16..], Number);
        BinaryPrimitives.WriteInt64LittleEndian(head[24..], Epoch);
        BinaryPrimitives.WriteInt64LittleEndian(head[32..], AcknowledgedBelow);
        BinaryPrimitives.WriteInt32LittleEndian(head[40..], TimeoutMs);
        BinaryPrimitives.WriteInt32LittleEndian(head[CountOffset..], 0);
        BinaryPrimitives.WriteInt64LittleEndian(head[FirstOffset..], FirstOperation);
        BinaryPrimitives.WriteInt64LittleEndian(head[SettledOffset..], SettledBelow);
        buffer.Advance(Length);
        if (ShardCount == 0)
            return;
        Span<byte> mark = buffer.GetSpan(ShardCountMarkLength);
        ShardCountMark.CopyTo(mark);
        BinaryPrimitives.WriteInt32LittleEndian(mark[ShardCountMark.Length..], ShardCount);
        buffer.Advance(ShardCountMarkLength);
        if (RoutingVersion == 0)
            return;
        mark = buffer.GetSpan(RoutingMarkLength);
        RoutingMark.CopyTo(mark);
        BinaryPrimitives.WriteInt64LittleEndian(mark[RoutingMark.Length..], RoutingVersion);
        buffer.Advance(RoutingMarkLength);
        if (WantsProgress)
            buffer.Write(ProgressMark);
    }

    /// <summary>Patches the number of operations into a blob that <see cref="Write"/> began.</summary>
    public static void PatchCount(PooledBuffer buffer, int operations) =>
        BinaryPrimitives.WriteInt32LittleEndian(buffer.WritableSpan[CountOffset..], operations);

    /// <summary>Patches the first operation's number, which determines the other numbers, into a blob.</summary>
    public static void PatchFirstOperation(PooledBuffer buffer, long number) =>
        BinaryPrimitives.WriteInt64LittleEndian(buffer.WritableSpan[FirstOffset..], number);

    /// <summary>Patches the order and timeout into a finished blob, so that a batch can be resent without being rebuilt.</summary>
    public static void PatchOrder(PooledBuffer buffer, long number, long epoch, long acknowledgedBelow, int timeoutMs)
    {
        Span<byte> head = buffer.WritableSpan;
        BinaryPrimitives.WriteInt64LittleEndian(head[16..], number);
        BinaryPrimitives.WriteInt64LittleEndian(head[24..], epoch);
        BinaryPrimitives.WriteInt64LittleEndian(head[32..], acknowledgedBelow);
        BinaryPrimitives.WriteInt32LittleEndian(head[40..], timeoutMs);
    }

    /// <summary>Patches <see cref="SettledBelow"/> and <see cref="Repeats"/> into a finished blob.</summary>
    public static void PatchSession(PooledBuffer buffer, long settledBelow, bool repeats)
    {
        Span<byte> head = buffer.WritableSpan;
        head[FlagsOffset] = (byte)((head[FlagsOffset] & ~RepeatsBit) | (repeats ? RepeatsBit : 0));
        BinaryPrimitives.WriteInt64LittleEndian(head[SettledOffset..], settledBelow);
    }

    /// <summary>Appends the sender's trace context to a finished blob, or replaces the existing one.</summary>
    public static void PatchTrace(PooledBuffer buffer, TraceContext trace)
    {
        if (!IsTraced(buffer.Span))
        {
            buffer.WritableSpan[FlagsOffset] |= TracedBit;
            _ = buffer.GetSpan(TraceContext.Length);
            buffer.Advance(TraceContext.Length);
        }

        trace.Write(buffer.WritableSpan[^TraceContext.Length..]);
    }

    /// <summary>Returns whether a blob carries a trace context.</summary>
    public static bool IsTraced(ReadOnlySpan<byte> blob) => blob.Length >= Length + TraceContext.Length && (blob[FlagsOffset] & TracedBit) != 0;

    /// <summary>Reads the sender's trace context. Requires <see cref="IsTraced"/>.</summary>
    public static TraceContext ReadTrace(ReadOnlySpan<byte> blob) => TraceContext.Read(blob[^TraceContext.Length..]);

    /// <summary>Returns a blob without its trace context.</summary>
    internal static ReadOnlySpan<byte> WithoutTrace(ReadOnlySpan<byte> blob) => IsTraced(blob) ? blob[..^TraceContext.Length] : blob;

    /// <summary>Reads only the target shard. Returns false if the blob is too short.</summary>
    public static bool TryReadShard(ReadOnlySpan<byte> blob, out int shard)
    {
        shard = blob.Length < Length ? -1 : BinaryPrimitives.ReadInt32LittleEndian(blob[4..]);
        return shard >= 0;
    }

    /// <summary>Reads only the number of operations in a request. Returns 0 if the request is too short.</summary>
    public static int ReadCount(ReadOnlySpan<byte> blob) => blob.Length < Length ? 0 : BinaryPrimitives.ReadInt32LittleEndian(blob[CountOffset..]);

    /// <summary>Reads only <see cref="Client"/>. Returns 0 if the blob is too short.</summary>
    public static ulong ReadClient(ReadOnlySpan<byte> blob) => blob.Length < Length ? 0 : BinaryPrimitives.ReadUInt64LittleEndian(blob[8..]);

    /// <summary>Returns whether <see cref="Number"/> is 0. The client sends only polls for changes without a number.</summary>
    internal static bool IsUnordered(ReadOnlySpan<byte> blob) =>
        blob.Length >= Length && BinaryPrimitives.ReadInt64LittleEndian(blob[16..]) == 0;

    /// <summary>Reads the number of a blob's first operation; 0 if they have none. The blob must be long enough.</summary>
    internal static long ReadFirstOperation(ReadOnlySpan<byte> blob) => BinaryPrimitives.ReadInt64LittleEndian(blob[FirstOffset..]);

    /// <summary>
    /// A keyspace mark whose name is a zero byte and the 32-bit shard count. Real names start with a letter, digit or underscore.
    /// </summary>
    private static ReadOnlySpan<byte> ShardCountMark => [Operation.KeyspaceMark, 5, 0];

    /// <summary>A keyspace mark whose name is the byte 1 and the 64-bit routing version.</summary>
    private static ReadOnlySpan<byte> RoutingMark => [Operation.KeyspaceMark, 9, 1];

    /// <summary>A keyspace mark whose name is the byte 2.</summary>
    private static ReadOnlySpan<byte> ProgressMark => [Operation.KeyspaceMark, 1, 2];

    private static long ReadRoutingVersion(ReadOnlySpan<byte> blob)
    {
        const int Start = Length + ShardCountMarkLength;
        return blob.Length >= Start + RoutingMarkLength && blob[Start..].StartsWith(RoutingMark) && blob[Length..].StartsWith(ShardCountMark)
            ? BinaryPrimitives.ReadInt64LittleEndian(blob[(Start + RoutingMark.Length)..])
            : 0;
    }

    /// <summary>Reads only <see cref="ShardCount"/>. The blob must contain a complete header.</summary>
    public static int ReadShardCount(ReadOnlySpan<byte> blob)
    {
        ReadOnlySpan<byte> behind = blob[Length..];
        return behind.Length >= ShardCountMarkLength && behind.StartsWith(ShardCountMark)
            ? BinaryPrimitives.ReadInt32LittleEndian(behind[ShardCountMark.Length..])
            : 0;
    }

    /// <summary>Reads the header and the number of operations.</summary>
    /// <exception cref="MalformedException">The blob is too short, has another version, or has a field out of range.</exception>
    public static RequestHeader Read(ReadOnlySpan<byte> blob, out int operations)
    {
        if (blob.Length < Length)
            throw new MalformedException($"A request of {blob.Length} bytes is shorter than its {Length}-byte header.");
        if (blob[0] != Version)
            throw new MalformedException($"A request has layout version {blob[0]}; this version reads {Version}. Upgrade the older side.");
        long routingVersion = ReadRoutingVersion(blob);
        RequestHeader header = new(
            BinaryPrimitives.ReadInt32LittleEndian(blob[4..]),
            BinaryPrimitives.ReadUInt64LittleEndian(blob[8..]),
            BinaryPrimitives.ReadInt64LittleEndian(blob[16..]),
            BinaryPrimitives.ReadInt64LittleEndian(blob[24..]),
            BinaryPrimitives.ReadInt64LittleEndian(blob[32..]),
            BinaryPrimitives.ReadInt32LittleEndian(blob[40..]),
            (WriteDurability)blob[1],
            blob[2] == 1)
        {
            FirstOperation = ReadFirstOperation(blob),
            SettledBelow = BinaryPrimitives.ReadInt64LittleEndian(blob[SettledOffset..]),
            Repeats = (blob[FlagsOffset] & RepeatsBit) != 0,
            ShardCount = ReadShardCount(blob),
            RoutingVersion = routingVersion,
            WantsProgress = routingVersion != 0 && blob[(Length + ShardCountMarkLength + RoutingMarkLength)..].StartsWith(ProgressMark),
        };
        operations = BinaryPrimitives.ReadInt32LittleEndian(blob[CountOffset..]);
        if (header.Durability > WriteDurability.Persisted || blob[2] > 1 || blob[FlagsOffset] > (RepeatsBit | TracedBit))
            throw new MalformedException("A request has an unknown durability, read mode or flag.");
        if (header.ShardCount < 0)
            throw new MalformedException($"A request has the invalid shard count {header.ShardCount}.");
        if (header.Shard < 0 || header.Number < 0 || header.Epoch < 0 || header.TimeoutMs < 1)
            throw new MalformedException("A request has a negative shard, number or epoch, or no time left.");
        if (operations < 0 || operations > blob.Length)
            throw new MalformedException($"A request declares {operations} operations in {blob.Length} bytes.");
        if (header.FirstOperation < 0 || header.SettledBelow < 0 || header.FirstOperation > Operation.NumberMax)
            throw new MalformedException("A request has operation numbers that are out of range.");
        if (header.FirstOperation == 0 ? header.Repeats : header.Number == 0 || header.Client == 0 || header.SettledBelow > header.FirstOperation)
            throw new MalformedException("A request has numbered operations that are unordered or already settled, or retries unnumbered operations.");
        return header;
    }
}

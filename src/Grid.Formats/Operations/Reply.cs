using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using System.Text;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;

namespace Grid.Formats.Operations;

/// <summary>The fixed header of a reply blob. See src/docs/reference/formats.md for the layout.</summary>
/// <param name="Status">The outcome of the batch.</param>
/// <param name="Epoch">The epoch of the replying primary, or 0 if unknown.</param>
/// <param name="Argument">The number to resend from (<see cref="BatchStatus.ResendFrom"/>), the cluster's shard count
/// (<see cref="BatchStatus.ShardCountChanged"/>), or the shard's lineage, if given (<see cref="BatchStatus.EpochChanged"/>). With
/// <see cref="BatchStatus.Indeterminate"/>, the progress of a batch that is still running. Otherwise 0.</param>
/// <param name="Count">The number of results that follow.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public readonly record struct ReplyHeader(BatchStatus Status, long Epoch, long Argument, int Count)
{
    /// <summary>The version of the layout.</summary>
    public const byte Version = 1;

    /// <summary>The header size, in bytes.</summary>
    public const int Length = 24;

    private const int FlagsOffset = 2;
    private const byte RefusedForReplicasBit = 1;

    /// <summary>Whether any result is <see cref="OperationStatus.NotEnoughReplicas"/>. The client can retry those operations.</summary>
    public bool RefusedForReplicas { get; init; }

    /// <summary>If the batch is still running, a number that grows as its client's operations complete. Otherwise 0.</summary>
    internal long Progress => Status == BatchStatus.Indeterminate ? Argument : 0;

    /// <summary>Starts a reply blob.</summary>
    public void Write(PooledBuffer buffer)
    {
        Span<byte> head = buffer.GetSpan(Length)[..Length];
        head[0] = Version;
        head[1] = (byte)Status;
        head[FlagsOffset] = RefusedForReplicas ? RefusedForReplicasBit : (byte)0;
        head[3] = 0;
        BinaryPrimitives.WriteInt64LittleEndian(head[4..], Epoch);
        BinaryPrimitives.WriteInt64LittleEndian(head[12..], Argument);
        BinaryPrimitives.WriteInt32LittleEndian(head[20..], Count);
        buffer.Advance(Length);
    }

    /// <summary>Patches the number of results into a blob that <see cref="Write"/> began.</summary>
    public static void PatchCount(PooledBuffer buffer, int results) =>
        BinaryPrimitives.WriteInt32LittleEndian(buffer.WritableSpan[20..], results);

    /// <summary>Sets <see cref="RefusedForReplicas"/> in a blob that <see cref="Write"/> started.</summary>
    public static void PatchRefusedForReplicas(PooledBuffer buffer) => buffer.WritableSpan[FlagsOffset] |= RefusedForReplicasBit;

    /// <summary>Creates a complete reply that explains why the batch was rejected or has an unknown outcome.</summary>
    public static PooledBuffer Refusal(BatchStatus status, long epoch, string message, long argument = 0)
    {
        PooledBuffer buffer = PooledBuffer.Rent(Length + message.Length + 16);
        new ReplyHeader(status, epoch, argument, 0).Write(buffer);
        buffer.WriteText(message);
        return buffer;
    }

    /// <summary>Reads the header.</summary>
    /// <exception cref="MalformedException">The blob is too short or has another version.</exception>
    public static ReplyHeader Read(ReadOnlySpan<byte> blob)
    {
        if (blob.Length < Length || blob[0] != Version)
            throw new MalformedException($"A reply of {blob.Length} bytes is too short or does not have layout version {Version}.");
        return new(
            (BatchStatus)blob[1],
            BinaryPrimitives.ReadInt64LittleEndian(blob[4..]),
            BinaryPrimitives.ReadInt64LittleEndian(blob[12..]),
            BinaryPrimitives.ReadInt32LittleEndian(blob[20..]))
        {
            RefusedForReplicas = (blob[FlagsOffset] & RefusedForReplicasBit) != 0,
        };
    }

    /// <summary>Reads only the batch status. Returns <see cref="BatchStatus.Indeterminate"/> if the blob is too short.</summary>
    public static BatchStatus ReadStatus(ReadOnlySpan<byte> blob) => blob.Length < Length ? BatchStatus.Indeterminate : (BatchStatus)blob[1];

    /// <summary>Reads the message of a rejection.</summary>
    public static string ReadMessage(ReadOnlySpan<byte> blob) =>
        Encoding.UTF8.GetString(new SpanReader(blob[Length..]).ReadBytes());
}

/// <summary>
/// The result of one operation in a reply blob. The spans point into the blob.
/// </summary>
/// <remarks>
/// Layout: <c>[status] [fields]</c>, then the fields that are present: value (with a varint length prefix), version, expiry and number. See
/// src/docs/reference/formats.md.
/// </remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public ref struct OperationResult
{
    private const byte ValueField = 1;
    private const byte VersionField = 2;
    private const byte ExpiryField = 4;
    private const byte NumberField = 8;

    /// <summary>The outcome of the operation.</summary>
    public OperationStatus Status { get; set; }

    /// <summary>Whether <see cref="Value"/> is present, even if it is empty.</summary>
    public bool HasValue { get; set; }

    /// <summary>The entry's value, a page of a scan, or the packed statistics.</summary>
    public ReadOnlySpan<byte> Value { get; set; }

    /// <summary>The entry's version; 0 if there is none.</summary>
    public ulong Version { get; set; }

    /// <summary>When the entry expires, in Unix milliseconds by the primary's clock; 0 for never.</summary>
    public long ExpiryUnixMs { get; set; }

    /// <summary>
    /// A counter's new value, or the number of entries that a clear removed. With <see cref="OperationStatus.Overloaded"/>, the limit on
    /// keyspaces per shard, if that was the cause, and see <see cref="IsHeldUp"/>.
    /// </summary>
    public long Number { get; set; }

    /// <summary>
    /// Whether the operation was rejected because of a lock or another shard, and not for a lack of memory. It then has a reason as its
    /// value, and the number 1.
    /// </summary>
    internal readonly bool IsHeldUp => Status == OperationStatus.Overloaded && HasValue && Number == 1;

    /// <summary>
    /// Whether a command has made the mutation with <see cref="Version"/>, and has not only found it. The result then has the number 1.
    /// </summary>
    internal readonly bool HasWritten => Status == OperationStatus.Ok && HasValue && Number == 1;

    /// <summary>The maximum size of a result, excluding its value.</summary>
    public const int OverheadMax = 2 + BufferFields.VarIntBytesMax + 24;

    /// <summary>Appends this result to <paramref name="buffer"/>.</summary>
    public readonly void Write(PooledBuffer buffer) => buffer.Advance(Write(buffer.GetSpan(OverheadMax + Value.Length)));

    /// <summary>Writes this result at the start of <paramref name="span"/> and returns its length.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    internal readonly int Write(Span<byte> span)
    {
        byte fields = 0;
        int i = 2;
        if (HasValue)
        {
            fields |= ValueField;
            i += BufferFields.WriteVarInt(span[i..], Value.Length);
            Value.CopyTo(span[i..]);
            i += Value.Length;
        }

        if (Version != 0)
        {
            fields |= VersionField;
            BinaryPrimitives.WriteUInt64LittleEndian(span[i..], Version);
            i += 8;
        }

        if (ExpiryUnixMs != 0)
        {
            fields |= ExpiryField;
            BinaryPrimitives.WriteInt64LittleEndian(span[i..], ExpiryUnixMs);
            i += 8;
        }

        if (Number != 0)
        {
            fields |= NumberField;
            BinaryPrimitives.WriteInt64LittleEndian(span[i..], Number);
            i += 8;
        }

        span[0] = (byte)Status;
        span[1] = fields;
        return i;
    }

    /// <summary>Reads the next result.</summary>
    /// <exception cref="MalformedException">The blob is corrupt.</exception>
    public static OperationResult Read(ref SpanReader reader)
    {
        OperationResult result = default;
        result.Status = (OperationStatus)reader.ReadByte();
        byte fields = reader.ReadByte();
        if (result.Status > OperationStatus.RoutingChanged || fields > 0x0F)
            throw new MalformedException($"Result status {(byte)result.Status} with fields {fields:x2} is not known to this version.");
        result.HasValue = (fields & ValueField) != 0;
        if (result.HasValue)
            result.Value = reader.ReadBytes();
        if ((fields & VersionField) != 0)
            result.Version = reader.ReadUInt64();
        if ((fields & ExpiryField) != 0)
            result.ExpiryUnixMs = reader.ReadInt64();
        if ((fields & NumberField) != 0)
            result.Number = reader.ReadInt64();
        return result;
    }
}

using System.Buffers;
using System.Buffers.Binary;
using System.ComponentModel;
using Grid.Transport.Frames;
using Orleans.Serialization.Buffers;
using Orleans.Serialization.Cloning;
using Orleans.Serialization.Codecs;
using Orleans.Serialization.WireProtocol;
using PooledBuffer = Grid.Formats.Buffers.PooledBuffer;

namespace Grid.Client.Contracts;

/// <summary>
/// Serializes a <see cref="BatchBundle"/>. Writes each blob without an intermediate copy and reads each into its own pooled array.
/// </summary>
/// <remarks>
/// The length-prefixed field is little-endian: <c>[ticket i64] [count i32]</c>, then <c>[place i32] [length i32] [bytes]</c> for each blob.
/// In a bundle of direct reads, the count has bit 30 set, and a byte with the frame kind follows each length.
/// There is no reference tracking. A handed-over or forwarded blob is released once it is written, as with <see cref="PooledBufferCodec"/>.
/// </remarks>
[RegisterSerializer]
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class BatchBundleCodec : IFieldCodec<BatchBundle>
{
    private const int HeadBytes = 12;
    private const int ItemHeadBytes = 8;

    /// <summary>Set in the count of a bundle of direct reads and queries.</summary>
    private const int ReadsFlag = 1 << 30;

    /// <inheritdoc/>
    public void WriteField<TBufferWriter>(ref Writer<TBufferWriter> writer, uint fieldIdDelta, Type? expectedType, BatchBundle? value)
        where TBufferWriter : IBufferWriter<byte>
    {
        if (value is null)
        {
            ReferenceCodec.WriteNullReference(ref writer, fieldIdDelta);
            return;
        }

        ReferenceCodec.MarkValueField(writer.Session);
        writer.WriteFieldHeader(fieldIdDelta, expectedType, typeof(BatchBundle), WireType.LengthPrefixed);
        int itemHeadBytes = ItemHeadBytes + (value.HasReads ? 1 : 0);
        long length = HeadBytes;
        for (int i = 0; i < value.Count; i++)
            length += itemHeadBytes + value[i].Blob.Length;
        writer.WriteVarUInt32(checked((uint)length));
        Span<byte> head = stackalloc byte[HeadBytes];
        BinaryPrimitives.WriteInt64LittleEndian(head, value.Ticket);
        BinaryPrimitives.WriteInt32LittleEndian(head[8..], value.Count | (value.HasReads ? ReadsFlag : 0));
        writer.Write(head);
        for (int i = 0; i < value.Count; i++)
        {
            (int place, PooledBuffer blob) = value[i];
            BinaryPrimitives.WriteInt32LittleEndian(head, place);
            BinaryPrimitives.WriteInt32LittleEndian(head[4..], blob.Length);
            head[ItemHeadBytes] = (byte)value.KindAt(i);
            writer.Write(head[..itemHeadBytes]);
            writer.Write(blob.Span);
            PooledBufferCodec.EndIfGivenAway(blob);
        }
    }

    /// <inheritdoc/>
    public BatchBundle ReadValue<TInput>(ref Reader<TInput> reader, Field field)
    {
        if (field.WireType == WireType.Reference)
            return ReferenceCodec.ReadReference<BatchBundle, TInput>(ref reader, field)!;

        field.EnsureWireType(WireType.LengthPrefixed);
        ReferenceCodec.MarkValueField(reader.Session);
        uint length = reader.ReadVarUInt32();
        reader.EnsureAvailable(length);
        Span<byte> head = stackalloc byte[HeadBytes];
        Take(ref length, HeadBytes);
        reader.ReadBytes(head);
        int count = BinaryPrimitives.ReadInt32LittleEndian(head[8..]);
        bool hasReads = (count & ReadsFlag) != 0;
        int itemHeadBytes = ItemHeadBytes + (hasReads ? 1 : 0);
        count &= ~ReadsFlag;
        if (count is < 0 or > BatchBundle.CountMax)
            throw new InvalidOperationException($"The bundle declares {count} batches; the limit is {BatchBundle.CountMax}.");
        BatchBundle bundle = new(count, BinaryPrimitives.ReadInt64LittleEndian(head));
        for (int i = 0; i < count; i++)
        {
            Take(ref length, itemHeadBytes);
            reader.ReadBytes(head[..itemHeadBytes]);
            FrameKind kind = hasReads ? (FrameKind)head[ItemHeadBytes] : FrameKind.Batch;
            if (hasReads && kind is not (FrameKind.Reads or FrameKind.Query))
                throw new InvalidOperationException($"A bundle of reads contains a request of kind {(byte)kind}.");
            int bytes = BinaryPrimitives.ReadInt32LittleEndian(head[4..]);
            Take(ref length, bytes);
            PooledBuffer blob = PooledBuffer.RentReceived(bytes);
            reader.ReadBytes(blob.WritableSpan);
            bundle.Add(BinaryPrimitives.ReadInt32LittleEndian(head), kind, blob);
        }

        return bundle;
    }

    private static void Take(ref uint left, int bytes)
    {
        if (bytes < 0 || bytes > left)
            throw new InvalidOperationException($"The bundle is truncated: expected {bytes} more bytes, but {left} remain.");
        left -= (uint)bytes;
    }
}

/// <summary>Passes a <see cref="BatchBundle"/> by reference within a process, since it is not modified after it is sent.</summary>
[RegisterCopier]
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class BatchBundleCopier : IDeepCopier<BatchBundle>
{
    /// <inheritdoc/>
    public BatchBundle? DeepCopy(BatchBundle? input, CopyContext context) => input;
}

using System.Buffers;
using System.ComponentModel;
using Orleans.Serialization.Buffers;
using Orleans.Serialization.Cloning;
using Orleans.Serialization.Codecs;
using Orleans.Serialization.WireProtocol;
using PooledBuffer = Grid.Formats.Buffers.PooledBuffer;

namespace Grid.Client.Contracts;

/// <summary>
/// Serializes a <see cref="PooledBuffer"/> as length-prefixed bytes and reads it into a pooled array. The receiver releases it with
/// <see cref="PooledBuffer.ReleaseReceived"/>.
/// </summary>
/// <remarks>
/// There is no reference tracking, so a buffer that is sent twice is written twice. A handed-over buffer
/// (<see cref="PooledBuffer.HandOver"/>) is released once it is written. So is a received buffer that a gateway or silo forwards, because
/// forwarding transfers the reference.
/// </remarks>
[RegisterSerializer]
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class PooledBufferCodec : IFieldCodec<PooledBuffer>
{
    /// <inheritdoc/>
    public void WriteField<TBufferWriter>(
        ref Writer<TBufferWriter> writer,
        uint fieldIdDelta,
        Type? expectedType,
        PooledBuffer? value)
        where TBufferWriter : IBufferWriter<byte>
    {
        if (value is null)
        {
            ReferenceCodec.WriteNullReference(ref writer, fieldIdDelta);
            return;
        }

        ReferenceCodec.MarkValueField(writer.Session);
        writer.WriteFieldHeader(fieldIdDelta, expectedType, typeof(PooledBuffer), WireType.LengthPrefixed);
        ReadOnlySpan<byte> bytes = value.Span;
        writer.WriteVarUInt32((uint)bytes.Length);
        writer.Write(bytes);
        EndIfGivenAway(value);
    }

    /// <inheritdoc/>
    public PooledBuffer ReadValue<TInput>(ref Reader<TInput> reader, Field field)
    {
        if (field.WireType == WireType.Reference)
            return ReferenceCodec.ReadReference<PooledBuffer, TInput>(ref reader, field)!;

        field.EnsureWireType(WireType.LengthPrefixed);
        ReferenceCodec.MarkValueField(reader.Session);
        uint length = reader.ReadVarUInt32();
        reader.EnsureAvailable(length);
        PooledBuffer buffer = PooledBuffer.RentReceived(checked((int)length));
        reader.ReadBytes(buffer.WritableSpan);
        return buffer;
    }

    /// <summary>Releases a written buffer if its sender has transferred ownership.</summary>
    internal static void EndIfGivenAway(PooledBuffer written)
    {
        if (written.IsHandedOver || written.IsReceived)
            written.Release();
    }
}

/// <summary>Passes a <see cref="PooledBuffer"/> by reference within a process, since its bytes do not change once it is shared.</summary>
[RegisterCopier]
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class PooledBufferCopier : IDeepCopier<PooledBuffer>
{
    /// <inheritdoc/>
    public PooledBuffer? DeepCopy(PooledBuffer? input, CopyContext context) => input;
}

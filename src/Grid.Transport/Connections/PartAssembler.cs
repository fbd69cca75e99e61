using System.Buffers.Binary;
using Grid.Formats.Buffers;
using Grid.Transport.Frames;

namespace Grid.Transport.Connections;

/// <summary>Joins the <see cref="FrameKind.BatchPart"/> frames of a connection into batches. Not thread-safe.</summary>
public sealed class PartAssembler
{
    /// <summary>The largest batch, which is more than the largest value needs.</summary>
    public const int MaxBatchBytes = 100 * 1024 * 1024;

    private PooledBuffer? _batch;

    /// <summary>Adds the payload of a part: the length of its batch, and the next bytes. A part without bytes ends the batch.</summary>
    /// <returns>The batch if it has ended, which the caller releases with <see cref="PooledBuffer.ReleaseReceived"/>; or null.</returns>
    /// <exception cref="InvalidDataException">The length is invalid, or the parts do not add up to it.</exception>
    public PooledBuffer? Add(ReadOnlySpan<byte> payload)
    {
        if (!BinaryPrimitives.TryReadInt32LittleEndian(payload, out int length) || length is < Frame.LargeBatchBytes or > MaxBatchBytes)
            throw new InvalidDataException($"Received a part of a batch with the invalid length {length}.");
        ReadOnlySpan<byte> bytes = payload[sizeof(int)..];

        // The buffer grows as the bytes arrive, so that a length alone reserves little memory.
        PooledBuffer batch = _batch ??= PooledBuffer.Rent(Math.Min(length, Frame.MaxRequestBytes));
        int received = batch.Length + bytes.Length;
        if (bytes.IsEmpty ? received != length : received > length)
            throw new InvalidDataException($"Received {received} bytes for a batch of {length} bytes.");
        if (!bytes.IsEmpty)
        {
            batch.Write(bytes);
            return null;
        }

        _batch = null;
        return batch.HandOver();
    }
}

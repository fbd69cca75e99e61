using System.Buffers.Binary;

namespace Grid.Replication.Following;

/// <summary>A position in a totally ordered stream of commands.</summary>
/// <param name="Offset">The offset up to which the stream is applied.</param>
/// <param name="Context">What else the source needs to resume there, such as its replication ID and the selected database.</param>
internal readonly record struct StreamPosition(long Offset, byte[] Context)
{
    /// <summary>Reads a stored position, which must not be empty.</summary>
    public static StreamPosition Read(ReadOnlySpan<byte> bytes) =>
        new(BinaryPrimitives.ReadInt64LittleEndian(bytes), bytes[sizeof(long)..].ToArray());

    public byte[] ToArray()
    {
        byte[] bytes = new byte[sizeof(long) + Context.Length];
        BinaryPrimitives.WriteInt64LittleEndian(bytes, Offset);
        Context.CopyTo(bytes, sizeof(long));
        return bytes;
    }
}

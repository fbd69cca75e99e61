using System.Buffers.Binary;

namespace Grid.Formats.Following;

/// <summary>The position of a restore's link in a shard: the number of batches that the current run has applied there.</summary>
internal static class RestorePosition
{
    public static byte[] After(long batches)
    {
        byte[] position = new byte[sizeof(long)];
        BinaryPrimitives.WriteInt64LittleEndian(position, batches);
        return position;
    }
}

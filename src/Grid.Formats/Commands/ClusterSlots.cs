namespace Grid.Formats.Commands;

/// <summary>The hash slots of a Redis Cluster.</summary>
internal static class ClusterSlots
{
    public const int Count = 16384;

    /// <summary>Returns the slot that clients compute for a key: the CRC-16/XMODEM of the key or its hash tag.</summary>
    public static int Of(ReadOnlySpan<byte> key)
    {
        if (key.IndexOf((byte)'{') is >= 0 and var open && key[(open + 1)..].IndexOf((byte)'}') is > 0 and var length)
            key = key.Slice(open + 1, length);
        int crc = 0;
        foreach (byte next in key)
        {
            crc ^= next << 8;
            for (int bit = 0; bit < 8; bit++)
                crc = ((crc << 1) ^ ((crc & 0x8000) != 0 ? 0x1021 : 0)) & 0xFFFF;
        }

        return crc % Count;
    }
}

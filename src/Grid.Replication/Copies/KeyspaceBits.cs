using System.Runtime.InteropServices;
using Grid.Storage;

namespace Grid.Replication.Copies;

/// <summary>
/// Sets of keyspaces as Bloom filters of 128 bits. A set of ten keyspaces seems to contain one in 200 of the others too.
/// </summary>
internal static class KeyspaceBits
{
    private const int BitsPerKeyspace = 4;
    private const int IndexBits = 7;

    public static UInt128 All => UInt128.MaxValue;

    /// <summary>Returns the bits of a keyspace. They are part of the wire format.</summary>
    public static UInt128 Of(string keyspace)
    {
        ulong hash = KeyHash.Compute(MemoryMarshal.AsBytes(keyspace.AsSpan()));
        UInt128 bits = 0;
        for (int i = 0; i < BitsPerKeyspace; i++)
            bits |= UInt128.One << (int)((hash >> (i * IndexBits)) % (1 << IndexBits));
        return bits;
    }

    public static bool MayContain(UInt128 set, string keyspace) => set != 0 && (Of(keyspace) & ~set) == 0;
}

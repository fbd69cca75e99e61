using System.Runtime.InteropServices;
using Grid.Storage;

namespace Grid.Replication.Copies;

/// <summary>Sets of keyspaces as 64 bits. Keyspaces can share a bit, so a set may seem to contain others too.</summary>
internal static class KeyspaceBits
{
    public const ulong All = ulong.MaxValue;

    /// <summary>Returns the bit of a keyspace. It is part of the wire format.</summary>
    public static ulong Of(string keyspace) => 1UL << (int)KeyHash.Compute(MemoryMarshal.AsBytes(keyspace.AsSpan()));

    public static bool MayContain(ulong bits, string keyspace) => bits != 0 && (bits & Of(keyspace)) != 0;
}

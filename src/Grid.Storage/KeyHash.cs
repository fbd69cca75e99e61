using System.IO.Hashing;
using System.Runtime.CompilerServices;

namespace Grid.Storage;

/// <summary>The hash of a key: XxHash3, 64 bits, seed 0. Its top bits order every index and every scan cursor.</summary>
/// <remarks>The hash is part of the protocol between copies, because a cursor from one copy can be continued on another.</remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public static class KeyHash
{
    /// <summary>Returns the hash of <paramref name="key"/>.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static ulong Compute(ReadOnlySpan<byte> key) => XxHash3.HashToUInt64(key);
}

using System.Buffers;
using System.Runtime.InteropServices;
using System.Security.Cryptography;
using System.Text;
using System.Text.Unicode;
using Grid.Client;

namespace Grid.Caching;

/// <summary>Maps the keys and tags of .NET's abstractions, which can be any string, to keys of the grid. The mapping is persisted.</summary>
internal static class StoredNames
{
    /// <summary>Never occurs in UTF-8, so a hashed name differs from every other.</summary>
    private const byte HashPrefix = 0xFF;

    /// <summary>Returns the UTF-8 bytes of a name, or a hash if it is empty, too long for a key, or not valid UTF-16.</summary>
    public static byte[] KeyOf(string name)
    {
        if (name.Length is > 0 and <= GridLimits.KeyBytesMax && Encoding.UTF8.GetByteCount(name) is <= GridLimits.KeyBytesMax and var length)
        {
            byte[] bytes = new byte[length];
            if (Utf8.FromUtf16(name, bytes, out _, out _, replaceInvalidSequences: false) == OperationStatus.Done)
                return bytes;
        }

        return [HashPrefix, .. Hash(name)];
    }

    /// <summary>Returns the SHA-256 hash of a name's UTF-16 code units.</summary>
    public static byte[] Hash(string name) => SHA256.HashData(MemoryMarshal.AsBytes(name.AsSpan()));
}

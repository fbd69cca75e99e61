using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Grid.Formats.Collections;

namespace Grid.Storage.Collections;

/// <summary>Refers to an item for a leaf, or to a separator key and a link for an inner node. The bytes must be pinned.</summary>
/// <remarks>
/// A large item is in a blob, and its key and value are empty here. So is the key of a separator that is in such a blob. If the blob is one
/// of the <see cref="SharedMembers"/>, only the end of the key is missing.
/// </remarks>
internal readonly unsafe struct Cell
{
    /// <summary>The size up to which a key is stored in a node.</summary>
    public const int MaxKeyBytes = 254;

    /// <summary>The size up to which a value is stored in a node with any key that is.</summary>
    public const int MaxShortValueBytes = MaxItemBytes - MaxKeyBytes;

    /// <summary>The size up to which an item is stored in a node.</summary>
    public const int MaxItemBytes = 1004;

    private readonly void* _key;
    private readonly void* _value;
    private readonly int _keyLength;
    private readonly int _valueLength;

    public Cell(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, int blob = 0)
    {
        _key = Unsafe.AsPointer(ref MemoryMarshal.GetReference(key));
        _value = Unsafe.AsPointer(ref MemoryMarshal.GetReference(value));
        _keyLength = key.Length;
        _valueLength = value.Length;
        Blob = blob;
    }

    public ReadOnlySpan<byte> Key => new(_key, _keyLength);

    public ReadOnlySpan<byte> Value => new(_value, _valueLength);

    /// <summary>The blob's number, or 0 if there is none.</summary>
    public int Blob { get; }

    /// <summary>The size of the blob's number in a node.</summary>
    public int BlobBytes => Blob == 0 ? 0 : sizeof(int);

    /// <summary>The approximate size in a node.</summary>
    public int Weight => 1 + _keyLength + _valueLength + BlobBytes;

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static bool NeedsBlob(Item item) => item.Key.Length > MaxKeyBytes || item.Key.Length + item.Value.Length > MaxItemBytes;
}

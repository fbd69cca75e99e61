using System.Runtime.CompilerServices;
using Grid.Formats.Collections;

namespace Grid.Storage.Collections;

/// <summary>
/// An item in a leaf, or a separator key and a child in an inner node: <c>[key length u8] [value length u8] [key] [value]</c>.
/// </summary>
/// <remarks>
/// A large item is stored in a blob. The key length is then 255, and the key field holds the blob's number and the real key length.
/// For a value of 255 bytes or more, the value length is 255, and the real one (u16) precedes the value.
/// </remarks>
internal readonly unsafe struct Cell(byte* start)
{
    /// <summary>The maximum cell size. At least four cells fit in a node.</summary>
    public const int MaxLength = 1008;

    /// <summary>The size up to which a value fits in a cell with any key that does.</summary>
    public const int MaxShortValueBytes = MaxLength - HeaderBytes - sizeof(ushort) - BlobMark;

    private const int HeaderBytes = 2;
    private const byte LongValueMark = 255;
    private const byte BlobMark = 255;
    private const int BlobKeyBytes = 8;

    public byte* Start => start;

    public bool IsBlob => *start == BlobMark;

    public int Length => ValueOffset + ValueBytes;

    /// <summary>The size of a separator with this cell's key.</summary>
    public int SeparatorLength => HeaderBytes + KeyFieldBytes + sizeof(ulong);

    public int Blob => Unsafe.ReadUnaligned<int>(start + HeaderBytes);

    public int BlobKeyLength => Unsafe.ReadUnaligned<int>(start + HeaderBytes + sizeof(int));

    public ReadOnlySpan<byte> InlineKey => new(start + HeaderBytes, *start);

    public Span<byte> InlineValue => new(start + ValueOffset, ValueBytes);

    public Node Child => new((byte*)Unsafe.ReadUnaligned<ulong>(start + HeaderBytes + KeyFieldBytes));

    private int KeyFieldBytes => IsBlob ? BlobKeyBytes : *start;

    private bool HasLongValue => start[1] == LongValueMark;

    private int ValueOffset => HeaderBytes + KeyFieldBytes + (HasLongValue ? sizeof(ushort) : 0);

    private int ValueBytes => HasLongValue ? Unsafe.ReadUnaligned<ushort>(start + HeaderBytes + KeyFieldBytes) : start[1];

    public static bool NeedsBlob(Item item) =>
        item.Key.Length >= BlobMark || HeaderBytes + sizeof(ushort) + item.Key.Length + item.Value.Length > MaxLength;

    public void SetChild(Node child) => Unsafe.WriteUnaligned(start + HeaderBytes + KeyFieldBytes, (ulong)child.Page);

    public void WriteInline(Item item)
    {
        WriteHeader((byte)item.Key.Length, item.Value.Length);
        item.Key.CopyTo(new Span<byte>(start + HeaderBytes, item.Key.Length));
        item.Value.CopyTo(InlineValue);
    }

    public void WriteBlob(int blob, int keyLength)
    {
        WriteHeader(BlobMark, 0);
        Unsafe.WriteUnaligned(start + HeaderBytes, blob);
        Unsafe.WriteUnaligned(start + HeaderBytes + sizeof(int), keyLength);
    }

    /// <summary>Writes a separator with the key of another cell.</summary>
    public void WriteSeparator(Cell key, Node child)
    {
        WriteHeader(*key.Start, sizeof(ulong));
        Unsafe.CopyBlockUnaligned(start + HeaderBytes, key.Start + HeaderBytes, (uint)key.KeyFieldBytes);
        SetChild(child);
    }

    /// <summary>Writes a separator with an empty key.</summary>
    public void WriteSeparator(Node child)
    {
        WriteHeader(0, sizeof(ulong));
        SetChild(child);
    }

    private void WriteHeader(byte keyLength, int valueLength)
    {
        *start = keyLength;
        start[1] = (byte)Math.Min(valueLength, LongValueMark);
        if (HasLongValue)
            Unsafe.WriteUnaligned(start + HeaderBytes + KeyFieldBytes, (ushort)valueLength);
    }
}

using System.Buffers;
using System.Buffers.Binary;
using System.Runtime.InteropServices;

namespace Grid.Formats.Rdb;

/// <summary>
/// The two encodings of a listpack value of exactly 16,378 or 2,097,146 bytes. They differ in the length of its size suffix, and a server
/// crashes when it reads the one that it does not write.
/// </summary>
internal enum ListpackDialect
{
    /// <summary>The encoding of Redis before 8.8 and Valkey before 9.1, whose suffix starts with an extra zero.</summary>
    Original,

    /// <summary>The encoding of Redis 8.8 and Valkey 9.1.</summary>
    Revised,
}

/// <summary>Builds one listpack at a time. Not thread-safe.</summary>
internal sealed class ListpackWriter(ListpackDialect dialect)
{
    private const int HeaderBytes = sizeof(uint) + sizeof(ushort);

    private readonly ArrayBufferWriter<byte> _bytes = new();
    private int _count;

    public int Length => _bytes.WrittenCount;

    /// <summary>Whether any listpack so far has a value that the dialects encode differently.</summary>
    public bool DependsOnDialect { get; private set; }

    public void Begin()
    {
        _bytes.ResetWrittenCount();
        _bytes.Write(stackalloc byte[HeaderBytes]);
        _count = 0;
    }

    public void Add(long number)
    {
        Span<byte> value = stackalloc byte[1 + sizeof(long)];
        BinaryPrimitives.WriteInt64LittleEndian(value[1..], number);
        (value[0], int size) = number switch
        {
            >= 0 and < 0x80 => ((byte)number, 0),
            >= short.MinValue and <= short.MaxValue => ((byte)0xF1, sizeof(short)),
            >= int.MinValue and <= int.MaxValue => ((byte)0xF3, sizeof(int)),
            _ => ((byte)0xF4, sizeof(long)),
        };
        Append(value[..(1 + size)], []);
    }

    public void Add(ReadOnlySpan<byte> text)
    {
        Span<byte> head = stackalloc byte[1 + sizeof(uint)];
        head[0] = 0xF0;
        BinaryPrimitives.WriteInt32LittleEndian(head[1..], text.Length);
        if (text.Length < 1 << 6)
            Append([(byte)(0x80 | text.Length)], text);
        else if (text.Length < 1 << 12)
            Append([(byte)(0xE0 | (text.Length >> 8)), (byte)text.Length], text);
        else
            Append(head, text);
    }

    /// <summary>Completes the listpack. The result is valid until the next <see cref="Begin"/>.</summary>
    public ReadOnlySpan<byte> End()
    {
        _bytes.Write([(byte)0xFF]);
        Span<byte> packed = MemoryMarshal.AsMemory(_bytes.WrittenMemory).Span;
        BinaryPrimitives.WriteInt32LittleEndian(packed, packed.Length);
        BinaryPrimitives.WriteUInt16LittleEndian(packed[sizeof(uint)..], (ushort)Math.Min(_count, ushort.MaxValue));
        return packed;
    }

    private void Append(ReadOnlySpan<byte> head, ReadOnlySpan<byte> text)
    {
        _bytes.Write(head);
        _bytes.Write(text);
        _count++;

        // The size follows in groups of 7 bits.
        int size = head.Length + text.Length;
        int groups = size switch { < 1 << 7 => 1, < 1 << 14 => 2, < 1 << 21 => 3, _ => 4 };
        if (size is (1 << 14) - 1 or (1 << 21) - 1)
        {
            DependsOnDialect = true;
            groups += dialect == ListpackDialect.Original ? 1 : 0;
        }

        Span<byte> tail = _bytes.GetSpan(groups);
        for (int i = 0; i < groups; i++)
            tail[i] = (byte)(((size >> (7 * (groups - 1 - i))) & 0x7F) | (i == 0 ? 0 : 0x80));
        _bytes.Advance(groups);
    }
}

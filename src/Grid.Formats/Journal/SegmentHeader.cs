using System.Buffers.Binary;
using System.IO.Hashing;
using System.Text;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;

namespace Grid.Formats.Journal;

/// <summary>
/// The header of a journal segment. The file gets its final name only after its first <see cref="BeginBytes"/> bytes are flushed, so a
/// crash cannot corrupt them. The magic number, version, length and checksum have the same positions in all versions, so a corrupt version
/// is not mistaken for a later one.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record SegmentHeader
{
    /// <summary>The current format version.</summary>
    public const int FormatVersion = 1;

    /// <summary>The maximum header size, in bytes.</summary>
    public const int BytesMax = 4096;

    private const int FixedBytes = 48;
    private const int BeginBytesAt = 32;

    /// <summary>The segment's number, from 1.</summary>
    public required long Sequence { get; init; }

    /// <summary>
    /// The valid length of the previous segment, or 0 for the first segment. Bytes beyond it were never reported as flushed.
    /// </summary>
    public required long PreviousBytes { get; init; }

    /// <summary>The size of the header plus the states of all live copies that follow it, in bytes.</summary>
    public long BeginBytes { get; init; }

    /// <summary>The cluster that owns the data.</summary>
    public required string Cluster { get; init; }

    private static ReadOnlySpan<byte> Magic => "GRIDJRNL"u8;

    /// <summary>Writes the header at the start of <paramref name="to"/>; <see cref="Seal"/> completes it.</summary>
    /// <exception cref="ArgumentException">The cluster's name is too long.</exception>
    public void Write(PooledBuffer to)
    {
        to.Write(Magic);
        to.WriteUInt32(FormatVersion);
        to.WriteUInt32(0);
        to.WriteInt64(Sequence);
        to.WriteInt64(PreviousBytes);
        to.WriteInt64(BeginBytes);
        to.WriteText(Cluster);
        to.WriteUInt64(0);
        if (to.Length > BytesMax)
            throw new ArgumentException($"The cluster name is too long for a journal segment: {Cluster.Length} characters.");
        BinaryPrimitives.WriteInt32LittleEndian(to.WritableSpan[12..], to.Length);
    }

    /// <summary>Sets <see cref="BeginBytes"/> to the length of <paramref name="begin"/> and adds the header checksum.</summary>
    public static void Seal(Span<byte> begin)
    {
        Span<byte> header = begin[..BinaryPrimitives.ReadInt32LittleEndian(begin[12..])];
        BinaryPrimitives.WriteInt64LittleEndian(header[BeginBytesAt..], begin.Length);
        BinaryPrimitives.WriteUInt64LittleEndian(header[^8..], XxHash3.HashToUInt64(header[..^8]));
    }

    /// <summary>Reads the header at the start of a segment.</summary>
    /// <param name="segment">At least the first <see cref="BytesMax"/> bytes of the file, or all of it.</param>
    /// <param name="length">The header size, in bytes.</param>
    /// <exception cref="JournalFormatException">The header is missing or corrupt, or a later release wrote it.</exception>
    public static SegmentHeader Read(ReadOnlySpan<byte> segment, out int length)
    {
        if (segment.Length < FixedBytes)
            throw new JournalFormatException(PayloadFault.Truncated, $"the header ends after {segment.Length} bytes", segment.Length);
        if (!segment.StartsWith(Magic))
            throw new JournalFormatException(PayloadFault.Corrupt, "the file is not a journal segment", 0);
        length = BinaryPrimitives.ReadInt32LittleEndian(segment[12..]);
        if (length < FixedBytes || length > Math.Min(segment.Length, BytesMax)
            || XxHash3.HashToUInt64(segment[..(length - 8)]) != BinaryPrimitives.ReadUInt64LittleEndian(segment[(length - 8)..]))
            throw new JournalFormatException(PayloadFault.Corrupt, "the header is corrupt", 12);
        uint version = BinaryPrimitives.ReadUInt32LittleEndian(segment[8..]);
        if (version > FormatVersion)
            throw new JournalFormatException(PayloadFault.Incompatible, $"format version {version}; this release reads up to {FormatVersion}", 8);
        SpanReader reader = new(segment[16..(length - 8)]);
        try
        {
            SegmentHeader header = new()
            {
                Sequence = reader.ReadInt64(),
                PreviousBytes = reader.ReadInt64(),
                BeginBytes = reader.ReadInt64(),
                Cluster = Encoding.UTF8.GetString(reader.ReadBytes()),
            };
            return header.PreviousBytes is >= 0 and <= int.MaxValue && header.BeginBytes is >= 0 and <= int.MaxValue
                ? header
                : throw new MalformedException($"invalid lengths: {header.PreviousBytes} bytes in the previous segment, {header.BeginBytes} initial bytes");
        }
        catch (MalformedException malformed)
        {
            throw new JournalFormatException(PayloadFault.Corrupt, malformed.Message, 16);
        }
    }
}

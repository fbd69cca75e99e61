using System.Buffers.Binary;
using System.IO.Compression;
using System.IO.Hashing;
using System.Text.Json;

namespace Grid.Server.Backups.Continuous;

/// <summary>A file with a few seconds of all shards' mutations. See src/docs/reference/formats.md for the layout.</summary>
/// <param name="Header">The decoded header.</param>
/// <param name="Bytes">The whole file.</param>
internal sealed record LogSegment(SegmentHeader Header, byte[] Bytes)
{
    private const int ChecksumAt = 8;
    private const int HeaderLengthAt = 16;
    private const int HeaderAt = 20;
    private const int MaxHeaderBytes = 64 << 20;

    /// <summary>Most headers, and the whole segments of a quiet cluster, take one request.</summary>
    private const int FirstReadBytes = 64 << 10;

    private static readonly JsonSerializerOptions Json = new(ManifestText.Json) { WriteIndented = false };

    /// <summary>The mutation files of all rounds, each of which has its own checksum.</summary>
    public ReadOnlyMemory<byte> Files => Bytes.AsMemory(HeaderEnd(Bytes));

    private static ReadOnlySpan<byte> Magic => "GRIDLOG1"u8;

    public static LogSegment Create(SegmentHeader header, ReadOnlySpan<byte> files)
    {
        using MemoryStream packed = new();
        using (GZipStream gzip = new(packed, CompressionLevel.Optimal, leaveOpen: true))
            JsonSerializer.Serialize(gzip, header, Json);
        byte[] bytes = new byte[HeaderAt + packed.Length + files.Length];
        Magic.CopyTo(bytes);
        BinaryPrimitives.WriteInt32LittleEndian(bytes.AsSpan(HeaderLengthAt), (int)packed.Length);
        packed.ToArray().CopyTo(bytes, HeaderAt);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(ChecksumAt), ChecksumOf(bytes));
        files.CopyTo(bytes.AsSpan(HeaderEnd(bytes)));
        return new LogSegment(header, bytes);
    }

    /// <exception cref="BackupException">The segment is missing or corrupt.</exception>
    public static async Task<LogSegment> ReadAsync(BackupDirectory directory, long number, CancellationToken cancellation)
    {
        (SegmentHeader header, byte[] start) = await ReadStartAsync(directory, number, cancellation);
        int length = HeaderEnd(start) + header.Rounds.Sum(static round => round.Files.Sum(static file => file.Bytes));
        return new LogSegment(header, await ExtendAsync(directory, BackupNames.Segment(number), start, length, cancellation));
    }

    /// <inheritdoc cref="ReadAsync"/>
    public static async Task<SegmentHeader> ReadHeaderAsync(BackupDirectory directory, long number, CancellationToken cancellation) =>
        (await ReadStartAsync(directory, number, cancellation)).Header;

    /// <summary>Returns the numbers of the stored segments in ascending order.</summary>
    public static async Task<long[]> ListAsync(BackupDirectory directory, CancellationToken cancellation) =>
        [.. (await directory.Store.ListAsync(BackupNames.SegmentPrefix, cancellation)).Select(BackupNames.SegmentOf).OfType<long>().Order()];

    private static int HeaderEnd(byte[] bytes) => HeaderAt + BinaryPrimitives.ReadInt32LittleEndian(bytes.AsSpan(HeaderLengthAt));

    private static ulong ChecksumOf(byte[] bytes) => XxHash3.HashToUInt64(bytes.AsSpan(HeaderLengthAt..HeaderEnd(bytes)));

    private static async Task<(SegmentHeader Header, byte[] Start)> ReadStartAsync(
        BackupDirectory directory, long number, CancellationToken cancellation)
    {
        string name = BackupNames.Segment(number);
        byte[] start = new byte[FirstReadBytes];
        start = start[..await directory.ReadRangeAsync(name, 0, start, cancellation)];
        if (start.Length < HeaderAt || !start.AsSpan().StartsWith(Magic) || HeaderEnd(start) is < HeaderAt or > MaxHeaderBytes)
            throw new BackupException($"{name} is corrupt, or was written by a newer version of grid");
        start = await ExtendAsync(directory, name, start, HeaderEnd(start), cancellation);
        if (BinaryPrimitives.ReadUInt64LittleEndian(start.AsSpan(ChecksumAt)) != ChecksumOf(start))
            throw new BackupException($"{name} is corrupt: checksum mismatch");
        try
        {
            await using GZipStream gzip = new(new MemoryStream(start, HeaderAt, HeaderEnd(start) - HeaderAt), CompressionMode.Decompress);
            SegmentHeader? header = await JsonSerializer.DeserializeAsync<SegmentHeader>(gzip, Json, cancellation);
            return header?.Number == number ? (header, start) : throw new BackupException($"{name} contains segment {header?.Number}");
        }
        catch (Exception invalid) when (invalid is JsonException or InvalidDataException)
        {
            throw new BackupException($"{name} is corrupt: its header is invalid", invalid);
        }
    }

    /// <summary>Reads more of a file, so that the result has at least its first <paramref name="length"/> bytes.</summary>
    private static async Task<byte[]> ExtendAsync(
        BackupDirectory directory, string name, byte[] start, int length, CancellationToken cancellation)
    {
        if (start.Length >= length)
            return start;
        byte[] bytes = new byte[length];
        start.CopyTo(bytes, 0);
        int read = await directory.ReadRangeAsync(name, start.Length, bytes.AsMemory(start.Length), cancellation);
        return start.Length + read == length ? bytes : throw new BackupException($"{name} is corrupt: it is truncated");
    }
}

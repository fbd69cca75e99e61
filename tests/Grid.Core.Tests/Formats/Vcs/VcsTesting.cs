using System.Buffers;
using Grid.Formats.Lz4;
using Grid.Formats.Vcs;
using Xunit;

namespace Grid.Core.Tests.Formats.Vcs;

/// <summary>The result of reading a whole payload.</summary>
internal sealed record VcsOutcome(byte[] Output, VcsError? Error, VcsEncoding Encoding, int BytesLeft);

internal static class VcsTesting
{
    /// <summary>The offsets of the descriptor bytes and the first block of an LZ4 frame.</summary>
    public const int FlagsAt = 11, BlockSizeAt = 12, HeaderChecksumAt = 13, FirstBlockAt = 14;

    public static byte[] Frame(
        ReadOnlySpan<byte> content,
        VcsStreamKind kind = VcsStreamKind.Snapshot,
        Lz4FrameSettings? settings = null)
    {
        ArrayBufferWriter<byte> sink = new();
        using VcsFrameWriter writer = new(sink, kind, settings ?? Lz4FrameSettings.For(kind));
        writer.Write(content);
        writer.Finish();
        return sink.WrittenSpan.ToArray();
    }

    public static VcsOutcome Read(byte[] payload, VcsReaderOptions? options = null, VcsStreamKind kind = VcsStreamKind.Snapshot) =>
        Read([payload.AsMemory()], options, kind);

    /// <summary>Reads the pieces in order, then validates the end of the payload.</summary>
    public static VcsOutcome Read(
        IEnumerable<ReadOnlyMemory<byte>> pieces,
        VcsReaderOptions? options = null,
        VcsStreamKind kind = VcsStreamKind.Snapshot,
        bool nothingMayFollow = true)
    {
        using VcsFrameReader reader = new(kind, options);
        ArrayBufferWriter<byte> output = new();
        int left = 0;
        try
        {
            foreach (ReadOnlyMemory<byte> piece in pieces)
            {
                ReadOnlySpan<byte> input = piece.Span;
                VcsReadStatus status;
                while ((status = reader.Read(ref input, out ReadOnlySpan<byte> produced)) == VcsReadStatus.Produced)
                    output.Write(produced);
                Assert.True(reader.IsFrameEnded == (status == VcsReadStatus.FrameEnd), "IsFrameEnded contradicts the status.");
                left += input.Length;
            }

            if (nothingMayFollow)
                reader.ValidateEnd(new byte[left]);
            else
                reader.ValidateFrameEnd();
            Assert.Equal(output.WrittenCount, reader.BytesProduced);
            return new VcsOutcome(output.WrittenSpan.ToArray(), null, reader.Encoding, left);
        }
        catch (VcsFormatException e)
        {
            ReadOnlyMemory<byte> more = new byte[1];
            VcsFormatException again = Assert.Throws<VcsFormatException>(() =>
            {
                ReadOnlySpan<byte> input = more.Span;
                reader.Read(ref input, out _);
            });
            Assert.Equal(e.Error, again.Error);
            Assert.Equal(e.Message, again.Message);
            return new VcsOutcome(output.WrittenSpan.ToArray(), e.Error, reader.Encoding, left);
        }
    }

    /// <summary>Returns the size and stored flag of each block, parsed from the format description without Grid code.</summary>
    public static List<(int Length, bool Stored)> Blocks(ReadOnlySpan<byte> payload)
    {
        List<(int, bool)> blocks = [];
        bool blockChecksum = (payload[FlagsAt] & 0x10) != 0;
        ReadOnlySpan<byte> rest = payload[FirstBlockAt..];
        while (true)
        {
            uint size = BitConverter.ToUInt32(rest);
            rest = rest[4..];
            if (size == 0)
                return blocks;
            int length = (int)(size & 0x7FFF_FFFF);
            blocks.Add((length, size > 0x7FFF_FFFF));
            rest = rest[(length + (blockChecksum ? 4 : 0))..];
            if (rest.Length < 4)
                return blocks;
        }
    }
}

using System.Buffers;
using Grid.Core.Tests.Formats.Vcs;
using Grid.Formats;
using Grid.Formats.Lz4;
using Grid.Formats.Vcs;
using K4os.Compression.LZ4.Streams;
using Xunit;

namespace Grid.Core.Tests.Formats.Lz4;

public sealed class Lz4EffortTests
{
    private const int BlockBytes = 64 << 10;

    [Fact]
    public void The_effort_can_change_within_a_frame_that_any_decoder_reads()
    {
        Random random = new(1);
        Lz4Effort[] efforts = [.. Enumerable.Range(0, 40).Select(_ => (Lz4Effort)random.Next(3))];
        byte[] content = Samples.Text(efforts.Length * BlockBytes, seed: 1);

        byte[] frame = Write(content, block => efforts[block]);

        Assert.Equal(efforts.Select(static effort => effort == Lz4Effort.None), VcsTesting.Blocks(frame).Select(static block => block.Stored));
        Assert.Equal(content, VcsTesting.Read(frame).Output);
        using MemoryStream decoded = new();
        using (LZ4DecoderStream independent = LZ4Stream.Decode(new MemoryStream(frame[VcsEnvelope.Length..])))
            independent.CopyTo(decoded);
        Assert.Equal(content, decoded.ToArray());
    }

    /// <summary>The decoder skips the history for stored blocks, but other encoders, such as that of 0.2.0, refer back to them.</summary>
    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void A_compressed_block_can_refer_to_the_end_of_a_run_of_stored_blocks(int storedBlocks)
    {
        byte[] stored = Samples.RandomBytes(storedBlocks * 40_000, seed: 1);
        byte[] repeated = stored[^Math.Min(stored.Length, 60_000)..][..5000];
        ArrayBufferWriter<byte> sink = new();
        using VcsFrameWriter writer = new(sink, VcsStreamKind.Snapshot, Lz4FrameSettings.Snapshot) { Effort = Lz4Effort.Full };
        foreach (byte[] block in stored.Chunk(40_000).Append(repeated))
        {
            writer.Write(block);
            writer.Flush();
        }

        writer.Finish();

        byte[] frame = sink.WrittenSpan.ToArray();
        Assert.Equal(storedBlocks, VcsTesting.Blocks(frame).Count(static block => block.Stored));
        Assert.Equal([.. stored, .. repeated], VcsTesting.Read(frame).Output);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public void Writes_of_any_size_can_alternate_between_storing_and_compressing(int seed)
    {
        Random random = new(seed);
        byte[] content = Samples.Text(2 << 20, seed);
        ArrayBufferWriter<byte> sink = new();
        using VcsFrameWriter writer = new(sink, VcsStreamKind.Snapshot, Lz4FrameSettings.Snapshot);
        for (int at = 0, length; at < content.Length; at += length)
        {
            length = Math.Min(content.Length - at, 1 + random.Next(1 << random.Next(19)));
            writer.Effort = (Lz4Effort)random.Next(3);
            writer.Write(content.AsSpan(at, length));
        }

        writer.Finish();

        Assert.Equal(content, VcsTesting.Read(sink.WrittenSpan.ToArray()).Output);
    }

    /// <summary>The writer and the decoder compute the checksums of four stored blocks together.</summary>
    [Fact]
    public void A_flipped_bit_is_found_in_each_block_of_a_long_stored_run()
    {
        byte[] content = Samples.RandomBytes((9 * BlockBytes) + 3, seed: 1);
        ArrayBufferWriter<byte> sink = new();
        using VcsFrameWriter writer = new(sink, VcsStreamKind.Snapshot, new Lz4FrameSettings(BlockChecksum: true, ContentChecksum: false));
        writer.Effort = Lz4Effort.None;
        writer.Write(content);
        writer.Finish();
        byte[] frame = sink.WrittenSpan.ToArray();
        Assert.Equal(content, VcsTesting.Read(frame).Output);

        int end = frame.Length - sizeof(uint);
        foreach ((int length, _) in Enumerable.Reverse(VcsTesting.Blocks(frame)))
        {
            byte[] corrupt = [.. frame];
            corrupt[end - (length / 2)] ^= 1;
            Assert.Contains("checksum", Assert.ThrowsAny<PayloadException>(() => ReadAll(corrupt)).Message, StringComparison.Ordinal);
            end -= length + (2 * sizeof(uint));
        }

        static void ReadAll(ReadOnlySpan<byte> input)
        {
            using VcsFrameReader reader = new(VcsStreamKind.Snapshot);
            while (reader.Read(ref input, out _) == VcsReadStatus.Produced)
            {
                // Only the verification matters.
            }
        }
    }

    [Theory]
    [InlineData(Lz4Effort.Normal, true)]
    [InlineData(Lz4Effort.Full, false)]
    public void Full_effort_does_not_pause_after_incompressible_content(Lz4Effort effort, bool isLastStored)
    {
        byte[] content = [.. Samples.RandomBytes(8 * BlockBytes, seed: 1), .. Samples.Text(BlockBytes, seed: 1)];

        Assert.Equal(isLastStored, VcsTesting.Blocks(Write(content, _ => effort))[^1].Stored);
    }

    private static byte[] Write(byte[] content, Func<int, Lz4Effort> effortOfBlock)
    {
        ArrayBufferWriter<byte> sink = new();
        using VcsFrameWriter writer = new(sink, VcsStreamKind.Snapshot, Lz4FrameSettings.Snapshot);
        for (int block = 0; block < content.Length / BlockBytes; block++)
        {
            writer.Effort = effortOfBlock(block);
            writer.Write(content.AsSpan(block * BlockBytes, BlockBytes));
        }

        writer.Finish();
        return sink.WrittenSpan.ToArray();
    }
}

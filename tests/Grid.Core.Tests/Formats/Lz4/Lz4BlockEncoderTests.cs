using Grid.Formats.Lz4;
using Grid.Harness.Bench.Sync;
using K4os.Compression.LZ4;
using Xunit;

namespace Grid.Core.Tests.Formats.Lz4;

/// <summary>Decodes Grid's LZ4 blocks with an independent implementation.</summary>
public sealed class Lz4BlockEncoderTests
{
    private const int HistoryBytes = 64 << 10;

    public static TheoryData<int> Seeds => [.. Enumerable.Range(0, 12)];

    [Theory]
    [MemberData(nameof(Seeds))]
    public void Blocks_of_any_size_decode_with_what_came_before_them(int seed)
    {
        Random random = new(seed);
        byte[] content = (seed % 3) switch
        {
            0 => Samples.Text(3 << 20, seed),
            1 => Samples.Mixed(3 << 20, seed),
            _ => [.. Samples.Text(1 << 20, seed), .. Samples.RandomBytes(1 << 20, seed), .. new byte[300_000], .. Samples.Text(1 << 20, seed)],
        };
        int longest = seed % 2 == 0 ? HistoryBytes : 3000;
        using Lz4BlockEncoder encoder = new();
        byte[] decoded = new byte[content.Length];
        for (int at = 0; at < content.Length;)
        {
            int length = Math.Min(random.Next(1, longest + 1), content.Length - at);
            Append(encoder, content.AsSpan(at, length));
            byte[] target = new byte[Lz4BlockCompressor.OutputBytesMax(length)];
            (int encoded, bool stored) = encoder.Encode(target);
            Decode(target.AsSpan(0, encoded), stored, decoded, at, length);
            at += length;
        }

        Assert.True(content.AsSpan().SequenceEqual(decoded));
    }

    [Fact]
    public void Nothing_is_written_beyond_the_worst_case_size_of_a_block()
    {
        const byte canary = 0xA5;
        Lz4BlockCompressor compressor = new();
        for (int length = 1; length < 700; length++)
        {
            byte[] block = length % 2 == 0 ? Samples.RandomBytes(length, length) : Samples.Mixed(length, length);
            int room = Lz4BlockCompressor.OutputBytesMax(length);
            byte[] around = new byte[room + 128];
            around.AsSpan().Fill(canary);
            compressor.Reset();
            int encoded = compressor.Encode(Pad(block), 0, length, around.AsSpan(64, room));
            Assert.InRange(encoded, 1, room);
            Assert.DoesNotContain(around[..64], b => b != canary);
            Assert.DoesNotContain(around[(64 + room)..], b => b != canary);
            byte[] decoded = new byte[length];
            Assert.Equal(length, LZ4Codec.Decode(around.AsSpan(64, encoded), decoded));
            Assert.Equal(block, decoded);
        }
    }

    [Fact]
    public void An_empty_block_is_one_token_without_anything()
    {
        byte[] target = new byte[Lz4BlockCompressor.OutputBytesMax(0)];
        Assert.Equal((1, 0), (new Lz4BlockCompressor().Encode(Pad([]), 0, 0, target), target[0]));
    }

    /// <summary>Models a snapshot: records in key hash order, which share words but are unrelated to their neighbors.</summary>
    [Theory]
    [InlineData('T')]
    [InlineData('J')]
    public void Scattered_JSON_records_shrink_to_at_most_52_percent(char name)
    {
        DataSet records = DataSet.All.Single(set => set.Name == name);
        byte[] value = new byte[DataSet.ValueBytesMax];
        byte[] block = new byte[1 << 20];
        for (int at = 0, i = 0; at < block.Length; i++)
        {
            int length = Math.Min(records.WriteValue(i * 7919 % records.Records, value), block.Length - at);
            value.AsSpan(0, length).CopyTo(block.AsSpan(at));
            at += length;
        }

        byte[] target = new byte[Lz4BlockCompressor.OutputBytesMax(block.Length)];
        int encoded = new Lz4BlockCompressor().Encode(Pad(block), 0, block.Length, target);
        Assert.InRange(encoded, 1, block.Length * 52 / 100);
    }

    [Fact]
    public void Discarded_history_is_not_referenced()
    {
        byte[] text = Samples.Text(1000, 3);
        using Lz4BlockEncoder encoder = new();
        byte[] first = new byte[2000];
        byte[] again = new byte[2000];
        Append(encoder, text);
        (int length, _) = encoder.Encode(first);
        encoder.Reset();
        Append(encoder, text);
        Assert.Equal((length, false), encoder.Encode(again));
        Assert.Equal(first[..length], again[..length]);
    }

    /// <summary>Lengths around the encoder's vector sizes and the format's limits, with matches that reach the block's end.</summary>
    [Theory]
    [MemberData(nameof(Seeds))]
    public void Generated_repetitions_decode_and_do_not_depend_on_the_padding(int seed)
    {
        Random random = new(seed);
        Lz4BlockCompressor compressor = new();
        for (int round = 0; round < 500; round++)
        {
            int length = random.Next(1, round % 2 == 0 ? 200 : 4000);
            byte[] continued = Repetitions(random, length + Lz4BlockCompressor.PaddingBytes);
            byte[] encoded = Encode(continued, length);
            Assert.Equal(encoded, Encode(Pad(continued[..length]), length));

            // With a target of the exact size, the decoder also enforces the format's rules for the end of a block.
            byte[] decoded = new byte[length];
            Assert.Equal(length, LZ4Codec.Decode(encoded, decoded));
            Assert.Equal(continued[..length], decoded);
        }

        byte[] Encode(byte[] buffer, int length)
        {
            byte[] target = new byte[Lz4BlockCompressor.OutputBytesMax(length)];
            compressor.Reset();
            return target[..compressor.Encode(buffer, 0, length, target)];
        }
    }

    [Fact]
    public void Content_with_any_short_period_has_anchors()
    {
        Random random = new(1);
        byte[] target = new byte[Lz4BlockCompressor.OutputBytesMax(HistoryBytes)];
        for (int round = 0; round < 200; round++)
        {
            byte[] pattern = random.GetItems<byte>([0, 1, 2, 255], 1 + (round % 20));
            byte[] block = [.. Enumerable.Range(0, HistoryBytes).Select(at => pattern[at % pattern.Length])];
            Assert.InRange(new Lz4BlockCompressor().Encode(Pad(block), 0, block.Length, target), 1, block.Length / 50);
        }
    }

    [Fact]
    public void Arguments_that_would_read_outside_the_buffer_are_rejected()
    {
        Lz4BlockCompressor compressor = new();
        byte[] block = Samples.Text(1000, 3);
        byte[] target = new byte[2000];
        Assert.Throws<ArgumentOutOfRangeException>(() => compressor.Encode(block, 0, block.Length, target));
        compressor.Encode(Pad(block), 0, block.Length, target);
        Assert.Throws<ArgumentOutOfRangeException>(() => compressor.Encode(Pad(block), 0, block.Length, target));
    }

    private static byte[] Pad(byte[] block) => [.. block, .. new byte[Lz4BlockCompressor.PaddingBytes]];

    private static byte[] Repetitions(Random random, int length)
    {
        byte[] content = new byte[length];
        random.NextBytes(content);
        for (int at = 1 + NextLength(); at < length; at += NextLength())
        {
            int distance = random.Next(1, at + 1);
            for (int end = Math.Min(at + NextLength(), length); at < end; at++)
                content[at] = content[at - distance];
        }

        return content;

        int NextLength() => random.Next(random.Next(8) == 0 ? 600 : 40);
    }

    private static void Append(Lz4BlockEncoder encoder, ReadOnlySpan<byte> content)
    {
        while (content.Length > 0)
            content = content[encoder.Append(content)..];
    }

    private static void Decode(ReadOnlySpan<byte> block, bool stored, byte[] decoded, int at, int length)
    {
        if (stored)
        {
            Assert.Equal(length, block.Length);
            block.CopyTo(decoded.AsSpan(at));
            return;
        }

        int history = Math.Min(at, HistoryBytes);
        Assert.Equal(length, LZ4Codec.Decode(block, decoded.AsSpan(at, length), decoded.AsSpan(at - history, history)));
    }
}

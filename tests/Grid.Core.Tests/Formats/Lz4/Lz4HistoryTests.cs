using System.Text;
using CsCheck;
using Grid.Formats.Buffers;
using Grid.Formats.Lz4;
using Grid.Harness.Bench.Sync;
using Grid.Replication.Links;
using Grid.Replication.Time;
using K4os.Compression.LZ4.Streams;
using Xunit;

namespace Grid.Core.Tests.Formats.Lz4;

/// <summary>Tests frames that are flushed after every command, whose blocks refer to earlier commands.</summary>
public sealed class Lz4HistoryTests
{
    private const int EnvelopeBytes = 7;

    /// <summary>The bodies of three items, as version 0.6.0 sends them.</summary>
    private static readonly string[] Golden =
    [
        "5643530101000204224D185040C04A0000807B226F72646572223A302C22737461747573223A2273686970706564222C22636172726965" +
            "72223A2270617263656C2073657276696365222C2263757272656E6379223A22455552227DC7EA6D2F",
        "16000000AF7B226F72646572223A314A0026703A22455552227DB8D0DD4D",
        "10000000054A001F324A0026703A22455552227D9D7FC5F1",
    ];

    [Fact]
    public void The_golden_items_decode_one_by_one()
    {
        using CommandUnpacker unpacker = new(itemBytesMax: 1 << 10);
        foreach ((int number, string item) in Golden.Index())
        {
            string expected = $$"""{"order":{{number}},"status":"shipped","carrier":"parcel service","currency":"EUR"}""";
            Assert.Equal(expected, Encoding.UTF8.GetString(unpacker.Unpack(Convert.FromHexString(item))));
        }
    }

    [Fact]
    public void Items_of_any_sizes_decode_at_once_whenever_either_side_was_idle()
    {
        Gen<int> sizes = Gen.Frequency((30, Gen.Int[1, 3000]), (3, Gen.Int[3000, 40_000]), (1, Gen.Int[60_000, 140_000]));
        Gen.Select(sizes.Array[1, 200], Gen.Int).Sample(AssertRoundTrip, iter: 100, threads: 1);
    }

    [Fact]
    public void Single_orders_shrink_to_55_percent()
    {
        using CommandPacker packer = new(checksums: true);
        foreach (byte[] order in Orders())
            Pack(packer, order);

        Assert.InRange(100.0 * packer.WireBytes / packer.RawBytes, 40, 55);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void The_windows_of_small_blocks_grow_from_16_to_128_KiB(bool isRepetitive)
    {
        using Lz4BlockEncoder encoder = new();
        using Lz4Window window = new(linked: true);
        byte[] block = new byte[Lz4BlockCompressor.OutputBytesMax(DataSet.ValueBytesMax)];
        List<int> capacities = [];
        foreach (byte[] order in Orders())
        {
            byte[] content = isRepetitive ? new byte[order.Length] : order;
            encoder.Append(content);
            Assert.True(window.TryDecode(block.AsSpan(0, encoder.Encode(block).Length), 64 << 10, out ReadOnlySpan<byte> decoded));
            Assert.True(decoded.SequenceEqual(content));
            capacities.Add(Math.Max(encoder.Capacity, window.Capacity));
        }

        Assert.Equal((16 << 10, 128 << 10), (capacities[0], capacities.Max()));
    }

    private static void AssertRoundTrip(int[] sizes, int seed)
    {
        Random random = new(seed);
        using CommandPacker packer = new(checksums: true);
        using CommandUnpacker unpacker = new(itemBytesMax: 1 << 20);
        using MemoryStream sent = new(), frame = new(), decoded = new();
        foreach (int size in sizes)
        {
            byte[] content = Mix(random, size, sent.GetBuffer().AsSpan(0, (int)sent.Length));
            byte[] item = Pack(packer, content);
            Assert.True(unpacker.Unpack(item).SequenceEqual(content));
            sent.Write(content);
            frame.Write(item);
            Action<long>? shrink = random.Next(40) switch { 0 => packer.ShrinkIfIdle, 1 => unpacker.ShrinkIfIdle, _ => null };
            shrink?.Invoke(0);
            shrink?.Invoke(Idleness.IdleMs);
        }

        // With an end mark, an independent reader accepts the frame.
        frame.Write(new byte[sizeof(uint)]);
        frame.Position = EnvelopeBytes;
        using Stream oracle = LZ4Stream.Decode(frame);
        oracle.CopyTo(decoded);
        Assert.True(decoded.ToArray().AsSpan().SequenceEqual(sent.ToArray()));
    }

    /// <summary>Returns runs of random bytes, of zeros, and of earlier content from within and beyond the match distance.</summary>
    private static byte[] Mix(Random random, int size, ReadOnlySpan<byte> earlier)
    {
        byte[] content = new byte[size];
        for (Span<byte> rest = content; !rest.IsEmpty;)
        {
            Span<byte> run = rest[..random.Next(1, rest.Length + 1)];
            ReadOnlySpan<byte> source = earlier[^random.Next(Math.Min(earlier.Length, 70_000))..];
            if (random.Next(4) == 0)
                random.NextBytes(run);
            else
                source[..Math.Min(source.Length, run.Length)].CopyTo(run);
            rest = rest[run.Length..];
        }

        return content;
    }

    private static IEnumerable<byte[]> Orders()
    {
        DataSet orders = DataSet.All.Single(static set => set.Name == 'J');
        byte[] value = new byte[DataSet.ValueBytesMax];
        return Enumerable.Range(0, 1000).Select(index => value[..orders.WriteValue(index * 997, value)]);
    }

    private static byte[] Pack(CommandPacker packer, byte[] content)
    {
        PooledBuffer item = PooledBuffer.Rent(content.Length);
        packer.Pack(content, item);
        byte[] bytes = item.Span.ToArray();
        item.Release();
        return bytes;
    }
}

using Grid.Formats;
using Grid.Formats.Buffers;
using Grid.Formats.Mutations;
using Grid.Formats.Snapshots;
using Xunit;

namespace Grid.Core.Tests.Formats;

/// <summary>Tests mutation files against the layout in src/docs/reference/formats.md.</summary>
public sealed class MutationFileTests
{
    private static readonly MutationFileHead Head = new(7, new Guid("00112233-4455-6677-8899-aabbccddeeff"), new LogPosition(2, 10));

    [Fact]
    public void The_layout_is_this_one()
    {
        string expected =
            "475249444D555431" + "0700000000000000" + "33221100554477668899AABBCCDDEEFF" + "0200000000000000" + "0A00000000000000"
            + "0200000000000000" + "02000000" + "12000000" + "03000101" + "0000000000000000" + "6B76" + "0400016B"
            + "0300000000000000" + "01000000" + "01000000" + "01"
            + "0000000000000000" + "00000000" + "08000000" + "6011790D069C6F40";
        Assert.Equal(expected, Convert.ToHexString(Write(SnapshotCodec.None)));
    }

    [Theory]
    [InlineData(SnapshotCodec.None)]
    [InlineData(SnapshotCodec.Lz4)]
    [InlineData(SnapshotCodec.Zstd)]
    public void Any_split_gives_the_same_mutations(SnapshotCodec codec)
    {
        byte[] file = Write(codec);
        string whole = Read(file, file.Length);
        Assert.Equal("Set 2:11 k=v, Delete 2:12 k=, Barrier 3:13 =", whole);
        for (int piece = 1; piece < file.Length; piece++)
            Assert.Equal(whole, Read(file, piece));
    }

    [Theory]
    [InlineData(SnapshotCodec.None)]
    [InlineData(SnapshotCodec.Lz4)]
    [InlineData(SnapshotCodec.Zstd)]
    public void A_corrupt_truncated_or_oversized_file_is_rejected(SnapshotCodec codec)
    {
        byte[] file = Write(codec);
        for (int at = 0; at < file.Length; at++)
        {
            byte[] corrupt = [.. file];
            corrupt[at] ^= 0x10;
            if (codec == SnapshotCodec.Zstd)
                ExpectFoundOrHarmless(corrupt, file);
            else
                Assert.ThrowsAny<PayloadException>(() => Read(corrupt, corrupt.Length));
            Assert.ThrowsAny<PayloadException>(() => Read(file[..at], file.Length));
        }

        Assert.ThrowsAny<PayloadException>(() => Read([.. file, 0], file.Length));
    }

    [Fact]
    public void A_later_format_version_is_distinguished_from_corruption()
    {
        byte[] file = Write(SnapshotCodec.None);
        file[7] = (byte)'2';
        MutationFileException refused = Assert.Throws<MutationFileException>(() => Read(file, file.Length));
        Assert.Equal(PayloadFault.Incompatible, refused.Fault);
        Assert.Contains("format version '2'", refused.Message);
    }

    /// <summary>Allows harmless corruption, because some bits of a Zstandard header have no effect on a short frame.</summary>
    private static void ExpectFoundOrHarmless(byte[] corrupt, byte[] file)
    {
        try
        {
            Assert.Equal(Read(file, file.Length), Read(corrupt, corrupt.Length));
        }
        catch (PayloadException)
        {
        }
    }

    private static byte[] Write(SnapshotCodec codec)
    {
        Span<byte> log = stackalloc byte[100];
        int length = Mutation.WriteSet(log, 0, "k"u8, "v"u8, 0);
        length += Mutation.WriteDelete(log[length..], 0, "k"u8);
        PooledBuffer target = PooledBuffer.Rent(1000);
        using MutationFileWriter writer = new(codec);
        writer.Begin(Head, target);
        writer.Write(2, 2, log[..length], target);
        writer.Write(3, 1, log[..Mutation.WriteBarrier(log)], target);
        writer.End(target);
        Assert.Equal(3, writer.Count);
        byte[] file = target.Span.ToArray();
        target.Release();
        return file;
    }

    private static string Read(byte[] file, int piece)
    {
        List<string> found = [];
        using MutationFileReader reader = new((in mutation, at) => found.Add($"{mutation.Kind} {at} {System.Text.Encoding.UTF8.GetString(mutation.Key)}={System.Text.Encoding.UTF8.GetString(mutation.Value)}"));
        for (int at = 0; at < file.Length; at += piece)
            reader.Feed(file.AsSpan(at, Math.Min(piece, file.Length - at)));
        reader.Complete();
        Assert.Equal(Head, reader.Head);
        Assert.Equal(new LogPosition(3, 13), reader.Position);
        return string.Join(", ", found);
    }
}

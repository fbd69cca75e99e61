using System.IO.Hashing;
using System.Runtime.Intrinsics;
using Grid.Formats.Lz4;
using Xunit;

namespace Grid.Core.Tests.Formats.Lz4;

/// <summary>Compares Grid's xxHash32 with that of .NET.</summary>
public sealed class Lz4ChecksumTests
{
    [Fact]
    public void Content_of_any_length_has_the_standard_checksum()
    {
        byte[] content = Samples.RandomBytes(200, seed: 1);
        for (int length = 0; length <= content.Length; length++)
            Assert.Equal(XxHash32.HashToUInt32(content.AsSpan(0, length)), Lz4Checksum.Of(content.AsSpan(0, length)));
    }

    [Fact]
    public void Four_blocks_of_any_lengths_have_their_standard_checksums()
    {
        Random random = new(1);
        for (int round = 0; round < 500; round++)
        {
            byte[][] blocks = [.. Enumerable.Range(0, 4).Select(_ => Samples.RandomBytes(round / 4 + random.Next(40), random.Next()))];
            uint[] expected = [.. blocks.Select(static block => XxHash32.HashToUInt32(block))];
            Assert.Equal(Vector128.Create(expected), Lz4Checksum.OfFour(blocks[0], blocks[1], blocks[2], blocks[3]));
        }
    }

    [Fact]
    public void The_checksum_does_not_depend_on_how_the_content_is_divided()
    {
        Random random = new(1);
        byte[] content = Samples.RandomBytes(20_000, seed: 2);
        Lz4Checksum checksum = new();
        for (int at = 0; at < content.Length;)
        {
            int length = Math.Min(random.Next(40), content.Length - at);
            checksum.Append(content.AsSpan(at, length));
            at += length;
            Assert.Equal(XxHash32.HashToUInt32(content.AsSpan(0, at)), checksum.Value);
        }
    }
}

using System.IO.Hashing;
using Grid.Formats.Checksums;
using Xunit;

namespace Grid.Core.Tests.Formats.Checksums;

public sealed class Xxh3Tests
{
    [Fact]
    public void Every_length_has_the_hash_of_the_library()
    {
        byte[] content = Samples.RandomBytes(300_000, seed: 1);
        foreach (int length in Enumerable.Range(0, 3300).Concat([65_535, 65_536, 65_537, 262_136]))
        {
            ReadOnlySpan<byte> input = content.AsSpan(length % 61, length);
            Assert.Equal((length, XxHash3.HashToUInt64(input)), (length, Xxh3.Hash(input)));
        }
    }
}

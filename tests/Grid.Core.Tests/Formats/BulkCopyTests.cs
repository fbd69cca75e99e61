using Grid.Formats.Buffers;
using Xunit;

namespace Grid.Core.Tests.Formats;

public sealed class BulkCopyTests
{
    [Fact]
    public void A_copy_of_any_length_writes_exactly_its_bytes()
    {
        byte[] content = Samples.RandomBytes(400, seed: 1);
        for (int length = 0; length <= 300; length++)
        {
            byte[] source = content[(length % 7)..][..length], target = new byte[length + 2];
            BulkCopy.Copy(source, target.AsSpan(1));
            Assert.Equal([0, .. source, 0], target);
        }
    }

    [Fact]
    public void A_target_that_is_too_short_is_rejected_before_anything_is_written()
    {
        byte[] target = new byte[255];
        Assert.Throws<ArgumentOutOfRangeException>(() => BulkCopy.Copy(Samples.RandomBytes(256, seed: 1), target));
        Assert.Equal(new byte[255], target);
    }
}

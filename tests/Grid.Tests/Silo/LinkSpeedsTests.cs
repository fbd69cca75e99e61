using Grid.Silo.FullSync;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Tests which links count as faster than compression.</summary>
public sealed class LinkSpeedsTests
{
    private const int ChunkBytes = 512 << 10;
    private const int BurstBytes = 256 << 10;

    private readonly FakeTimeProvider _time = new();

    [Theory]
    [InlineData(1, 1, false)]
    [InlineData(1, 2, false)]
    [InlineData(10, 2, true)]
    [InlineData(10, 8, false)]
    [InlineData(25, 8, true)]
    public void More_threads_need_a_faster_link(int gigabits, int threads, bool isStoringFaster)
    {
        LinkSpeeds speeds = new(threads, _time);

        Transfer(speeds, LinkSpeeds.AlwaysCompressedBytes, gigabits);

        Assert.Equal(isStoringFaster, speeds.IsStoringFaster("b"));
        Assert.False(speeds.IsFast("c"));
    }

    [Fact]
    public void A_burst_does_not_make_a_slow_link_fast()
    {
        LinkSpeeds speeds = new(threads: 1, _time);

        for (int bytes = 1 << 10; bytes <= ChunkBytes; bytes += 1 << 10)
            speeds.OnTransferred("b", bytes, TimeOf(Math.Max(bytes - BurstBytes, 100), gigabits: 1));

        Assert.False(speeds.IsFast("b"));
    }

    /// <summary>The two silos' clocks can run at slightly different rates.</summary>
    [Fact]
    public void A_negative_transfer_time_proves_nothing()
    {
        LinkSpeeds speeds = new(threads: 2, _time);

        speeds.OnTransferred("b", ChunkBytes, TimeSpan.FromTicks(-1));

        Assert.False(speeds.IsFast("b"));
    }

    [Fact]
    public void Small_syncs_stay_compressed_on_a_fast_link()
    {
        LinkSpeeds speeds = new(threads: 2, _time);

        for (int sync = 0; sync < 3; sync++)
        {
            Transfer(speeds, LinkSpeeds.AlwaysCompressedBytes - ChunkBytes, gigabits: 100);
            Assert.True(speeds.IsFast("b"));
            Assert.False(speeds.IsStoringFaster("b"));
            _time.Advance(LinkSpeeds.MaxAge);
        }
    }

    [Fact]
    public void Compression_resumes_while_a_link_is_slow()
    {
        LinkSpeeds speeds = new(threads: 2, _time);
        Transfer(speeds, LinkSpeeds.AlwaysCompressedBytes, gigabits: 10);

        Transfer(speeds, ChunkBytes, gigabits: 1);
        Assert.True(speeds.IsStoringFaster("b"));
        Transfer(speeds, 128 << 20, gigabits: 1);
        Assert.False(speeds.IsStoringFaster("b"));
        Transfer(speeds, ChunkBytes, gigabits: 10);
        Assert.True(speeds.IsStoringFaster("b"));
    }

    private static TimeSpan TimeOf(int bytes, int gigabits) => TimeSpan.FromSeconds(bytes * 8e-9 / gigabits);

    private void Transfer(LinkSpeeds speeds, int bytes, int gigabits)
    {
        TimeSpan transferTime = TimeOf(ChunkBytes, gigabits);
        for (int sent = 0; sent < bytes; sent += ChunkBytes)
        {
            _time.Advance(transferTime);
            speeds.OnTransferred("b", ChunkBytes, transferTime);
        }
    }
}

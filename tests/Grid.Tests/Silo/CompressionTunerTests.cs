using Grid.Node.FullSync;
using Grid.Tests.Client;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Runs the tuner against a model in which the slower of the encoder and the link sets the pace. Rates are in MiB/s.</summary>
public sealed class CompressionTunerTests
{
    private const double EncoderRate = 250;
    private const double Ratio = 0.5;

    private readonly VirtualTime _time = new();
    private readonly CompressionTuner _tuner;

    public CompressionTunerTests() => _tuner = new CompressionTuner(_time);

    [Theory]
    [InlineData(25)]
    [InlineData(125)]
    [InlineData(250)]
    [InlineData(500)]
    [InlineData(1000)]
    public void A_sync_takes_little_longer_than_in_the_better_mode(double linkRate)
    {
        const int Size = 1000;
        double best = Size * Math.Min(SliceMs(linkRate, compress: true), SliceMs(linkRate, compress: false));

        Assert.InRange(Sync(Size, linkRate).Ms, best, best * 1.2);
    }

    [Fact]
    public void Everything_is_compressed_if_the_encoder_mostly_waits_for_the_link() => Assert.Equal(0, Sync(500, linkRate: 25).Stored);

    [Fact]
    public void Compression_is_kept_if_storing_is_no_faster() => Assert.InRange(Sync(1000, linkRate: EncoderRate).Stored, 1, 100);

    [Fact]
    public void A_small_sync_is_compressed_even_after_a_large_one_was_stored()
    {
        Assert.InRange(Sync(1000, linkRate: 1000).Stored, 900, 1000);
        _time.AdvanceTo(_time.NowMs + 2000);

        Assert.Equal(0, Sync(8, linkRate: 1000).Stored);
    }

    [Fact]
    public void Compression_resumes_when_the_link_slows_down()
    {
        Sync(5000, linkRate: 1000);
        Sync(300, linkRate: 25);

        Assert.InRange(Sync(1000, linkRate: 25).Stored, 0, 50);
    }

    [Fact]
    public void A_fast_link_is_recognized_although_the_silo_stalls_at_random()
    {
        Random random = new(1);

        Assert.InRange(Sync(1000, linkRate: 1000, stallMs: () => random.Next(10) == 0 ? random.Next(60) : 0).Stored, 800, 1000);
    }

    [Fact]
    public void Within_one_host_only_the_first_sample_is_compressed() => Assert.Equal(992, Sync(1000, linkRate: 25, isWithinHost: true).Stored);

    private static long SliceMs(double linkRate, bool compress) =>
        (long)Math.Round(1000 * (compress ? Math.Max(1 / EncoderRate, Ratio / linkRate) : 1 / linkRate));

    /// <summary>Sends slices of 1 MiB, and returns the duration and the number of stored slices.</summary>
    private (long Ms, int Stored) Sync(int slices, double linkRate, Func<int>? stallMs = null, bool isWithinHost = false)
    {
        long began = _time.NowMs;
        int stored = 0;
        for (int i = 0; i < slices; i++)
        {
            bool compress = _tuner.ShouldCompress(isWithinHost);
            stored += compress ? 0 : 1;
            _time.AdvanceTo(_time.NowMs + SliceMs(linkRate, compress) + (stallMs?.Invoke() ?? 0));
            _tuner.OnEncoded(1 << 20, (long)((compress ? Ratio : 1) * (1 << 20)), compress ? TimeSpan.FromSeconds(1 / EncoderRate) : TimeSpan.Zero);
        }

        return (_time.NowMs - began, stored);
    }
}

using System.Threading.RateLimiting;
using Grid.Caching;
using Grid.Client;
using Xunit;

namespace Grid.Cluster.Tests.Collections;

public sealed class RateLimiterTests : InProcessTest
{
    private static readonly TimeSpan Minute = TimeSpan.FromMinutes(1);

    [Fact]
    public async Task A_fixed_window_restores_all_permits_when_it_ends()
    {
        GridRateLimiterOptions options = GridRateLimiterOptions.FixedWindow(10, Hour);
        Assert.Null(await DelayOfAsync(options, 4));
        Time.Advance(Hour - Minute);
        Assert.Equal((Minute, null, Minute), (await DelayOfAsync(options, 7), await DelayOfAsync(options, 6), await DelayOfAsync(options, 0)));
        Time.Advance(Minute);
        Assert.Equal((null, false), (await DelayOfAsync(options, 0), await Keys.ExistsAsync("limit"u8)));
        Assert.Equal((null, Hour), (await DelayOfAsync(options, 10), await DelayOfAsync(options, 1)));
    }

    [Fact]
    public async Task A_sliding_window_restores_the_permits_of_its_oldest_segment()
    {
        GridRateLimiterOptions options = GridRateLimiterOptions.SlidingWindow(10, 3 * Minute, segmentsPerWindow: 3);
        Assert.Null(await DelayOfAsync(options, 4));
        Time.Advance(2.5 * Minute);
        Assert.Equal((null, 0.5 * Minute, 2.5 * Minute), (await DelayOfAsync(options, 6), await DelayOfAsync(options, 4), await DelayOfAsync(options, 5)));
        Time.Advance(0.5 * Minute);
        Assert.Equal((null, 2 * Minute), (await DelayOfAsync(options, 4), await DelayOfAsync(options, 1)));
    }

    [Fact]
    public async Task A_token_bucket_refills_at_its_rate_up_to_its_capacity()
    {
        GridRateLimiterOptions options = GridRateLimiterOptions.TokenBucket(10, tokensPerPeriod: 3, Minute);
        Assert.Equal((null, 2 * Minute), (await DelayOfAsync(options, 10), await DelayOfAsync(options, 4)));
        Time.Advance(1.5 * Minute);
        Assert.Equal((null, 0.5 * Minute), (await DelayOfAsync(options, 3), await DelayOfAsync(options, 1)));
        Time.Advance(Hour);
        Assert.Equal((null, Minute), (await DelayOfAsync(options, 10), await DelayOfAsync(options, 1)));
    }

    [Fact]
    public async Task The_stored_state_keeps_its_format_and_survives_a_change_of_the_options()
    {
        // The mark, 2000-01-01 in Unix milliseconds, and the used permits of two segments.
        byte[] golden = Convert.FromHexString("47524C31" + "00ACCF6ADC000000" + "07000000" + "00000000");
        await DelayOfAsync(GridRateLimiterOptions.SlidingWindow(10, Hour, 2), 7);
        Assert.Equal(golden, await Keys.GetAsync("limit"u8));
        Assert.Equal(3 * Minute, await DelayOfAsync(GridRateLimiterOptions.TokenBucket(5, 1, Minute), 1));
    }

    [Fact]
    public async Task Another_value_under_the_key_is_not_overwritten()
    {
        await Keys.SetAsync("limit"u8, "the user's own data."u8);
        GridRateLimiterOptions options = GridRateLimiterOptions.FixedWindow(1, Hour) with { AllowWhenUnavailable = true };
        await Assert.ThrowsAsync<GridWrongTypeException>(() => DelayOfAsync(options, 1));
    }

    [Fact]
    public async Task The_synchronous_attempt_takes_nothing()
    {
        GridRateLimiter limiter = new(Keys, "limit", GridRateLimiterOptions.FixedWindow(2, Hour));
        Assert.Equal((false, true, false), (limiter.AttemptAcquire().IsAcquired, (await limiter.AcquireAsync(2)).IsAcquired, (await limiter.AcquireAsync()).IsAcquired));
        Assert.Equivalent(new RateLimiterStatistics { TotalSuccessfulLeases = 1, TotalFailedLeases = 1 }, limiter.GetStatistics());
        Assert.NotNull(limiter.IdleDuration);
        Assert.Throws<ArgumentOutOfRangeException>(() => limiter.AttemptAcquire(3));
        await limiter.DisposeAsync();
        Assert.Throws<ObjectDisposedException>(() => limiter.AttemptAcquire());
    }

    [Fact]
    public async Task An_acquisition_waits_for_permits_if_it_may()
    {
        GridRateLimiterOptions options = GridRateLimiterOptions.FixedWindow(1, TimeSpan.FromMilliseconds(10));
        await DelayOfAsync(options, 1);
        Task<TimeSpan?> waiting = DelayOfAsync(options with { MaxWait = Hour }, 1);

        // Operations on a key keep their order, so the first request has been denied by now.
        await Keys.ExistsAsync("limit"u8);
        Time.Advance(Minute);
        Assert.Null(await waiting);
    }

    [Fact]
    public async Task A_full_keyspace_fails_the_acquisition_unless_the_options_allow_it()
    {
        await Grid.ConfigureKeyspaceAsync("keys", new KeyspaceSettings { EntriesMax = 1 });
        await Keys.SetAsync("{limit}"u8, "v"u8);
        GridRateLimiterOptions options = GridRateLimiterOptions.FixedWindow(1, Hour);
        await Assert.ThrowsAsync<GridOverloadedException>(() => DelayOfAsync(options, 1));
        Assert.Null(await DelayOfAsync(options with { AllowWhenUnavailable = true }, 1));
    }

    [Fact]
    public async Task Any_text_is_a_partition_of_its_own()
    {
        GridRateLimiterOptions options = GridRateLimiterOptions.FixedWindow(1, Hour);
        await using PartitionedRateLimiter<string?> limiter =
            PartitionedRateLimiter.Create<string?, string>(key => GridRateLimiter.GetPartition(Keys, key, options));
        string?[] keys = [null, "", "null", "\ud800", "\ud801", "\ufffd", new('k', 70_000), new('k', 70_001), new('é', 40_000)];
        foreach (string? key in keys)
            Assert.Equal((true, false), ((await limiter.AcquireAsync(key)).IsAcquired, (await new GridRateLimiter(Keys, key, options).AcquireAsync()).IsAcquired));
    }

    [Fact]
    public async Task Disposal_fails_a_waiting_acquisition_and_cancellation_throws()
    {
        GridRateLimiter limiter = new(Keys, "limit", GridRateLimiterOptions.FixedWindow(1, Hour) with { MaxWait = 2 * Hour });
        using CancellationTokenSource cancel = new();
        await limiter.AcquireAsync();
        ValueTask<RateLimitLease> waiting = limiter.AcquireAsync();
        Task canceled = limiter.AcquireAsync(1, cancel.Token).AsTask();
        await cancel.CancelAsync();
        Assert.Equal(cancel.Token, (await Assert.ThrowsAnyAsync<OperationCanceledException>(() => canceled)).CancellationToken);
        await limiter.DisposeAsync();
        Assert.False((await waiting.AsTask().WaitAsync(Until.Limit)).IsAcquired);
    }

    [Fact]
    public void Options_are_validated()
    {
        Assert.Throws<ArgumentOutOfRangeException>(static () => GridRateLimiterOptions.FixedWindow(0, Hour));
        Assert.Throws<ArgumentOutOfRangeException>(static () => GridRateLimiterOptions.SlidingWindow(1, Hour, 1001));
        Assert.Throws<ArgumentOutOfRangeException>(static () => GridRateLimiterOptions.TokenBucket(1, 1, TimeSpan.Zero));
        Assert.Throws<ArgumentOutOfRangeException>(static () => GridRateLimiterOptions.FixedWindow(1, Hour) with { MaxWait = -Hour });
    }

    /// <summary>Acquires through a new limiter, as another process would. Returns null on success, and otherwise the time to wait.</summary>
    private async Task<TimeSpan?> DelayOfAsync(GridRateLimiterOptions options, int permits)
    {
        await using RateLimiter limiter = GridRateLimiter.GetPartition(Keys, "limit", options).Factory("limit");
        using RateLimitLease lease = await limiter.AcquireAsync(permits);
        Assert.Equal(!lease.IsAcquired, lease.TryGetMetadata(MetadataName.RetryAfter, out TimeSpan delay));
        return lease.IsAcquired ? null : delay;
    }
}

using Grid.Node.FullSync;
using Grid.Silo;
using Grid.Tests.Client;
using Microsoft.Extensions.Options;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Tests the permits and the rate limiter that all syncs of a silo share.</summary>
public sealed class SyncServicesTests
{
    private readonly VirtualTime _time = new();

    [Fact]
    public void A_pace_spreads_bytes_over_time_and_later_callers_wait_longer()
    {
        SyncRateLimiter limiter = new(With(options => options.SyncBytesPerSecondMax = 10 << 20), _time);
        Assert.Equal(TimeSpan.Zero, limiter.Reserve(5 << 20));
        Assert.Equal(TimeSpan.FromMilliseconds(500), limiter.Reserve(5 << 20));
        Assert.Equal(TimeSpan.FromMilliseconds(1000), limiter.Reserve(1));
        _time.AdvanceTo(_time.NowMs + 5000);
        Assert.Equal(TimeSpan.Zero, limiter.Reserve(1 << 20));
        Assert.Equal(TimeSpan.FromMilliseconds(100), limiter.Reserve(1));
    }

    [Fact]
    public void An_unlimited_pace_delays_no_caller_and_a_limit_applies_as_soon_as_it_is_set()
    {
        GridSettings settings = With(_ => { });
        SyncRateLimiter limiter = new(settings, _time);
        Assert.Equal(TimeSpan.Zero, limiter.Reserve(long.MaxValue / 4));
        Assert.Equal(TimeSpan.Zero, limiter.Reserve(1));
        Assert.Empty(settings.Change(options => options.SyncBytesPerSecondMax = 1 << 20));
        Assert.Equal(TimeSpan.Zero, limiter.Reserve(1 << 20));
        Assert.Equal(TimeSpan.FromMilliseconds(1000), limiter.Reserve(1));
    }

    [Fact]
    public async Task A_long_wait_sends_heartbeats_so_that_it_is_not_taken_for_a_failure()
    {
        SyncRateLimiter limiter = new(With(options => options.SyncBytesPerSecondMax = 1 << 20), _time);
        Assert.Equal(TimeSpan.Zero, limiter.Reserve(1 << 20));
        int signs = 0;
        Task waiting = limiter.WaitAsync(
            1,
            TimeSpan.FromMilliseconds(300),
            () => signs++,
            TestContext.Current.CancellationToken).AsTask();
        long end = _time.NowMs + 1000;
        while (!waiting.IsCompleted)
        {
            if (_time.NextMs is { } next)
                _time.AdvanceTo(next);
            await Task.Yield();
        }

        Assert.Equal((3, end), (signs, _time.NowMs));
    }

    [Fact]
    public async Task Cancellation_releases_the_reserved_time()
    {
        SyncRateLimiter limiter = new(With(options => options.SyncBytesPerSecondMax = 1 << 20), _time);
        Assert.Equal(TimeSpan.Zero, limiter.Reserve(1 << 20));
        using CancellationTokenSource cancel = new();
        Task waiting = limiter.WaitAsync(10 << 20, TimeSpan.FromMilliseconds(300), static () => { }, cancel.Token).AsTask();
        Assert.False(waiting.IsCompleted);
        await cancel.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => waiting);
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => limiter.WaitAsync(10 << 20, TimeSpan.FromMilliseconds(300), static () => { }, cancel.Token).AsTask());
        Assert.Equal(TimeSpan.FromMilliseconds(1000), limiter.Reserve(1));
    }

    [Fact]
    public void Permits_are_granted_in_request_order()
    {
        using SyncSlots places = new(With(options => options.SnapshotsPerSiloMax = 2));
        List<string> given = [];
        foreach (string owner in (string[])["a", "b", "c", "d"])
            places.Request(owner, () => given.Add(owner));
        Assert.Equal(["a", "b"], given);
        Assert.Equal((2, 2), (places.Held, places.Waiting));
        places.Release("a");
        Assert.Equal(["a", "b", "c"], given);
    }

    [Fact]
    public void A_withdrawn_request_gets_no_permit()
    {
        using SyncSlots places = new(With(options => options.SnapshotsPerSiloMax = 1));
        List<string> given = [];
        foreach (string owner in (string[])["a", "b", "c"])
            places.Request(owner, () => given.Add(owner));
        places.Release("b");
        places.Release("a");
        places.Release("a");
        Assert.Equal(["a", "c"], given);
        Assert.Equal((1, 0), (places.Held, places.Waiting));
    }

    [Fact]
    public void Raising_the_limit_grants_more_permits_immediately()
    {
        GridSettings settings = With(options => options.SnapshotsPerSiloMax = 1);
        using SyncSlots places = new(settings);
        List<string> given = [];
        foreach (string owner in (string[])["a", "b", "c"])
            places.Request(owner, () => given.Add(owner));
        Assert.Empty(settings.Change(options => options.SnapshotsPerSiloMax = 3));
        Assert.Equal(["a", "b", "c"], given);
    }

    [Fact]
    public void Settings_are_changed_completely_or_not_at_all()
    {
        GridSettings settings = With(_ => { });
        int reported = 0;
        settings.Changed += _ => reported++;
        Assert.Equal(2, settings.Change(options => (options.SyncWindowMs, options.Replicas, options.RecordStorage) = (5, 77, "other")).Count);
        Assert.Equal((200, 0), (settings.Current.SyncWindowMs, reported));
        Assert.Empty(settings.Change(options => options.SyncWindowMs = 5));
        Assert.Equal((5, 1), (settings.Current.SyncWindowMs, reported));
    }

    private static GridSettings With(Action<GridOptions> set)
    {
        GridOptions options = new();
        set(options);
        return new GridSettings(Options.Create(options));
    }
}

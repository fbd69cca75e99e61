using Grid.Admin.Queues;
using Grid.DurableStreams;
using Orleans.Streams;
using Xunit;

namespace Grid.Cluster.Tests.DurableStreams;

[Collection(SharedStreamApp.Name)]
public sealed class AbandonedSubscriptionTests(StreamApp app) : IAsyncDisposable
{
    private IAsyncStream<int> _stream = null!;
    private ISubscriberGrain _grain = null!;
    private Probe _probe = null!;
    private StreamSubscriptionHandle<int> _handle = null!;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private DurableStreamAdmin Admin => app.Grid.GetDurableStreamAdmin(_stream.ProviderName);

    private InspectedSubscriptions Operator => new(app.Grid, _stream.ProviderName, $"{_stream.StreamId}", Token);

    public async ValueTask DisposeAsync()
    {
        await Admin.RemoveSubscriptionAsync(_handle.HandleId, null, Token);
        await UntilAsync(static status => status is { Lag: 0, SetAsideSubscriptions: 0 });
    }

    [Fact]
    public async Task By_default_it_is_reported_with_its_first_event_and_keeps_its_backlog()
    {
        await AbandonAsync(StreamApp.Small);
        await FillHalfAsync();
        await UntilAsync(static status => status is { AbandonedSubscriptions: 1, SetAsideSubscriptions: 0, QuotaUsage: > 0.5 and < 1 });
    }

    [Fact]
    public async Task It_is_set_aside_before_it_stops_the_producer_and_the_healthy_subscription()
    {
        await AbandonAsync(StreamApp.Guarded);
        await _grain.SubscribeAsync(_stream);
        int published = 0;
        for (int i = 0; i < 3; i++)
        {
            published += await FillHalfAsync();
            await UntilAsync(static status => status is { Lag: 0, SetAsideSubscriptions: 1, DeadLetters: 0 });
        }

        Assert.Equal(published, _probe.Events.Count);
        ShownSubscription listed = (await Operator.ListAsync(1))[0];
        Assert.Equal((_handle.HandleId, app.Time.GetUtcNow()), (listed.Id, listed.SetAsideAt));
        Assert.StartsWith("Set aside at", listed.LastError, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("grain")]
    [InlineData("grain with a token")]
    [InlineData("operator")]
    public async Task It_is_restored_with_its_retained_events(string by)
    {
        await SetAsideAsync();
        await _stream.OnNextAsync(2);
        if (by == "operator")
        {
            Assert.Null((await Operator.RewindAsync($"{_handle.HandleId}", app.Time.GetUtcNow())).Warning);
            await UntilAsync(static status => status is { Lag: 2, SetAsideSubscriptions: 0 });
        }

        await _grain.ResumeAsync(_handle, by == "grain with a token" ? DurableStreamTokens.Earliest : null);
        await _probe.ExpectAsync(1, 2);
        Assert.Empty(_probe.Errors);
    }

    [Theory]
    [InlineData("grain")]
    [InlineData("operator")]
    public async Task Trimmed_events_are_reported(string to)
    {
        await SetAsideAsync();
        app.Time.Advance(TimeSpan.FromHours(2));
        await Until.AnswersAsync("the event is trimmed", () =>
        {
            app.Time.Advance(TimeSpan.FromSeconds(10));
            return Admin.HasTrimmedEventsAsync(_handle.HandleId, app.Time.GetUtcNow(), null, Token);
        });
        if (to == "operator")
        {
            QueueChange change = await Operator.RewindAsync($"{_handle.HandleId}", DateTimeOffset.UnixEpoch);
            Assert.Contains("trimmed", change.Warning, StringComparison.Ordinal);
            return;
        }

        await _grain.ResumeAsync(_handle, null);
        await _stream.OnNextAsync(2);
        await _probe.ExpectAsync(2);
        Assert.IsType<DataNotAvailableException>(Assert.Single(_probe.Errors));
    }

    [Fact]
    public async Task A_grain_that_resumes_too_late_is_notified()
    {
        await SetAsideAsync();
        await Operator.RemoveAsync($"{_handle.HandleId}");
        await _grain.ResumeAsync(_handle, null);
        Assert.IsType<FaultedSubscriptionException>(Assert.Single(_probe.Errors));
    }

    private async Task AbandonAsync(string provider)
    {
        _stream = app.NewStream(provider);
        (_grain, _probe) = app.NewSubscriber();
        await _grain.SubscribeAsync(_stream);
        _handle = await _grain.AbandonAsync();
        await _stream.OnNextAsync(1);
        await UntilAsync(static status => status is { AbandonedSubscriptions: 1, SetAsideSubscriptions: 0 });
    }

    private async Task SetAsideAsync()
    {
        await AbandonAsync(StreamApp.Guarded);
        app.Time.Advance(TimeSpan.FromMinutes(1));
        await UntilAsync(static status => status is { Lag: 0, SetAsideSubscriptions: 1 });
    }

    /// <summary>Publishes a little more than half of the quota, and returns the number of events.</summary>
    private async Task<int> FillHalfAsync()
    {
        const int Count = 600;
        await _stream.OnNextBatchAsync(Enumerable.Repeat(2, Count));
        return Count;
    }

    private Task UntilAsync(Func<DurableStreamStatus, bool> condition) => app.UntilStatusAsync(_stream.ProviderName, condition);
}

using Grid.Client;
using Grid.DurableStreams;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Serialization;
using Orleans.Storage;
using Orleans.Streams;
using Xunit;

namespace Grid.Cluster.Tests.DurableStreams;

[Collection(SharedStreamApp.Name)]
public sealed class FailingConsumerTests(StreamApp app)
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_failing_event_is_retried_becomes_a_dead_letter_and_is_replayed_to_its_subscription_only()
    {
        (IAsyncStream<int> stream, Probe probe) = app.NewListener();
        (ISubscriberGrain witness, Probe witnessed) = app.NewSubscriber();
        await witness.SubscribeAsync(stream);
        probe.FailOn(2);
        DateTimeOffset published = app.Time.GetUtcNow();
        await stream.OnNextBatchAsync([1, 2, 3]);
        await witnessed.ExpectAsync(1, 2, 3);
        await app.UntilStatusAsync(StreamApp.Events, status => status.Lag == 2 && probe.Attempts.Count > 1);
        Assert.Equal([1, 2], probe.Attempts);

        await app.RetryUntilAsync("the last event has arrived", () => probe.Numbers.Contains(3));
        Assert.Equal([1, 2, 2, 2, 3], probe.Attempts);
        Assert.IsType<StreamEventDeliveryFailureException>(Assert.Single(probe.Errors));
        StreamDeadLetter letter = await DeadLetterOfAsync(stream);
        Assert.Equal((StreamApp.MaxAttempts, "System.FormatException: Cannot handle 2."), (letter.Attempts, letter.Error));
        Assert.Contains("Probe.OnNextAsync", letter.ErrorDetails, StringComparison.Ordinal);
        Assert.Equal(published, letter.PublishedAt);
        Assert.Equal(2, app.Cluster.Client.ServiceProvider.GetRequiredService<Serializer>().Deserialize<object>(letter.Payload.Span));

        probe.FailOn(-1);
        bool[] replays = await Task.WhenAll(Enumerable.Range(0, 4).Select(_ => app.Admin.ReplayDeadLetterAsync(letter.Id, Token)));
        Assert.Single(replays, true);
        await stream.OnNextAsync(4);
        await probe.ExpectAsync(1, 3, 2, 4);
        await witnessed.ExpectAsync(1, 2, 3, 4);
    }

    [Fact]
    public async Task Only_the_failing_event_of_a_batch_becomes_a_dead_letter()
    {
        IAsyncStream<int> stream = app.NewStream();
        (ISubscriberGrain grain, Probe probe) = app.NewSubscriber();
        await grain.SubscribeToBatchesAsync(stream);
        probe.FailOn(2);
        await stream.OnNextBatchAsync([1, 2, 3]);
        await app.RetryUntilAsync("the last event has arrived", () => probe.Numbers.Contains(3));
        Assert.Equal([1, 3], probe.Numbers);
        StreamDeadLetter letter = await DeadLetterOfAsync(stream);
        Assert.True(await app.Admin.DeleteDeadLetterAsync(letter.Id, Token));
        Assert.False(await app.Admin.ReplayDeadLetterAsync(letter.Id, Token));
    }

    [Fact]
    public async Task An_event_for_a_grain_that_does_not_resume_is_not_dropped()
    {
        IAsyncStream<int> stream = app.NewStream();
        (ISubscriberGrain grain, _) = app.NewSubscriber();
        await grain.SubscribeAsync(stream);
        await grain.DeactivateAsync(resumes: false);
        await stream.OnNextAsync(1);
        Assert.StartsWith("The consumer has no observer", (await DeadLetterOfAsync(stream)).Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_dead_letter_of_an_ended_subscription_is_kept()
    {
        IAsyncStream<int> stream = app.NewStream();
        (ISubscriberGrain grain, Probe probe) = app.NewSubscriber();
        probe.FailOn(1);
        await grain.SubscribeAsync(stream);
        await stream.OnNextAsync(1);
        StreamDeadLetter letter = await DeadLetterOfAsync(stream);
        await grain.UnsubscribeAsync();
        await Assert.ThrowsAsync<InvalidOperationException>(() => app.Admin.ReplayDeadLetterAsync(letter.Id, Token));
        Assert.Equal(letter.Id, (await DeadLetterOfAsync(stream)).Id);
    }

    [Fact]
    public async Task Failed_activations_wrong_types_and_wrong_keys_give_dead_letters_with_the_reason()
    {
        IStreamProvider provider = app.Cluster.Client.GetStreamProvider(StreamApp.Events);
        (IAsyncStream<int> failing, Probe probe) = app.NewListener();
        probe.Activating = static () => throw new FormatException("Cannot activate.");
        IAsyncStream<string> wrongType = provider.GetStream<string>(app.NewListener().Stream.StreamId);
        IAsyncStream<int> wrongKey = provider.GetStream<int>(NumberedListenerGrain.Namespace, "no number");
        await Task.WhenAll(failing.OnNextAsync(1), wrongType.OnNextAsync("one"), wrongKey.OnNextAsync(1));
        Assert.Contains("Cannot activate.", (await DeadLetterOfAsync(failing)).Error, StringComparison.Ordinal);
        Assert.Contains("the observer expects System.Int32", (await DeadLetterOfAsync(wrongType)).Error, StringComparison.Ordinal);
        Assert.Contains("is not a key of that type", (await DeadLetterOfAsync(wrongKey)).Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(typeof(TimeoutException))]
    [InlineData(typeof(OrleansException))]
    [InlineData(typeof(TaskCanceledException))]
    public async Task An_error_of_an_activation_is_not_mistaken_for_an_outage(Type error)
    {
        (IAsyncStream<int> stream, Probe probe) = app.NewListener();
        probe.Activating = () => throw (Exception)Activator.CreateInstance(error)!;
        await stream.OnNextAsync(1);
        Assert.Equal(StreamApp.MaxAttempts, (await DeadLetterOfAsync(stream)).Attempts);
    }

    [Fact]
    public async Task A_stale_state_reactivates_the_grain_before_the_next_attempt()
    {
        (IAsyncStream<int> stream, Probe probe) = app.NewListener();
        int activations = 0;
        probe.Activating = () => Task.FromResult(Interlocked.Increment(ref activations));
        probe.Handler = _ => Volatile.Read(ref activations) == 1 ? throw new InconsistentStateException("Stale.") : Task.CompletedTask;
        await stream.OnNextAsync(1);
        await app.RetryUntilAsync("the event has arrived", () => !probe.Events.IsEmpty);
        Assert.Equal([1, 1], probe.Attempts);
    }

    [Fact]
    public async Task An_outage_in_a_handler_uses_no_attempts()
    {
        (IAsyncStream<int> stream, Probe probe) = app.NewListener();
        Exception outage = new OrleansException("The state was not written.", new GridUnavailableException("No primary."));
        probe.Handler = _ => probe.Attempts.Count <= StreamApp.MaxAttempts ? throw outage : Task.CompletedTask;
        await stream.OnNextBatchAsync([1, 2]);
        await probe.ExpectAsync(1, 2);
    }

    [Fact]
    public async Task More_blocked_activations_than_the_reader_starts_at_once_delay_no_other_stream()
    {
        TaskCompletionSource release = new(TaskCreationOptions.RunContinuationsAsynchronously);
        (IAsyncStream<int> Stream, Probe Probe)[] blocked = [.. Enumerable.Range(0, 300).Select(_ => app.NewListener())];
        Array.ForEach(blocked, listener => listener.Probe.Activating = () => release.Task);
        await Task.WhenAll(blocked.Select(static listener => listener.Stream.OnNextAsync(1)));
        (IAsyncStream<int> stream, Probe probe) = app.NewListener();
        await stream.OnNextAsync(1);
        await probe.ExpectAsync(1);
        release.SetResult();
        await Task.WhenAll(blocked.Select(static listener => listener.Probe.ExpectAsync(1)));
    }

    [Fact]
    public async Task A_consumer_that_is_behind_by_more_than_the_cache_receives_everything_in_order()
    {
        (IAsyncStream<int> stream, Probe probe) = app.NewListener();
        (ISubscriberGrain witness, Probe witnessed) = app.NewSubscriber();
        await witness.SubscribeAsync(stream);
        TaskCompletionSource release = new(TaskCreationOptions.RunContinuationsAsynchronously);
        probe.Handler = _ => release.Task;
        int[] numbers = [.. Enumerable.Range(0, 200)];
        RequestContext.Set("padding", new byte[50_000]);
        await Task.WhenAll(numbers.Select(number => stream.OnNextAsync(number)));
        await witnessed.ExpectAsync(numbers);
        release.SetResult();
        await probe.ExpectAsync(numbers);
    }

    [Fact]
    public async Task Undelivered_events_outlast_the_retention_and_stop_producers_at_the_limit()
    {
        (IAsyncStream<int> stream, Probe probe) = app.NewListener(StreamApp.Small);
        probe.FailOn(0);
        int count = 0;
        await Until.AnswersAsync("the stream has reached its quota", async () =>
        {
            Exception? refusal;
            while ((refusal = await Record.ExceptionAsync(() => stream.OnNextAsync(count))) is null)
                Assert.InRange(++count, 1, 1000);
            return Assert.IsType<GridOverloadedException>(refusal).Message.Contains("quota", StringComparison.Ordinal);
        });
        await Assert.ThrowsAsync<GridOverloadedException>(
            () => app.Grid.RunTransactionAsync(tx => tx.PublishAsync(stream, -1), null, Token).AsTask());
        app.Time.Advance(TimeSpan.FromHours(2));
        await app.UntilStatusAsync(StreamApp.Small, status => status.Lag == count && status.OldestAge == TimeSpan.FromHours(2));

        probe.FailOn(-1);
        await app.RetryUntilAsync("the events have arrived", () => probe.Events.Count == count);
        await app.UntilStatusAsync(StreamApp.Small, static status => status == default);
        await stream.OnNextAsync(count);
        await probe.ExpectAsync([.. Enumerable.Range(0, count + 1)]);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_trimmed_token_is_refused(bool isByAge)
    {
        (IAsyncStream<int> stream, Probe probe) = app.NewListener(StreamApp.Small);
        int[] numbers = [.. Enumerable.Range(0, isByAge ? 2 : 25)];
        await Task.WhenAll(numbers.Select(number => stream.OnNextAsync(number)));
        await probe.ExpectAsync(numbers);
        if (isByAge)
            app.Time.Advance(TimeSpan.FromHours(1));
        await app.UntilStatusAsync(StreamApp.Small, static status => status == default);
        GridStream<byte[]> log = app.Grid.GetKeyspace("orleans:streams:small").GetStream<byte[]>("{small/0}:log");
        await Until.AnswersAsync("the log is trimmed", async () => await log.CountAsync(default, Token) < numbers.Length - 1);

        (ISubscriberGrain grain, Probe late) = app.NewSubscriber();
        Exception error = await Assert.ThrowsAsync<DataNotAvailableException>(() => grain.SubscribeAsync(stream, probe.TokenOf(0)));
        Assert.Contains("has been trimmed", error.Message, StringComparison.Ordinal);
        await grain.SubscribeAsync(stream, DurableStreamTokens.Earliest);
        await stream.OnNextAsync(numbers.Length);
        await Until.TrueAsync("the new event has arrived", () => late.Numbers.Contains(numbers.Length));
        Assert.InRange(late.Events.Count, isByAge ? 1 : 5, isByAge ? 1 : 24);
        Assert.Equal(Enumerable.Range(0, numbers.Length + 1).TakeLast(late.Events.Count), late.Numbers);
    }

    [Theory]
    [InlineData(2, 0)]
    [InlineData(1, 1)]
    public async Task A_grain_resumes_from_a_trimmed_token_and_learns_only_of_a_real_gap(int last, int errors)
    {
        (IAsyncStream<int> stream, Probe probe) = app.NewListener(StreamApp.Small);
        await stream.OnNextBatchAsync([1, 2]);
        await probe.ExpectAsync(1, 2);
        app.Time.Advance(TimeSpan.FromHours(1));
        GridStream<byte[]> log = app.Grid.GetKeyspace("orleans:streams:small").GetStream<byte[]>("{small/0}:log");
        await Until.AnswersAsync("the log is trimmed", async () => await log.CountAsync(default, Token) == 0);

        probe.Start = probe.TokenOf(last);
        await app.Cluster.Client.GetGrain<IListenerGrain>(stream.StreamId.GetKeyAsString()).DeactivateAsync();
        await stream.OnNextAsync(3);
        await probe.ExpectAsync(1, 2, 3);
        Assert.Equal(errors, probe.Errors.Count(static error => error is DataNotAvailableException));
    }

    private async Task<StreamDeadLetter> DeadLetterOfAsync(IAsyncStream stream)
    {
        StreamDeadLetter[] found = [];
        await Until.AnswersAsync("there is a dead letter", async () =>
        {
            app.Time.Advance(TimeSpan.FromSeconds(2));
            found = [.. (await app.Admin.GetDeadLettersAsync(cancellationToken: Token)).Where(letter => letter.StreamId == stream.StreamId)];
            return found.Length > 0;
        });
        return Assert.Single(found);
    }
}

using Grid.Client;
using Grid.DurableStreams;
using Orleans.Storage;
using Orleans.Streams;
using Xunit;

namespace Grid.Cluster.Tests.DurableStreams;

[Collection(SharedStreamApp.Name)]
public sealed class OutboxTests(StreamApp app)
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task State_and_events_are_written_together_or_not_at_all()
    {
        (IAsyncStream<int> stream, Probe probe) = app.NewListener();
        ITallyGrain grain = app.Cluster.Client.GetGrain<ITallyGrain>(StreamApp.NewKey());
        Assert.Equal(1, await grain.CountAsync(stream));
        Assert.Equal(2, await grain.CountAsync(stream));
        Assert.Equal(3, await grain.CountQuietlyAsync());
        Assert.Equal(3, await grain.CountAsync(stream, fails: true));
        Assert.Equal(4, await grain.CountAsync(stream));
        await probe.ExpectAsync(1, 2, 4);
    }

    [Fact]
    public async Task A_stale_activation_publishes_nothing_and_is_replaced()
    {
        (IAsyncStream<int> stream, Probe probe) = app.NewListener();
        ITallyGrain grain = app.Cluster.Client.GetGrain<ITallyGrain>(StreamApp.NewKey());
        await grain.CountAsync(stream);
        IKeyspace<string, string> states = app.Grid.GetKeyspace<string, string>("orleans:Default");
        Assert.True(await states.ExistsAsync($"{grain.GetGrainId()}/tally", default, Token));
        await states.SetAsync($"{grain.GetGrainId()}/tally", """{"Count":10}""", cancellationToken: Token);
        await Assert.ThrowsAsync<InconsistentStateException>(() => grain.CountAsync(stream));
        Assert.Equal(11, await grain.CountAsync(stream));
        await probe.ExpectAsync(1, 11);
    }

    [Fact]
    public async Task A_transaction_publishes_only_the_events_of_the_attempt_that_commits()
    {
        (IAsyncStream<int> stream, Probe probe) = app.NewListener();
        IKeyspace<string, int> stock = app.Grid.GetKeyspace<string, int>("stock");
        string key = StreamApp.NewKey();
        await app.Grid.RunTransactionAsync(RunAsync, null, Token);
        await stream.OnNextAsync(0);
        await probe.ExpectAsync(1, 2, 20, 0);

        async Task RunAsync(IGridTransaction transaction)
        {
            await transaction.GetAsync(stock, key);
            await transaction.PublishBatchAsync(stream, [transaction.Attempt, 10 * transaction.Attempt]);
            if (transaction.Attempt > 1)
                return;
            await stock.SetAsync(key, 1, cancellationToken: Token);
            await stream.OnNextAsync(1);
        }
    }

    [Fact]
    public async Task A_grain_stays_active_after_a_failed_write_only_if_it_reads_or_retries()
    {
        (IAsyncStream<int> stream, Probe probe) = app.NewListener();
        ITallyGrain grain = app.Cluster.Client.GetGrain<ITallyGrain>(StreamApp.NewKey());
        string activation = await grain.GetActivationAsync();
        await grain.CountAsync(stream, fails: true);
        await grain.CountWithRetryAsync(stream);
        Assert.Equal(activation, await grain.GetActivationAsync());

        await Assert.ThrowsAnyAsync<Exception>(grain.CountWithOverlapAsync);
        Assert.Equal(2, await grain.CountAsync(stream));
        await probe.ExpectAsync(1, 2);
    }
}

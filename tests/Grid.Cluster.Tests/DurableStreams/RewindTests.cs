using Grid.Client;
using Grid.DurableStreams;
using Grid.DurableStreams.Storage;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Streams;
using Xunit;

namespace Grid.Cluster.Tests.DurableStreams;

/// <summary>A grain rewinds and is deactivated while its partition's owner, which has not read the rewind, continues to deliver.</summary>
[Collection(SharedStreamApp.Name)]
public sealed class RewindTests(StreamApp app) : IAsyncDisposable
{
    private StreamEntryId? _obstacle;
    private int _activations;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private GridStream<byte[]> Log => app.Grid.GetKeyspace(app.Admin.KeyspaceName).GetStream<byte[]>("{events/0}:log");

    [Fact]
    public async Task The_next_activation_starts_at_the_token_to_which_a_handler_has_rewound()
    {
        (IAsyncStream<int> stream, Probe probe) = app.NewListener();
        IServiceProvider silo = app.Cluster.Silos[0].ServiceProvider;
        probe.Activating = CountActivationAsync;
        probe.Handler = async number =>
        {
            if (number != 2 || _activations > 1)
                return;
            await StopReaderAsync();
            await silo.GetRequiredKeyedService<IStreamProvider>(StreamApp.Events).GetStream<int>(stream.StreamId)
                .SubscribeAsync((IAsyncObserver<int>)probe, probe.TokenOf(1));
            silo.GetRequiredService<IGrainContextAccessor>().GrainContext.Deactivate(new(DeactivationReasonCode.ApplicationRequested, "Test"));
        };
        await stream.OnNextBatchAsync([1, 2, 3, 4]);

        // The grain answers this call after the delivery that has activated it.
        await Until.TrueAsync("a delivery activates the grain again", () => Volatile.Read(ref _activations) > 1);
        await app.Cluster.Client.GetGrain<IListenerGrain>(stream.StreamId.GetKeyAsString()).DeactivateAsync();
        await ResumeReaderAsync();
        await probe.ExpectAsync(1, 2, 2, 3, 4);
    }

    [Fact]
    public async Task The_next_activation_starts_at_the_token_to_which_a_grain_call_has_rewound()
    {
        IAsyncStream<int> stream = app.NewStream();
        (ISubscriberGrain grain, Probe probe) = app.NewSubscriber();
        await grain.SubscribeAsync(stream);
        probe.FailOn(3);
        await stream.OnNextBatchAsync([1, 2, 3, 4]);
        await Until.TrueAsync("the third event has failed", () => probe.Attempts.Contains(3));

        await StopReaderAsync();
        await grain.RewindAsync(DurableStreamTokens.Earliest);
        probe.FailOn(-1);
        probe.Activating = CountActivationAsync;
        await grain.DeactivateAsync();
        await app.RetryUntilAsync("the retry activates the grain again", () => Volatile.Read(ref _activations) > 0);
        Assert.Equal(1, await grain.CountHandlesAsync());
        await ResumeReaderAsync();
        await probe.ExpectAsync(1, 2, 1, 2, 3, 4);
    }

    [Fact]
    public async Task The_last_rewind_never_decreases_and_does_not_count_beyond_the_end_of_the_log()
    {
        string name = StreamApp.NewKey();
        IKeyspace keyspace = app.Grid.GetKeyspace(name);
        LastRewind last = new PartitionStore(keyspace, app.Grid.GetKeyspace<string, byte[]>(name), "other", 0).LastRewind;
        StreamEntryId[] ids = [new(255, 255), new(255, 256), new(256, 0)];
        await keyspace.GetStream<byte[]>("{other/0}:log").AppendAsync([], new StreamAppendOptions { Id = ids[2] }, cancellationToken: Token);
        Assert.Equal(default, await last.FindUnreadAsync(default));

        foreach (StreamEntryId id in new[] { ids[0], ids[2], ids[1] })
            await last.RaiseAsync(id);
        Assert.Equal(ids[2], await last.FindUnreadAsync(ids[1]));
        Assert.Equal(default, await last.FindUnreadAsync(ids[2]));
        Assert.Single(await keyspace.GetSortedSet<byte[]>("{other/0}:rewound").RangeByRankAsync(cancellationToken: Token));

        await last.RaiseAsync(new StreamEntryId(257, 0));
        Assert.Equal(default, await last.FindUnreadAsync(ids[1]));
    }

    public async ValueTask DisposeAsync() => await ResumeReaderAsync();

    private Task<int> CountActivationAsync() => Task.FromResult(Interlocked.Increment(ref _activations));

    /// <summary>Appends an entry that the reader cannot decode, which stands in for its wait for a new silo's grain types.</summary>
    private async Task StopReaderAsync() => _obstacle = await Log.AppendAsync([byte.MaxValue], cancellationToken: Token);

    private async Task ResumeReaderAsync()
    {
        if (_obstacle is { } entry)
            await Log.RemoveManyAsync([entry], cancellationToken: Token);
    }
}

using Grid.Formats.Buffers;
using Grid.Streams;
using Orleans.Streams;
using Xunit;

namespace Grid.Cluster.Tests.Streams;

/// <summary>Two silos with the stream provider, shared by the tests that kill no silo and use their own streams.</summary>
public abstract class StreamSilos : IAsyncLifetime
{
    private StreamCluster? _cluster;

    internal StreamCluster Cluster => _cluster!;

    /// <summary>
    /// Starts the silos with long timeouts, so that a consumer that a test delays does not time out unless the fixture asks for it.
    /// </summary>
    public async ValueTask InitializeAsync() => _cluster = await StreamCluster.StartAsync(2, options =>
    {
        options.DeliveryTimeMax = TimeSpan.FromMinutes(1);
        Configure(options);
    });

    public async ValueTask DisposeAsync()
    {
        if (_cluster is not null)
            await _cluster.DisposeAsync();
        GC.SuppressFinalize(this);
    }

    private protected abstract void Configure(GridStreamOptions options);
}

/// <summary>Streams with large limits and long retry times.</summary>
public sealed class LongTimeoutStreams : StreamSilos
{
    private protected override void Configure(GridStreamOptions options) => options.RetryTimeMax = TimeSpan.FromSeconds(30);
}

/// <summary>Streams with small limits, which soon block their producers, reject items and time out.</summary>
public sealed class NarrowStreams : StreamSilos
{
    internal const int ReservedBytes = 100_000;
    private const int ItemsMost = 100;

    /// <summary>Sends items until the producer is blocked. The last item's task completes when the producer is released.</summary>
    internal static (List<PooledBuffer> Items, Task Held) Fill(IAsyncStream<PooledBuffer> stream, int itemBytes)
    {
        List<PooledBuffer> items = [];
        Task held = Task.CompletedTask;
        while (held.IsCompletedSuccessfully && items.Count < ItemsMost)
        {
            items.Add(Payload.Make(items.Count, itemBytes));
            held = stream.OnNextAsync(items[^1]);
        }

        return (items, held);
    }

    private protected override void Configure(GridStreamOptions options)
    {
        options.BytesPerStreamMax = ReservedBytes;
        options.BytesPerStreamHardMax = 2 * ReservedBytes;
        options.RetryTimeMax = TimeSpan.FromMilliseconds(300);
    }
}

/// <summary>The tests that share the silos. They run sequentially.</summary>
[CollectionDefinition(Name)]
public sealed class SharedStreams : ICollectionFixture<LongTimeoutStreams>, ICollectionFixture<NarrowStreams>
{
    /// <summary>The name of the collection.</summary>
    public const string Name = "Shared streams";
}

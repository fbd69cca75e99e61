using System.Collections.Concurrent;
using Grid.Client;
using Grid.Client.Contracts;
using Grid.Client.Hosting;
using Grid.Client.Pipelines;
using Grid.Client.Routes;
using Grid.Cluster.Tests.Replication;
using Grid.Formats.Buffers;
using Grid.Transport;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace Grid.Cluster.Tests.Patches;

/// <summary>Tests patches of a contended document on a cluster with replicas.</summary>
[Collection(SharedSilos.Name)]
public sealed class PatchClusterTests(StableSilos silos, ITestOutputHelper output)
{
    private const int Writers = 16;
    private const int CallsPerWriter = 5;
    private const int DocumentBytes = 198 << 10;

    private static readonly KeyspaceOptions LongTimeout = new() { Timeout = Until.Limit };

    [Fact]
    public async Task Sixteen_writers_of_a_large_document_never_conflict_and_each_call_sends_under_1_KiB()
    {
        GridCluster cluster = await silos.HealthyAsync();
        IServiceProvider silo = cluster.ServicesOf(cluster.Silos[0]);
        IKeyspace<int, Basket> baskets = silo.GetRequiredService<IGrid>().GetKeyspace<int, Basket>("large-baskets", LongTimeout);
        BasketLine[] lines = [.. Enumerable.Range(0, 4312).Select(static number => new BasketLine($"sku-{number:D5}", 1, 19.99m))];
        await baskets.SetAsync(1, new Basket { Lines = [.. lines], Tags = [], Total = 0 });
        Assert.InRange((await baskets.Bytes.GetAsync("1"u8.ToArray()))!.Length, DocumentBytes, DocumentBytes + 1024);
        MeasuredTransport transport = new(silo.GetRequiredService<IGridTransport>());

        int[][] views = await Task.WhenAll(Enumerable.Range(0, Writers).Select(writer => WriteAsync(transport, writer)));

        // Each call has its own result, so each was applied once.
        const int Calls = Writers * CallsPerWriter;
        Assert.Equal(Enumerable.Range(1, Calls), views.SelectMany(static own => own).Order());
        Basket basket = (await baskets.GetAsync(1)).Value!;
        Assert.Equal((Calls * 19.99m, Calls), (basket.Total, basket.Tags.Distinct().Count()));
        Assert.Equal(lines.Select(static (line, i) => i < Writers ? line with { Quantity = 1 + CallsPerWriter } : line), basket.Lines);
        output.WriteLine($"{transport.Requests.Count} requests of at most {transport.Requests.Max()} bytes for {Calls} calls.");
        Assert.InRange(transport.Requests.Sum(), Calls, Calls * 1023);
        Assert.InRange(transport.Requests.Max(), 1, 1023);
        await cluster.UntilDigestsAreEqualAsync(copies: 2);
    }

    [Fact]
    public async Task An_Orleans_client_patches_through_grain_calls()
    {
        IKeyspace<int, Article> articles = (await silos.HealthyAsync()).Client.GetGrid().GetKeyspace<int, Article>("patched", LongTimeout);
        await articles.SetAsync(1, new Article("a", 1));
        Assert.Equal(new Article("a", 3), (await articles.PatchAndGetAsync(1, p => p.Increment(a => a.Stock, 2))).Value);
    }

    /// <summary>Each writer has a client of its own, so that no request carries the calls of two.</summary>
    private static async Task<int[]> WriteAsync(MeasuredTransport transport, int writer)
    {
        OperationDispatcher dispatcher = new(
            new GridClientOptions(), transport.Router, transport, TimeProvider.System, ThreadPoolWorkQueue.Instance, new Random(writer));
        await using GridClient grid = new(dispatcher, GridJsonSerializer.Instance, transport);
        IKeyspace<int, Basket> baskets = grid.GetKeyspace<int, Basket>("large-baskets", LongTimeout);
        int[] views = new int[CallsPerWriter];
        for (int call = 0; call < views.Length; call++)
        {
            GridPatchResult<int> result = await baskets.PatchAndGetAsync(
                1,
                patch => patch.When(b => b.State == BasketState.Open)
                    .Increment(b => b.Views, 1)
                    .Increment(b => b.Total, 19.99m)
                    .Increment(b => b.Lines[writer].Quantity, 1)
                    .Append(b => b.Tags, $"{writer}.{call}"),
                b => b.Views);
            views[call] = result.Value;
        }

        return views;
    }

    /// <summary>Records the size of each request to a primary.</summary>
    private sealed class MeasuredTransport(IGridTransport inner) : IGridTransport, IShardTransport
    {
        public ConcurrentQueue<int> Requests { get; } = new();

        public ShardRouter Router => new(this);

        public ValueTask<PooledBuffer> ExecuteAsync(int shard, PooledBuffer request)
        {
            Requests.Enqueue(request.Length);
            return inner.Router.ExecuteAsync(shard, request);
        }

        public ValueTask<ClusterInfo> GetAsync() => inner.GetAsync();

        public void Dispose()
        {
            // The silo owns the inner transport.
        }
    }
}

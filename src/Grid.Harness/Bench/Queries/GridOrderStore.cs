using Grid.Client;

namespace Grid.Harness.Bench.Queries;

/// <summary>Orders in a cluster of <c>grid serve</c> processes with default settings.</summary>
internal sealed class GridOrderStore(BenchCluster cluster) : IOrderStore
{
    private const int WritesInFlight = 4096;

    private readonly IKeyspace<int, Order> _orders = cluster.Grid.GetKeyspace<int, Order>("orders");

    public string Name => "grid";

    public async Task LoadAsync(OrderData orders, CancellationToken cancellation)
    {
        await _orders.CreateIndexAsync(static order => order.Customer, cancellationToken: cancellation);
        await _orders.CreateIndexAsync(static order => order.Placed, cancellationToken: cancellation);
        foreach (Order[] chunk in orders.All().Chunk(WritesInFlight))
            await Task.WhenAll(chunk.Select(async order => await _orders.SetAsync(order.Id, order, cancellationToken: cancellation)));
        while (!(await _orders.GetIndexesAsync(cancellationToken: cancellation)).All(static index => index.IsReady))
            await Task.Delay(TimeSpan.FromMilliseconds(100), cancellation);
    }

    public async Task<List<Order>> FindAsync(string customer, CancellationToken cancellation) =>
        await _orders.Query().Where(order => order.Customer == customer).ToListAsync(cancellation);

    public async Task<List<Order>> LatestAsync(DateTimeOffset until, int count, CancellationToken cancellation) =>
        await _orders.Query().Where(order => order.Placed <= until).OrderByDescending(order => order.Placed).Take(count)
            .ToListAsync(cancellation);

    public async Task<decimal> SumAsync(string status, decimal above, CancellationToken cancellation) =>
        await _orders.Query().Where(order => order.Status == status && order.Total > above).SumAsync(order => order.Total, cancellation);

    public TimeSpan? ReadCpuTime() => cluster.ReadCpuTime();

    public ValueTask DisposeAsync() => cluster.DisposeAsync();
}

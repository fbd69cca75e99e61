using Grid.Client;
using Grid.Harness.Processes;

namespace Grid.Harness.Bench.Queries;

/// <summary>Orders in a cluster of <c>grid serve</c> processes with default settings.</summary>
internal sealed class GridOrderStore(ServedSilos silos, HarnessClient client) : IOrderStore
{
    private const int WritesInFlight = 4096;

    private readonly IKeyspace<int, Order> _orders = client.Grid.GetKeyspace<int, Order>("orders");

    public string Name => "grid";

    /// <summary>Starts the silos and waits until every shard has all its copies.</summary>
    public static async Task<IOrderStore> StartAsync(int count, string folder, CancellationToken cancellation)
    {
        ServedSilos silos = new(count, folder);
        HarnessClient? client = null;
        try
        {
            for (int silo = 0; silo < count; silo++)
            {
                silos.Begin(silo);
                await silos.UntilUpAsync(silo, cancellation);
            }

            client = await silos.ConnectAsync(cancellation);
            await silos.UntilHealthyAsync(client.Operator, cancellation);
            return new GridOrderStore(silos, client);
        }
        catch
        {
            if (client is not null)
                await client.DisposeAsync();
            await silos.DisposeAsync();
            throw;
        }
    }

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

    public TimeSpan? ReadCpuTime() => new TimeSpan(silos.Processes.Sum(static process => ProcessCpuTime.Of(process).Ticks));

    public async ValueTask DisposeAsync()
    {
        await client.DisposeAsync();
        await silos.DisposeAsync();
    }
}

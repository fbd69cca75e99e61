namespace Grid.Harness.Bench.Queries;

/// <summary>A server that holds orders, with indexes on their customer and their time. Thread-safe.</summary>
internal interface IOrderStore : IAsyncDisposable
{
    string Name { get; }

    /// <summary>Writes the orders and builds the indexes.</summary>
    Task LoadAsync(OrderData orders, CancellationToken cancellation);

    /// <summary>Returns a customer's orders, in any order.</summary>
    Task<List<Order>> FindAsync(string customer, CancellationToken cancellation);

    /// <summary>Returns the latest orders up to a time, the latest first.</summary>
    Task<List<Order>> LatestAsync(DateTimeOffset until, int count, CancellationToken cancellation);

    /// <summary>Returns the revenue of the orders with a status whose total exceeds an amount.</summary>
    Task<decimal> SumAsync(string status, decimal above, CancellationToken cancellation);

    /// <summary>Returns the CPU time that the server's processes have used, or null if this system does not report it.</summary>
    TimeSpan? ReadCpuTime();
}

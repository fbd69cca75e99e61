namespace Grid.Harness.Bench.Queries;

/// <summary>One kind of query in the benchmark.</summary>
/// <param name="Name">The name for <c>--row</c>.</param>
/// <param name="Description">The name in the table.</param>
/// <param name="Goal">The intended ratio of Grid's throughput to PostgreSQL's.</param>
/// <param name="IsScan">Whether it reads all orders. Such a query runs alone, because each server uses several cores for it.</param>
/// <param name="RunAsync">Runs the query with random arguments. The result is equal on all stores.</param>
internal sealed record QueryWorkload(
    string Name, string Description, double Goal, bool IsScan, Func<IOrderStore, OrderData, Random, CancellationToken, Task<object>> RunAsync)
{
    public static IReadOnlyList<QueryWorkload> All { get; } =
    [
        new("equality", "indexed equality", 2, IsScan: false, static async (store, orders, random, cancellation) =>
            (await store.FindAsync(orders.AnyCustomer(random), cancellation)).OrderBy(static order => order.Id)),
        new("top", "top 20 by an index", 2, IsScan: false, static async (store, orders, random, cancellation) =>
            await store.LatestAsync(orders.AnyTime(random), 20, cancellation)),

        // The number of a sum's decimal places does not matter.
        new("aggregate", "filtered sum, no index", 3, IsScan: true, static async (store, _, random, cancellation) =>
            (long)(100 * await store.SumAsync(OrderData.AnyStatus(random), random.Next(100, 500), cancellation))),
    ];
}

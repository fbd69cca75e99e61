using Grid.Client;

namespace Grid.Harness.Chaos.Delivery;

/// <summary>Sends an item in a transaction that also writes another key, so that most commits span two shards.</summary>
internal static class ChaosTransaction
{
    private const string Keyspace = "chaos-sent";
    private const int Keys = 16;

    private static readonly TimeSpan RetryTime = TimeSpan.FromSeconds(5);

    public static Task RunAsync(IGrid grid, NumberedItem item, Durability durability, Func<IGridTransaction, Task> send)
    {
        IKeyspace<string, long> sent = grid.GetKeyspace<string, long>(Keyspace);
        return grid.RunTransactionAsync(Write, new GridTransactionOptions { Durability = durability, Timeout = RetryTime }).AsTask();

        Task Write(IGridTransaction transaction)
        {
            transaction.Set(sent, $"{item.Producer}:{item.Number % Keys}", item.Number);
            return send(transaction);
        }
    }
}

using Grid.Client;

namespace Grid.Cluster.Tests.Upgrades.OldClients;

/// <summary>Calls for transactions across shards.</summary>
internal static class TransactionCalls
{
    private const int Accounts = 12;
    private const int Transfers = 5;

    public static async Task RunAsync(IGrid grid, string name)
    {
        IKeyspace<int, int> accounts = grid.GetKeyspace<int, int>($"{name}-accounts");
        int[] keys = [.. Enumerable.Range(0, Accounts)];
        await Task.WhenAll(Enumerable.Range(0, Transfers).Select(_ => grid.RunTransactionAsync(AddToAllAsync).AsTask()));
        Expect.Sequence("the balances", keys.Select(static _ => Transfers), (await accounts.GetManyAsync(keys)).Select(static one => one.Value));

        async Task AddToAllAsync(IGridTransaction transaction)
        {
            foreach (int key in keys)
                transaction.Set(accounts, key, (await transaction.GetAsync(accounts, key)).Value + 1);
        }
    }
}

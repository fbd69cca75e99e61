using System.Text.Json.Nodes;
using Grid.Client;
using Grid.WorkQueues;
using Microsoft.Extensions.Caching.Hybrid;

namespace Grid.Checkout;

/// <summary>Uses every stored type in each visit. All instances serve the same customers.</summary>
internal sealed class Shop(IGrid grid, WorkQueue<Payout> payouts, HybridCache cache, Tallies tallies)
{
    private readonly IKeyspace<string, Cart> _carts = grid.GetKeyspace<string, Cart>("carts");
    private readonly IKeyspace<int, Account> _accounts = grid.GetKeyspace<int, Account>("accounts");

    /// <summary>Runs once in each instance, before its first visit.</summary>
    public async Task OpenAsync()
    {
#if NEXT
        await _accounts.CreateUniqueIndexAsync(static account => account.Email);
#else
        await _accounts.CreateUniqueIndexAsync(static account => account.Mail);
#endif
    }

    /// <returns>The number of items that the visit asked a procedure to add.</returns>
    public async Task<int> VisitAsync(int customer)
    {
        string key = $"cart:{customer}";
        await _carts.UpdateAsync(key, static cart => cart.OrElse(new Cart(0, [new("tea", 0), new("milk", 0)])).Increase());
        await grid.RunTransactionAsync(async tx => tx.Set(_carts, key, (await tx.GetAsync(_carts, key)).Value!.Increase()));
        await LogInAsync(customer, $"{customer}@example.com");
        await tallies.CountAsync();
        await payouts.EnqueueAsync(new Payout(50));
        await cache.GetOrCreateAsync(key, static _ => ValueTask.FromResult(new Banner("Welcome")));
#if NEXT
        try
        {
            await _carts.Bytes.CallAsync(AddItems.Call, new Addition(key, 5));
            return 5;
        }
        catch (GridProcedureNotFoundException)
        {
            // The primary runs the previous release.
        }
#endif
        await _carts.Bytes.CallAsync(AddItem.Call, key);
        return 1;
    }

    /// <summary>Adds up the stored JSON, including the members that this release doesn't know.</summary>
    public async Task<string> SumAsync()
    {
        JsonNode[] carts = await ReadAsync("carts");
        JsonNode[] lines = [.. carts.SelectMany(static cart => cart["lines"]!.AsArray().OfType<JsonNode>())];
        JsonNode[] accounts = await ReadAsync("accounts");
        int paid = (await ReadAsync("paid")).Sum(static amount => (int)amount);
        return $"items {Sum(carts, "items")}, points {Sum(carts, "points")}, count {Sum(lines, "count")}, gifts {Sum(lines, "gifts")}, " +
            $"logins {Sum(accounts, "logins")}, paid {paid}";

        static int Sum(JsonNode[] values, string member) => values.Sum(value => (int?)value[member] ?? 0);
    }

    private ValueTask<JsonNode[]> ReadAsync(string keyspace) =>
        grid.GetKeyspace<string, string>(keyspace).ScanAsync().Select(static entry => JsonNode.Parse(entry.Value!)!).ToArrayAsync();

    private async Task LogInAsync(int customer, string address)
    {
#if NEXT
        Account first = new(1) { Email = address };
        GridQuery<int, Account> owners = _accounts.Query().Where(account => account.Email == address);
#else
        Account first = new(1) { Mail = address };
        GridQuery<int, Account> owners = _accounts.Query().Where(account => account.Mail == address);
#endif
        await _accounts.UpdateAsync(customer, old => old.Value is { } account ? account with { Logins = account.Logins + 1 } : first);
        await owners.FirstAsync();
        try
        {
            await _accounts.SetAsync(-1, first);
        }
        catch (GridDuplicateException)
        {
            return;
        }

        throw new InvalidOperationException($"The unique index accepted a second account for {address}.");
    }
}

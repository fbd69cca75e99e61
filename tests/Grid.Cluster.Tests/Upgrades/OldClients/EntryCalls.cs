using Grid.Client;

namespace Grid.Cluster.Tests.Upgrades.OldClients;

/// <summary>The calls of the first release: entries, versions, expiry, counters, batches of keys and scans.</summary>
internal static class EntryCalls
{
    public const int KeyCount = 200;

    /// <summary>Leaves the keys from 0 to <see cref="KeyCount"/> - 1 in the keyspace of this name, each with its number as text.</summary>
    public static async Task RunAsync(IGrid grid, string name)
    {
        IKeyspace<int, string> entries = grid.GetKeyspace<int, string>(name);
        int[] keys = [.. Enumerable.Range(0, KeyCount)];
        string[] values = [.. keys.Select(static key => $"value {key}")];
        await entries.SetManyAsync([.. keys.Zip(values, KeyValuePair.Create)]);
        Expect.Sequence("the values", values, (await entries.GetManyAsync(keys)).Select(static found => found.Value));
        Expect.Sequence("the scan", keys, (await entries.ScanAsync().ToListAsync()).Select(static entry => entry.Key).Order());

        IKeyspace<string, Order> orders = grid.GetKeyspace<string, Order>($"{name}-orders");
        SetResult first = await orders.SetAsync("17", new Order("ada", 12.5m), SetOptions.ExpireAfter(TimeSpan.FromHours(1)));
        Expect.Equal("the expiry", true, (await orders.GetExpiryAsync("17")).TimeToLive > TimeSpan.FromMinutes(30));
        Order changed = new("ada", 20);
        Expect.Equal("a current version", true, (await orders.SetAsync("17", changed, SetOptions.IfVersion(first.Version))).Applied);
        Expect.Equal("an outdated version", false, (await orders.SetAsync("17", changed, SetOptions.IfVersion(first.Version))).Applied);
        Expect.Equal("the order", changed, (await orders.GetOrAddAsync("17", new Order("bob", 1))).Value);
        Expect.Equal("the deletion", true, await orders.DeleteAsync("17"));
        Expect.Equal("a deleted key", false, await orders.ExistsAsync("17"));

        IKeyspace<string, long> counters = grid.GetKeyspace<string, long>($"{name}-counters");
        await Task.WhenAll(keys.Select(_ => counters.IncrementAsync("visits").AsTask()));
        Expect.Equal("the counter", KeyCount, await counters.IncrementAsync("visits", 0));
        Expect.Equal("the cleared entries", 1, await counters.ClearAsync());
    }

    private sealed record Order(string Customer, decimal Total);
}

using Grid.Client;

namespace Grid.Cluster.Tests.Upgrades.OldClients;

/// <summary>Calls for entries, versions, expiry, counters, batches of keys and scans.</summary>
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

        IKeyspace<string, decimal> prices = grid.GetKeyspace<string, decimal>($"{name}-prices");
        SetResult first = await prices.SetAsync("tea", 12.5m, SetOptions.ExpireAfter(TimeSpan.FromHours(1)));
        Expect.Equal("the expiry", true, (await prices.GetExpiryAsync("tea")).TimeToLive > TimeSpan.FromMinutes(30));
        decimal changed = 20;
        Expect.Equal("a current version", true, (await prices.SetAsync("tea", changed, SetOptions.IfVersion(first.Version))).Applied);
        Expect.Equal("an outdated version", false, (await prices.SetAsync("tea", changed, SetOptions.IfVersion(first.Version))).Applied);
        Expect.Equal("the price", changed, (await prices.GetOrAddAsync("tea", 1m)).Value);
        Expect.Equal("the deletion", true, await prices.DeleteAsync("tea"));
        Expect.Equal("a deleted key", false, await prices.ExistsAsync("tea"));

        IKeyspace<string, long> counters = grid.GetKeyspace<string, long>($"{name}-counters");
        await Task.WhenAll(keys.Select(_ => counters.IncrementAsync("visits").AsTask()));
        Expect.Equal("the counter", KeyCount, await counters.IncrementAsync("visits", 0));
        Expect.Equal("the cleared entries", 1, await counters.ClearAsync());
    }
}

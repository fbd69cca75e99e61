using Grid.Client;

namespace Grid.Cluster.Tests.Upgrades.OldClients;

/// <summary>Calls for locks, watches and persisted writes.</summary>
internal static class WatchCalls
{
    public static async Task RunAsync(IGrid grid, string name)
    {
        GridLock contested = grid.GetLock(name);
        ulong firstToken;
        await using (HeldLock held = await contested.AcquireAsync())
        {
            firstToken = held.Token;
            Expect.Equal("a held lock", null, await contested.TryAcquireAsync(TimeSpan.Zero));
        }

        await using (HeldLock held = await contested.AcquireAsync())
            Expect.Equal("a higher fencing token", true, held.Token > firstToken);

        // The watch starts at an unknown moment, so the writes continue until it reports one.
        IKeyspace<string, int> watched = grid.GetKeyspace<string, int>($"{name}-watched");
        ValueTask<GridChange<string, int>> change = watched.WatchAsync().FirstAsync(static change => change.Kind == GridChangeKind.Set);
        while (!change.IsCompleted)
            await watched.SetAsync("key", 1, options: new CallOptions { Durability = Durability.Persisted });
        Expect.Equal("the watched key", "key", (await change).Key);
    }
}

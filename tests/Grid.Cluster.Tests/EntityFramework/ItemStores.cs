using Grid.Client;
using Grid.Harness.Databases;
using Microsoft.EntityFrameworkCore;
using Xunit;

namespace Grid.Cluster.Tests.EntityFramework;

/// <summary>Changes rows through the stores of silo processes, and checks the table and the entries against the acknowledged writes.</summary>
internal sealed class ItemStores(HarnessDatabase database)
{
    private const int KeysPerStore = 24;

    private readonly Dictionary<long, Item?> _expected = [];
    private int _round;

    /// <summary>Inserts, updates and deletes rows of one keyspace, without a flush.</summary>
    public async Task WriteAsync(IGrid grid, string keyspace)
    {
        IKeyspace<long, Item> items = grid.GetKeyspace<long, Item>(keyspace);
        _round++;
        foreach (long key in KeysOf(keyspace))
        {
            Item? item = _expected[key] = (key + _round) % 5 == 0 ? null : new Item(key, _round, keyspace);
            await RetryAsync(() => item is null ? items.DeleteAsync(key).AsTask() : items.SetAsync(key, item).AsTask());
        }
    }

    /// <summary>Makes every batch fail, so that writes stay unsaved. Loads keep working.</summary>
    public Task BreakAsync() => ExecuteAsync("""ALTER TABLE "GridFences" RENAME TO down""");

    public Task RepairAsync() => ExecuteAsync("""ALTER TABLE down RENAME TO "GridFences" """);

    public async Task CheckEntriesAsync(IGrid grid, string keyspace)
    {
        IKeyspace<long, Item> items = grid.GetKeyspace<long, Item>(keyspace);
        foreach (long key in KeysOf(keyspace))
            await RetryAsync(async () => Assert.Equal(_expected.GetValueOrDefault(key), (await items.GetAsync(key)).Value));
    }

    public async Task CheckAsync(IGrid grid)
    {
        foreach (string keyspace in (string[])[HarnessDatabase.WriteBehind, HarnessDatabase.WriteThrough])
        {
            await Until.OverAsync("the flush", grid.GetKeyspace(keyspace).FlushAsync().AsTask());
            await CheckEntriesAsync(grid, keyspace);
        }

        await using ItemContext context = database.Open();
        Item[] rows = await context.Items.AsNoTracking().OrderBy(static row => row.Id).ToArrayAsync();
        Assert.Equal(_expected.Values.OfType<Item>().OrderBy(static row => row.Id), rows);
    }

    private static IEnumerable<long> KeysOf(string keyspace) =>
        Enumerable.InfiniteSequence(keyspace == HarnessDatabase.WriteBehind ? 0L : KeysPerStore, 1).Take(KeysPerStore);

    /// <summary>On a busy machine, a new silo's first calls of the database can exceed the default timeout.</summary>
    private static Task RetryAsync(Func<Task> call) => Until.AnswersAsync("the store responds", async () =>
    {
        try
        {
            await call();
            return true;
        }
        catch (GridException failure) when (failure is GridUnavailableException or GridIndeterminateException)
        {
            return false;
        }
    });

    private async Task ExecuteAsync(string sql)
    {
        await using ItemContext context = database.Open();
        await context.Database.ExecuteSqlRawAsync(sql);
    }
}

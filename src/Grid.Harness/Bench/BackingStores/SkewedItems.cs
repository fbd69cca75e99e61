using System.Runtime.CompilerServices;
using Grid.Client;
using Grid.Harness.Databases;
using Microsoft.EntityFrameworkCore;

namespace Grid.Harness.Bench.BackingStores;

/// <summary>A load target whose keys follow a Zipf distribution with the exponent 0.99, as in YCSB.</summary>
/// <param name="firstKey">The lowest key, which is the most frequent.</param>
internal abstract class SkewedItems(long firstKey) : ILoadStore
{
    public const int Keys = 100_000;

    private const double Exponent = 0.99;
    private const int DrawRange = 1 << 30;

    private static readonly string Text = new('x', 80);
    private static readonly double[] CumulativeWeights = Accumulate();

    public abstract ValueTask<LoadOutcome> CallAsync(LoadOperation operation, LoadCaller caller);

    public abstract ValueTask FillAsync(LoadCaller caller, int first, int count, CancellationToken cancellation);

    protected static Item ItemOf(long key, LoadCaller caller) => new(key, caller.Draw(DrawRange), Text);

    protected Item[] ItemsOf(LoadCaller caller, int first, int count) =>
        [.. Enumerable.Range(first, count).Select(offset => ItemOf(firstKey + offset, caller))];

    protected long DrawKey(LoadCaller caller)
    {
        int found = Array.BinarySearch(CumulativeWeights, CumulativeWeights[^1] * caller.Draw(DrawRange) / DrawRange);
        return firstKey + (found < 0 ? ~found : found);
    }

    private static double[] Accumulate()
    {
        double sum = 0;
        return [.. Enumerable.Range(1, Keys).Select(rank => sum += Math.Pow(rank, -Exponent))];
    }
}

/// <summary>Gets and sets items in a keyspace.</summary>
internal sealed class GridItems(IKeyspace<long, Item> keyspace, long firstKey) : SkewedItems(firstKey)
{
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public override async ValueTask<LoadOutcome> CallAsync(LoadOperation operation, LoadCaller caller)
    {
        long key = DrawKey(caller);
        if (operation == LoadOperation.Get)
            return new LoadOutcome(1, (await keyspace.GetAsync(key)).Found ? 0 : 1, 0);
        await keyspace.SetAsync(key, ItemOf(key, caller));
        return new LoadOutcome(1, 0, 0);
    }

    public override async ValueTask FillAsync(LoadCaller caller, int first, int count, CancellationToken cancellation)
    {
        KeyValuePair<long, Item>[] entries = [.. ItemsOf(caller, first, count).Select(static item => KeyValuePair.Create(item.Id, item))];
        await keyspace.SetManyAsync(entries, cancellationToken: cancellation);
    }
}

/// <summary>Writes each item directly to PostgreSQL with one statement, through a pooled context.</summary>
internal sealed class DatabaseItems(HarnessDatabase database, long firstKey) : SkewedItems(firstKey)
{
    public override async ValueTask<LoadOutcome> CallAsync(LoadOperation operation, LoadCaller caller)
    {
        await using ItemContext context = database.Open();
        context.Update(ItemOf(DrawKey(caller), caller));
        return new LoadOutcome(await context.SaveChangesAsync(), 0, 0);
    }

    public override async ValueTask FillAsync(LoadCaller caller, int first, int count, CancellationToken cancellation)
    {
        await using ItemContext context = database.Open();
        Item item = ItemsOf(caller, first, 1)[0];
        await context.Database.ExecuteSqlAsync(
            $"""INSERT INTO "Items" ("Id", "Number", "Text") SELECT generate_series({item.Id}, {item.Id + count - 1}), 0, {item.Text}""",
            cancellation);
    }
}

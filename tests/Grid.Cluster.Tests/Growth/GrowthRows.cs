using Grid.Client;
using Grid.Cluster.Tests.Collections;
using Grid.WorkQueues;
using Microsoft.Extensions.Caching.Distributed;
using static Grid.Cluster.Tests.Growth.GrowthRig;

namespace Grid.Cluster.Tests.Growth;

/// <summary>A call whose allocations are measured at a size and at ten times that.</summary>
/// <param name="Name">The name in the test's output.</param>
/// <param name="Size">The smaller size.</param>
/// <param name="MaxGrowth">The highest ratio of the two allocations.</param>
/// <param name="PrepareAsync">Stores the data for a size, and returns the call, which must be repeatable.</param>
internal sealed record GrowthRow(string Name, int Size, double MaxGrowth, Func<GrowthRig, int, Task<Func<Task>>> PrepareAsync);

/// <summary>A representative call of each feature that the in-process grid has.</summary>
internal static class GrowthRows
{
    private const double Linear = 15;
    private const double Logarithmic = 3;
    private const double Constant = 1.25;

    private static readonly TimeSpan Hour = TimeSpan.FromHours(1);

    public static GrowthRow[] All => [.. Values, .. Collections, .. Transactions, .. Queries, .. Services];

    private static GrowthRow[] Values =>
    [
        new("get and set", 200, Constant, static async (rig, size) =>
        {
            await rig.FillAsync(size);
            return async () => await rig.Numbers.SetAsync("key1", (await rig.Numbers.GetAsync("key2")).Value);
        }),
        new("expire a large value", 50_000, Constant, static async (rig, size) =>
        {
            IKeyspace<string, byte[]> blobs = rig.Grid.GetKeyspace<string, byte[]>("blobs");
            await blobs.SetAsync("blob", new byte[size]);
            return async () => await blobs.ExpireAsync("blob", Hour);
        }),
        new("get many", 100, Linear, static async (rig, size) =>
        {
            string[] keys = await rig.FillAsync(size);
            return async () => await rig.Numbers.GetManyAsync(keys);
        }),
        new("scan", 500, Linear, static async (rig, size) =>
        {
            await rig.FillAsync(size);
            return async () => await rig.Numbers.ScanAsync().CountAsync();
        }),
        new("set many and let them expire", 200, Linear, static (rig, size) => Task.FromResult(async () =>
        {
            await rig.Grid.GetKeyspace<string, long>("brief", new KeyspaceOptions { TimeToLive = Hour }).SetManyAsync(Pairs(size));
            rig.Time.Advance(Hour);
            await rig.Keys.GetStatisticsAsync();
        })),
        new("evict", 200, Constant, static async (rig, size) =>
        {
            KeyspaceSettings bounded = new() { EntriesMax = size, Eviction = KeyspaceEviction.LeastRecentlyUsed };
            await rig.Grid.ConfigureKeyspaceAsync(rig.Keys.Name, bounded);
            await rig.FillAsync(size * 2);
            int added = 0;
            return async () => await rig.Numbers.SetAsync($"new{added++}", 1);
        }),
    ];

    private static GrowthRow[] Collections =>
    [
        new("read a hash", 500, Linear, static async (rig, size) =>
        {
            GridHash<string, long> hash = rig.Keys.GetHash<string, long>("hash");
            await hash.SetManyAsync(Pairs(size));
            return async () => await hash.GetAllAsync();
        }),
        new("update a leaderboard", 500, Constant, static async (rig, size) =>
        {
            GridSortedSet<string> board = rig.Keys.GetSortedSet<string>("board");
            await board.AddManyAsync([.. Names(size).Select(static (name, i) => new ScoredMember<string>(name, i))]);
            return async () =>
            {
                await board.IncrementAsync("key1");
                await board.RangeByRankAsync(0, 9, true);
            };
        }),
        new("find common members on two shards", 3000, Constant, static async (rig, size) =>
        {
            GridSet<string>[] sets = [rig.Keys.GetSet<string>("first"), rig.Keys.GetSet<string>("second")];
            foreach (GridSet<string> set in sets)
                await set.AddManyAsync(Names(size));
            return async () => await sets[0].CountIntersectionAsync([sets[1]], limit: 10);
        }),
        new("remove a tenth of a sorted set", 5000, Linear, static async (rig, size) =>
        {
            GridSortedSet<string> board = rig.Keys.GetSortedSet<string>("board");
            await board.AddManyAsync([.. Names(size).Select(static (name, i) => new ScoredMember<string>(name, i))]);
            return async () => await board.RemoveByRankAsync(0, (size / 10) - 1);
        }),
        new("pop among callers in separate lines", 20, 5, static async (rig, size) =>
        {
            GridList<int> queue = rig.Keys.GetList<int>("queue");
            Queue<Task> pops = [];
            foreach (string line in Names(size))
            {
                rig.Time.Advance(TimeSpan.FromMilliseconds(1));
                pops.Enqueue(await SeparateLine.JoinAsync(rig.Keys, queue.Key, line, () => queue.PopAsync()));
            }

            return async () =>
            {
                // The questions that follow a pop race with the next push, so a pop's cost varies by a factor of two.
                for (int i = 0; i < 4; i++)
                {
                    await queue.PushAsync(1);
                    await pops.Dequeue();
                }
            };
        }),
        new("read a stream in a group", 100, Constant, static async (rig, size) =>
        {
            GridStream<string> stream = rig.Keys.GetStream<string>("stream");
            GridConsumerGroup<string> group = stream.GetGroup("group");
            await group.CreateAsync();
            await Task.WhenAll(Names(size).Select(async name => await stream.AppendAsync(name)));
            return async () => await group.AcknowledgeManyAsync([.. (await group.ReadAsync("consumer", 10)).Select(static e => e.Id)]);
        }),
        new("find no idle entry among pending ones", 200, Constant, static async (rig, size) =>
        {
            GridStream<string> stream = rig.Keys.GetStream<string>("stream");
            await stream.GetGroup("group").CreateAsync();
            await Task.WhenAll(Names(size).Select(async name => await stream.AppendAsync(name)));
            await stream.GetGroup("group").ReadAsync("consumer", size);
            return rig.Read("XPENDING", "stream", "group", "IDLE", "60000", "-", "+", "10");
        }),
    ];

    private static GrowthRow[] Transactions =>
    [
        new("get many atomically", 100, Linear, static async (rig, size) =>
        {
            string[] keys = await rig.FillAsync(size);
            return async () => await rig.Numbers.GetManyAtomicAsync(keys);
        }),
        new("check many keys of one shard", 200, Constant, static (rig, size) =>
            Task.FromResult(rig.Read("EXISTS", [.. Names(size).Select(static name => $"{{tag}}{name}")]))),
        new("read and write each key in a transaction", 30, Linear, static async (rig, size) =>
        {
            string[] keys = await rig.FillAsync(size);
            return async () => await rig.Grid.RunTransactionAsync(async transaction =>
            {
                foreach (string key in keys)
                    transaction.Set(rig.Numbers, key, (await transaction.GetAsync(rig.Numbers, key)).Value + 1);
            });
        }),
        new("increment declared keys in a procedure", 30, Linear, static async (rig, size) =>
        {
            string[] keys = await rig.FillAsync(size);
            rig.Grid.AddProcedure(new IncrementAll());
            return async () => await rig.Keys.CallAsync(IncrementAll.Reference, keys);
        }),
        new("increment undeclared keys in a procedure", 50, Linear, static async (rig, size) =>
        {
            await rig.FillAsync(size);
            rig.Grid.AddProcedure(new IncrementNumbered());
            return async () => await rig.Keys.CallAsync<int, long>(nameof(IncrementNumbered), "total", size);
        }),
        new("take a lock among held ones", 20, Constant, static async (rig, size) =>
        {
            foreach (string name in Names(size))
                await rig.Grid.GetLock(name).AcquireAsync();
            return async () => await (await rig.Grid.GetLock("free").AcquireAsync()).DisposeAsync();
        }),
    ];

    private static GrowthRow[] Queries =>
    [
        new("look up by an index", 500, Constant, static async (rig, size) =>
        {
            IKeyspace<int, Purchase> purchases = await rig.FillPurchasesAsync(size);
            await purchases.CreateIndexAsync(p => p.Customer);
            return async () => await purchases.Query().Where(p => p.Customer == 7).ToListAsync();
        }),
        new("sort a page without an index", 2500, Logarithmic, static async (rig, size) =>
        {
            IKeyspace<int, Purchase> purchases = await rig.FillPurchasesAsync(size);
            return async () => await purchases.Query().OrderBy(p => p.Total).ToPageAsync(200);
        }),
        new("group", 200, Linear, static async (rig, size) =>
        {
            IKeyspace<int, Purchase> purchases = await rig.FillPurchasesAsync(size);
            return async () => await purchases.Query().GroupBy(p => p.Customer).Select(g => g.Sum(p => p.Total)).ToListAsync();
        }),
    ];

    private static GrowthRow[] Services =>
    [
        new("refresh a cache entry", 50_000, Constant, static async (rig, size) =>
        {
            await rig.Cache.SetAsync("entry", new byte[size], new DistributedCacheEntryOptions { SlidingExpiration = Hour });
            return () =>
            {
                rig.Time.Advance(Hour / 2);
                return rig.Cache.RefreshAsync("entry");
            };
        }),
        new("publish to subscribers", 20, Linear, static async (rig, size) =>
        {
            ITopic<string> topic = rig.Grid.GetTopic<string>("news");
            List<IAsyncEnumerator<TopicMessage<string>>> subscribers = [];
            for (int i = 0; i < size; i++)
                subscribers.Add((await topic.SubscribeAsync()).GetAsyncEnumerator());
            return async () =>
            {
                await topic.PublishAsync("message");
                foreach (IAsyncEnumerator<TopicMessage<string>> subscriber in subscribers)
                    await subscriber.MoveNextAsync();
            };
        }),
        new("find a job by its key", 50, Constant, static async (rig, size) =>
        {
            WorkQueue<string> queue = rig.Grid.GetWorkQueue<string>("jobs");
            await Task.WhenAll(Names(size).Select(async name => await queue.EnqueueAsync(name, Hour)));
            await queue.TryEnqueueAsync("key", "job", 2 * Hour);
            return async () => await queue.GetJobAsync(queue.GetJobId("key"));
        }),
        new("cancel a delayed job without a key", 200, Constant, static async (rig, size) =>
        {
            WorkQueue<string> queue = rig.Grid.GetWorkQueue<string>("jobs");
            await Task.WhenAll(Names(size).Select(async name => await queue.EnqueueAsync(name, Hour)));
            rig.Time.Advance(TimeSpan.FromSeconds(1));
            return async () => await queue.CancelJobAsync(await queue.EnqueueAsync("job", Hour));
        }),
    ];

    private sealed class IncrementAll() : GridProcedure<string[], int>(Reference)
    {
        public static readonly GridProcedureReference<string[], int> Reference =
            new("increment-all", static keys => [.. keys.Select(static key => new GridKey(key))]);

        protected override async ValueTask<int> RunAsync(ProcedureContext context, string[] argument)
        {
            foreach (string key in argument)
                await context.IncrementAsync(key);
            return argument.Length;
        }
    }
}

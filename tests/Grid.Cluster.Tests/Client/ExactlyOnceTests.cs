using System.Collections.Concurrent;
using System.Text;
using Grid.Client;
using Grid.Client.Contracts;
using Grid.Client.Hosting;
using Grid.Client.Pipelines;
using Grid.Client.Routes;
using Grid.Client.Routing;
using Grid.Cluster.Tests.Replication;
using Grid.Formats.Buffers;
using Grid.Transport;
using Microsoft.Extensions.DependencyInjection;
using Orleans.TestingHost;
using Xunit;

namespace Grid.Cluster.Tests.Client;

/// <summary>
/// Uses counters, patches, transactions and queues while silos are killed and replies are lost. Each acknowledged increment, patch and
/// transfer must count once, each element must be popped once, and no outcome may be indeterminate.
/// </summary>
public sealed class ExactlyOnceTests(ITestOutputHelper output)
{
    private const int Shards = 8;
    private const int Counters = 16;
    private const int Accounts = 4;
    private const int AtATime = 4;
    private const int Kills = 2;
    private const int OneAnswerLostIn = 20;

    private static readonly CallOptions LongTimeout = new() { Timeout = Until.Limit };

    [Fact]
    public async Task Every_increment_that_was_answered_counts_once_though_silos_are_killed_under_them()
    {
        await using GridCluster cluster = await GridCluster.StartAsync(3, GridCluster.Small(Shards, replicas: 2), probeMs: 2 * GridCluster.QuickProbeMs);
        await cluster.UntilHealthyAsync(copies: 3);
        LosesAnswers transport = new(cluster.ServicesOf(cluster.Silos[0]).GetRequiredService<IGridTransport>());
        OperationDispatcher dispatcher = new(
            new GridClientOptions(), transport.Router, transport, TimeProvider.System, ThreadPoolWorkQueue.Instance, new Random(1));
        await using GridClient grid = new(dispatcher, new NoSerializer(), transport);
        IKeyspace keyspace = grid.GetKeyspace("counters");
        using CancellationTokenSource stop = new();
        ConcurrentQueue<long>[] answers = [.. Enumerable.Range(0, Counters).Select(_ => new ConcurrentQueue<long>())];
        ConcurrentQueue<Exception> refused = [];
        Task[] callers = [.. Enumerable.Range(0, Counters * AtATime).Select(caller => IncrementAsync(keyspace, Key(caller % Counters), answers[caller % Counters], refused, stop.Token))];

        // One pop for each shard waits across the failovers.
        GridList<int>[] queues = [.. KeyOfEachShard().Select(key => grid.GetKeyspace("queues", new() { Timeout = Until.Limit }).GetList<int>(key))];
        await PushAsync(queues[0], -1);
        Assert.Empty(await ConsumeAsync(queues[0]));
        Task<int[]>[] consumers = [.. queues.Select(ConsumeAsync)];
        Task<int>[] producers = [.. queues.Select(queue => ProduceAsync(queue, stop.Token))];
        IKeyspace<int, long> accounts = grid.GetKeyspace<int, long>("accounts", new() { Timeout = Until.Limit });
        await TransferAsync(grid, accounts, from: 0);
        Task<int>[] payers = [.. Enumerable.Range(0, Accounts).Select(from => KeepTransferringAsync(grid, accounts, from, stop.Token))];
        IKeyspace<string, List<int>> logs =
            grid.GetKeyspace<string, List<int>>("logs", new() { Timeout = Until.Limit, Serializer = GridJsonSerializer.Instance });
        Task[] patchers = [.. KeyOfEachShard().Select(key => KeepPatchingAsync(logs, key, stop.Token))];
        for (int kill = 0; kill < Kills; kill++)
        {
            int[] before = [.. answers.Select(answered => answered.Count)];
            await Until.TrueAsync(() => Moved(before, answers), () => "some counter does not move");
            InProcessSiloHandle victim = cluster.Silos.Where(silo => silo != cluster.Silos[0]).ElementAt(kill % 2);
            await cluster.KillAsync(victim);
            before = [.. answers.Select(answered => answered.Count)];
            await Until.TrueAsync(() => Moved(before, answers), () => $"some counter does not move since {victim.SiloAddress} was killed\n{cluster.Counters}");
            await cluster.StartSiloAsync();
            await cluster.UntilHealthyAsync(copies: 3);
        }

        await stop.CancelAsync();
        await Task.WhenAll([.. callers, .. patchers]);
        for (int shard = 0; shard < Shards; shard++)
            Assert.Equal(Enumerable.Range(0, await producers[shard]), await consumers[shard]);
        int[] paid = await Task.WhenAll(payers);
        paid[0]++;
        Assert.Equal(
            Enumerable.Range(0, Accounts).Select(account => (long)paid[(account + Accounts - 1) % Accounts] - paid[account]),
            (await UntilAcceptedAsync(() => accounts.GetManyAtomicAsync([.. Enumerable.Range(0, Accounts)]))).Select(static one => one.OrElse(0)));
        Assert.True(transport.Lost > 0, "no answer was lost");
        output.WriteLine($"{transport.Lost} answers lost; {answers.Sum(answered => answered.Count)} increments, {refused.Count} refused: {string.Join(", ", refused.Select(e => e.GetType().Name).Distinct())}");

        // A rejected increment is known not to have been applied.
        Assert.All(refused, error => Assert.True(error is GridNotEnoughReplicasException or GridUnavailableException, error.ToString()));
        for (int counter = 0; counter < Counters; counter++)
        {
            long[] reported = [.. answers[counter].Order()];
            long value = await keyspace.IncrementAsync(Key(counter), 0, options: LongTimeout, cancellationToken: TestContext.Current.CancellationToken);
            Assert.Equal(reported.LongLength, value);
            Assert.Equal(Enumerable.Range(1, reported.Length).Select(number => (long)number), reported);
        }

        await cluster.UntilDigestsAreEqualAsync(copies: 3);
    }

    private static async Task IncrementAsync(IKeyspace keyspace, byte[] key, ConcurrentQueue<long> answers, ConcurrentQueue<Exception> refused, CancellationToken stop)
    {
        using PeriodicTimer pace = new(TimeSpan.FromMilliseconds(20));
        while (!stop.IsCancellationRequested)
        {
            try
            {
                answers.Enqueue(await keyspace.IncrementAsync(key, 1, options: LongTimeout, cancellationToken: CancellationToken.None));
            }
            catch (GridException error)
            {
                refused.Enqueue(error);
            }

            await pace.WaitForNextTickAsync(CancellationToken.None);
        }
    }

    /// <summary>Appends 0, 1, 2 and so on, and checks the whole list that each patch returns.</summary>
    private static async Task KeepPatchingAsync(IKeyspace<string, List<int>> logs, string key, CancellationToken stop)
    {
        using PeriodicTimer pace = new(TimeSpan.FromMilliseconds(100));
        await UntilAcceptedAsync(() => logs.SetAsync(key, []));
        for (int count = 0; !stop.IsCancellationRequested; await pace.WaitForNextTickAsync(CancellationToken.None), count++)
        {
            GridPatchResult<List<int>> result =
                await UntilAcceptedAsync(() => logs.PatchAndGetAsync(key, p => p.Append(log => log, count)));
            Assert.Equal(Enumerable.Range(0, count + 1), result.Value);
        }
    }

    /// <returns>The number of transfers.</returns>
    private static async Task<int> KeepTransferringAsync(IGrid grid, IKeyspace<int, long> accounts, int from, CancellationToken stop)
    {
        using PeriodicTimer pace = new(TimeSpan.FromMilliseconds(100));
        int count = 0;
        for (; !stop.IsCancellationRequested; await pace.WaitForNextTickAsync(CancellationToken.None), count++)
            await TransferAsync(grid, accounts, from);
        return count;
    }

    private static Task<bool> TransferAsync(IGrid grid, IKeyspace<int, long> accounts, int from) => UntilAcceptedAsync(() => grid.RunTransactionAsync(
        async tx =>
        {
            tx.Set(accounts, from, (await tx.GetAsync(accounts, from)).OrElse(0) - 1);
            tx.Increment(accounts, (from + 1) % Accounts);
            return true;
        },
        new() { Timeout = 4 * Until.Limit }));

    private static IEnumerable<string> KeyOfEachShard() =>
        Enumerable.Range(0, 1000).Select(static number => $"{number}").DistinctBy(static key => ShardHash.Shard(new GridKey(key).Span, Shards));

    /// <summary>Pushes 0, 1, 2 and so on, and -1 at the end. Returns the number of elements before the end.</summary>
    private static async Task<int> ProduceAsync(GridList<int> queue, CancellationToken stop)
    {
        using PeriodicTimer pace = new(TimeSpan.FromMilliseconds(100));
        int count = 0;
        for (; !stop.IsCancellationRequested; await pace.WaitForNextTickAsync(CancellationToken.None))
            await PushAsync(queue, count++);
        await PushAsync(queue, -1);
        return count;
    }

    private static async Task<int[]> ConsumeAsync(GridList<int> queue)
    {
        List<int> popped = [];
        while (await UntilAcceptedAsync(() => queue.WaitAndPopAsync(Until.Limit)) is { Found: true, Value: >= 0 } next)
            popped.Add(next.Value);
        return [.. popped];
    }

    private static Task<long> PushAsync(GridList<int> queue, int element) => UntilAcceptedAsync(() => queue.PushAsync(element));

    /// <summary>Repeats a call while it is rejected. A rejected call is known not to have been applied.</summary>
    private static async Task<T> UntilAcceptedAsync<T>(Func<ValueTask<T>> call)
    {
        T result = default!;
        await Until.AnswersAsync("a queue accepts a call", async () =>
        {
            try
            {
                result = await call();
                return true;
            }
            catch (GridException error) when (error is GridNotEnoughReplicasException or GridUnavailableException)
            {
                return false;
            }
        });
        return result;
    }

    private static bool Moved(int[] before, ConcurrentQueue<long>[] answers) => answers.Zip(before, (answered, count) => answered.Count > count + 20).All(moved => moved);

    /// <summary>
    /// Drops some replies of executed calls, because an in-process kill rarely loses one. Re-executing such a call would count twice.
    /// </summary>
    private sealed class LosesAnswers(IGridTransport inner) : IGridTransport, IShardTransport
    {
        private int _calls;
        private int _lost;

        public ShardRouter Router => new(this);

        public int Lost => Volatile.Read(ref _lost);

        public async ValueTask<PooledBuffer> ExecuteAsync(int shard, PooledBuffer request)
        {
            PooledBuffer reply = await inner.Router.ExecuteAsync(shard, request);
            if (Interlocked.Increment(ref _calls) % OneAnswerLostIn != 0)
                return reply;
            reply.ReleaseReceived();
            Interlocked.Increment(ref _lost);
            throw new TimeoutException("the answer was lost on its way");
        }

        public ValueTask<ClusterInfo> GetAsync() => inner.GetAsync();

        public void Dispose()
        {
            // The silo owns the inner transport.
        }
    }

    private static byte[] Key(int counter) => Encoding.UTF8.GetBytes($"counter-{counter}");
}

using System.Collections.Concurrent;
using Grid.Client;
using Grid.Client.Hosting;
using Grid.Client.Pipelines;
using Grid.Cluster.Tests.Replication;
using Grid.Transport;
using Microsoft.Extensions.DependencyInjection;
using Orleans.TestingHost;
using Xunit;

namespace Grid.Cluster.Tests.Client;

/// <summary>Tests watching a keyspace from a silo and from an external client.</summary>
public sealed class ChangeFeedTests
{
    private const int Shards = 8;
    private const int Keys = 40;
    private const string Name = "watched";

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_silo_dies_while_readers_watch_and_no_committed_change_is_missing_or_out_of_order()
    {
        await using GridCluster cluster = await GridCluster.StartAsync(3, GridCluster.Small(Shards), probeMs: 2 * GridCluster.QuickProbeMs);
        await cluster.UntilHealthyAsync(copies: 2);
        InProcessSiloHandle victim = cluster.PrimaryOf(0);
        IGrid inside = cluster.ServicesOf(cluster.Silos.First(silo => silo != victim)).GetRequiredService<IGrid>();
        await using GridClient outside = Connect(cluster);
        using CancellationTokenSource stop = CancellationTokenSource.CreateLinkedTokenSource(Token);
        Reader[] readers = [await Reader.StartAsync(inside, stop.Token), await Reader.StartAsync(outside, stop.Token)];

        await WriteAsync(inside, readers, first: 1);

        // A replica that was silent for a second is out of sync, so killing its primary would lose the shard.
        await cluster.UntilHealthyAsync(copies: 2);
        Task kill = cluster.KillAsync(victim);
        await WriteAsync(inside, readers, first: 1001);
        await kill;
        await WriteAsync(inside, readers, first: 2001);
        foreach (Reader reader in readers)
            await reader.UntilAllAsync();
        await stop.CancelAsync();
        foreach (Reader reader in readers)
            await reader.EndAsync();
    }

    [Fact]
    public async Task A_stored_position_resumes_where_it_was()
    {
        await using GridCluster cluster = await GridCluster.StartAsync(2, GridCluster.Small(Shards));
        await cluster.UntilHealthyAsync(copies: 2);
        IKeyspace<string, int> keyspace = cluster.ServicesOf(cluster.Silos[0]).GetRequiredService<IGrid>().GetKeyspace<string, int>(Name);
        ChangePosition position = await keyspace.GetPositionAsync(cancellationToken: Token);
        for (int i = 1; i <= 5; i++)
            await keyspace.SetAsync("one", i, cancellationToken: Token);
        await keyspace.SetAsync("other", 1, cancellationToken: Token);
        await keyspace.DeleteAsync("one", cancellationToken: Token);

        string stored = "";
        await foreach (GridChange<string, int> change in keyspace.WatchKeyAsync("one", new WatchOptions { Position = position, WithValues = true }, Token))
        {
            stored = position.ToString();
            if (change.Value == 3)
                break;
        }

        List<(GridChangeKind, string, int)> rest = [];
        await foreach (GridChange<string, int> change in keyspace.WatchKeyAsync("one", new WatchOptions { Position = ChangePosition.Parse(stored), WithValues = true }, Token))
        {
            rest.Add((change.Kind, change.Key, change.Value));
            if (change.Kind == GridChangeKind.Deleted)
                break;
        }

        Assert.Equal([(GridChangeKind.Set, "one", 4), (GridChangeKind.Set, "one", 5), (GridChangeKind.Deleted, "one", 0)], rest);
    }

    /// <summary>Writes increasing numbers to each key for a hundred rounds. Watchers must receive every acknowledged write.</summary>
    private static async Task WriteAsync(IGrid grid, Reader[] readers, int first)
    {
        IKeyspace<int, int> keyspace = grid.GetKeyspace<int, int>(Name);
        for (int number = first; number < first + 100; number++)
        {
            await Task.WhenAll(Enumerable.Range(0, Keys).Select(async key =>
            {
                try
                {
                    SetResult set = await keyspace.SetAsync(key, number, cancellationToken: Token);
                    foreach (Reader reader in readers)
                        reader.Expect(key, set.Version);
                }
                catch (GridException)
                {
                    // The outcome is unknown, so watchers may or may not receive the change.
                }
            }));
        }
    }

    private static GridClient Connect(GridCluster cluster)
    {
        GridClientOptions options = new() { Timeout = Until.Limit };
        FrontTransport transport = new(cluster.Client, options.BundlesInFlightMax, ThreadPoolWorkQueue.Instance, TimeProvider.System);
        return new GridClient(new OperationDispatcher(options, transport.Router, transport, TimeProvider.System, ThreadPoolWorkQueue.Instance, new Random()), new NoSerializer(), transport);
    }

    /// <summary>A watcher that checks all changes against the acknowledged writes.</summary>
    private sealed class Reader
    {
        private readonly ConcurrentDictionary<(int Key, ulong Version), bool> _reported = new();
        private readonly ConcurrentQueue<(int Key, ulong Version)> _expected = new();
        private Task? _loop;

        public static async Task<Reader> StartAsync(IGrid grid, CancellationToken stop)
        {
            IKeyspace<int, int> keyspace = grid.GetKeyspace<int, int>(Name);
            ChangePosition position = await keyspace.GetPositionAsync(cancellationToken: Token);
            Reader reader = new();
            reader._loop = reader.RunAsync(keyspace, position, stop);
            return reader;
        }

        public void Expect(int key, ulong version) => _expected.Enqueue((key, version));

        public Task UntilAllAsync() => Until.TrueAsync(
            () => _loop!.IsCompleted || _expected.All(_reported.ContainsKey),
            () => $"{_expected.Count(change => !_reported.ContainsKey(change))} of {_expected.Count} changes were not reported, the first is: {_expected.First(change => !_reported.ContainsKey(change))}");

        public async Task EndAsync()
        {
            await Assert.ThrowsAnyAsync<OperationCanceledException>(() => _loop!);
            Assert.All(_expected, change => Assert.True(_reported.ContainsKey(change)));
        }

        private async Task RunAsync(IKeyspace<int, int> keyspace, ChangePosition position, CancellationToken stop)
        {
            Dictionary<int, (ulong Version, int Number)> newest = [];
            await foreach (GridChange<int, int> change in keyspace.WatchAsync(new WatchOptions { Position = position, WithValues = true }, stop))
            {
                Assert.Equal(GridChangeKind.Set, change.Kind);
                (ulong version, int number) = newest.GetValueOrDefault(change.Key);
                Assert.True(change.Version > version && change.Value >= number, $"key {change.Key}: {change.Value} ({change.Version}) was reported after {number} ({version})");
                newest[change.Key] = (change.Version, change.Value);
                Assert.True(_reported.TryAdd((change.Key, change.Version), true));
            }
        }
    }
}

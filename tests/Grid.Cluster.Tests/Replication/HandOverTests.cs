using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;
using Grid.Client;
using Grid.Node.Copies;
using Grid.Replication.Primary;
using Grid.Silo.Contracts;
using Microsoft.Extensions.DependencyInjection;
using Orleans.TestingHost;
using Xunit;

namespace Grid.Cluster.Tests.Replication;

/// <summary>Checks that handing a primary over under writes causes no errors and loses no data.</summary>
[Collection(SharedSilos.Name)]
public sealed class HandOverTests(StableSilos live, ITestOutputHelper output)
{
    private const int Shards = StableSilos.Shards;
    private const int Writers = 32;
    private const int Moves = 20;

    [Fact]
    public async Task A_receiver_that_does_not_answer_is_found_out_before_the_shard_stops_serving()
    {
        GridCluster cluster = await live.HealthyAsync();
        InProcessSiloHandle primary = cluster.PrimaryOf(0);
        InProcessSiloHandle receiver = Assert.Single(cluster.ReplicasOf(0));
        IShardReplicationGrain shard = cluster.ServicesOf(primary).GetRequiredService<IGrainFactory>().GetGrain<IShardReplicationGrain>(0);
        ShardPrimary before = cluster.ServicesOf(primary).GetRequiredService<CopyHost>().Find(0)!.Primary!;
        using ManualResetEventSlim held = new();
        using ManualResetEventSlim enough = new();
        Task holding = Task.Factory.StartNew(
            () => cluster.ServicesOf(receiver).GetRequiredService<CopyHost>().Find(0)!.Use(_ =>
            {
                held.Set();
                return enough.Wait(Until.Limit);
            }),
            TestContext.Current.CancellationToken,
            TaskCreationOptions.LongRunning,
            TaskScheduler.Default);
        held.Wait(TestContext.Current.CancellationToken);
        string? problem = await shard.HandOverAsync(receiver.SiloAddress.ToParsableString());
        enough.Set();
        await holding;
        Assert.Contains("did not respond", problem);
        Assert.False(before.IsSealed || before.IsDown);
        Assert.Equal(primary, cluster.PrimaryOf(0));
    }

    [Fact]
    public async Task Clients_write_and_read_on_without_an_error_while_primaries_move_to_and_fro()
    {
        GridCluster cluster = await live.HealthyAsync();
        IGrid grid = cluster.ServicesOf(cluster.Silos[0]).GetRequiredService<IGrid>();
        IKeyspace<string, string> keyspace = grid.GetKeyspace<string, string>("numbers");
        using CancellationTokenSource stop = new();
        ConcurrentBag<string> wrong = [];
        long[] written = new long[Writers];
        CallOptions longTimeout = new() { Timeout = Until.Limit };
        long slowestMs = 0;
        int slow = 0;
        Task[] writers = [.. Enumerable.Range(0, Writers).Select(async writer =>
        {
            using PeriodicTimer pace = new(TimeSpan.FromMilliseconds(10));
            for (long number = 1; !stop.IsCancellationRequested; number++)
            {
                long start = Stopwatch.GetTimestamp();
                try
                {
                    await keyspace.SetAsync($"key-{writer}", number.ToString(CultureInfo.InvariantCulture), options: longTimeout);
                    Volatile.Write(ref written[writer], number);
                    var found = await keyspace.GetAsync($"key-{writer}", longTimeout);
                    if (found.Value != number.ToString(CultureInfo.InvariantCulture))
                        wrong.Add($"key-{writer}: {number} was written, {found.Value} was read");
                }
                catch (GridException failure)
                {
                    wrong.Add(failure.Message);
                }

                long took = (long)Stopwatch.GetElapsedTime(start).TotalMilliseconds;
                InterlockedMax(ref slowestMs, took);
                if (took >= 40)
                    Interlocked.Increment(ref slow);
                await pace.WaitForNextTickAsync(CancellationToken.None);
            }
        })];

        int moved = 0;
        for (int move = 0; move < Moves; move++)
        {
            int shard = move % Shards;
            InProcessSiloHandle receiver = Assert.Single(cluster.ReplicasOf(shard));
            long start = Stopwatch.GetTimestamp();
            await cluster.HandOverAsync(shard, receiver, asks: cluster.Silos[move % 3]);
            TimeSpan surrendered = Stopwatch.GetElapsedTime(start);
            await Until.TrueAsync(() => cluster.IsWhole(2, out _), () => $"shard {shard} is not whole after its hand-over");
            Assert.Equal(receiver.SiloAddress, cluster.PrimaryOf(shard).SiloAddress);
            moved++;
            output.WriteLine($"{surrendered.TotalMilliseconds:F1} ms to surrender, {Stopwatch.GetElapsedTime(start).TotalMilliseconds:F1} ms to whole");
        }

        await stop.CancelAsync();
        await Task.WhenAll(writers);
        output.WriteLine($"slowest write and read: {slowestMs} ms, {slow} over 40 ms, {written.Sum()} writes");
        Assert.Equal(Moves, moved);
        foreach (string line in wrong.Take(20))
            output.WriteLine(line);
        Assert.Empty(wrong);
        await cluster.UntilDigestsAreEqualAsync(copies: 2);
    }

    /// <summary>
    /// An activation waits for its calls before it ends, so a handover that waits for a replica must not block the silo's shutdown.
    /// </summary>
    [Fact]
    public async Task A_silo_stops_at_once_while_hand_overs_and_writes_wait_for_a_replica()
    {
        StreamWire wire = new();
        await using GridCluster cluster = await GridCluster.StartAsync(
            2,
            options =>
            {
                GridCluster.Small(Shards)(options);
                options.ReplicaTimeoutMs = 20_000;
            },
            wire);
        await cluster.UntilHealthyAsync(copies: 2);
        InProcessSiloHandle stopping = cluster.PrimaryOf(shard: 0);
        string receiver = cluster.ReplicasOf(0).Single().SiloAddress.ToParsableString();
        IKeyspace<string, string> keyspace = cluster.ServicesOf(stopping).GetRequiredService<IGrid>().GetKeyspace<string, string>("unheard");
        IShardReplicationGrain shard = cluster.ServicesOf(stopping).GetRequiredService<IGrainFactory>().GetGrain<IShardReplicationGrain>(0);
        long applied = cluster.CopyOn(0, stopping).Applied;
        wire.IsCut = true;

        // These calls get no reply after the silo stops, so give them a short deadline.
        CallOptions limited = new() { Timeout = TimeSpan.FromSeconds(10) };
        Task[] unheard = [.. Enumerable.Range(0, 100).Select(number => keyspace.SetAsync($"key-{number}", "value", options: limited).AsTask())];
        await Until.TrueAsync("the primary has the writes", () => cluster.CopyOn(0, stopping).Applied > applied);
        string? problem = null;
        await Until.AnswersAsync(
            "the hand-over waits for the last mutations",
            async () =>
            {
                problem = await shard.HandOverAsync(receiver);
                Assert.NotNull(problem);
                return problem.Contains("did not receive the last mutations", StringComparison.Ordinal);
            },
            () => problem ?? "");

        using CancellationTokenSource stopped = new();
        Task asking = Task.Run(
            async () =>
            {
                while (!stopped.IsCancellationRequested)
                    await shard.HandOverAsync(receiver);
            },
            TestContext.Current.CancellationToken);

        // Stay below the 30 s after which unanswered calls time out.
        await Until.OverAsync("the silo stops", cluster.StopAsync(stopping), TimeSpan.FromSeconds(25));
        await stopped.CancelAsync();
        await Until.HasOutcomeAsync("the hand-overs", asking);
        await Until.HasOutcomeAsync("the writes", Task.WhenAll(unheard));
    }

    private static void InterlockedMax(ref long most, long value)
    {
        long seen = Volatile.Read(ref most);
        while (value > seen && Interlocked.CompareExchange(ref most, value, seen) is var before && before != seen)
            seen = before;
    }
}

using System.Globalization;
using System.Text;
using Grid.Client;
using Grid.Client.Routing;
using Grid.Formats.Operations;
using Xunit;

namespace Grid.Tests.Client;

/// <summary>Checks that calls on several shards keep their order with the client's other calls, and wait for no others.</summary>
public sealed class CrossShardOrderTests
{
    private const int Shards = 3;

    private static readonly string A = KeyOn(0), B = KeyOn(1), C = KeyOn(2);

    private SimulatedCluster _cluster = null!;

    public CrossShardOrderTests() => Start(seed: 1);

    private IKeyspace<string, string> Keyspace => _cluster.Grid.GetKeyspace<string, string>("k");

    [Fact]
    public void Calls_that_are_not_awaited_take_effect_in_order_through_faults()
    {
        string[] keys = [A, B, C, KeyOn(0, 1), KeyOn(1, 1)];
        for (int seed = 0; seed < 40; seed++)
        {
            Start(seed, seed % 4 == 0 ? static options => options.OperationsOutstandingMax = 5 : null);
            Random random = _cluster.Random;
            _cluster.FaultRates = seed % 2 == 0 ? FaultRates.None : new(0.02, 0.05, 0.05, 0.01, 0.05);
            List<(int Step, string[] Keys, Task Call)> writes = [];
            List<(int Step, string Key, Task<string?> Call)> reads = [];
            for (int step = 1; step <= 120; step++)
            {
                random.Shuffle(keys);
                (string one, string other, string value) = (keys[0], keys[1], $"{step}");
                switch (random.Next(6))
                {
                    case 0:
                        writes.Add((step, [one], Keyspace.SetAsync(one, value).AsTask()));
                        break;
                    case 1:
                        reads.Add((step, one, ValueAsync(Keyspace.GetAsync(one))));
                        break;
                    case 2:
                        reads.Add((step, other, ReadLastAsync(one, other)));
                        break;
                    default:
                        writes.Add((step, [one, other], Write(value, one, other)));
                        break;
                }

                Disturb(seed % 2 == 1);
            }

            Array.ForEach(_cluster.Shards, static shard => shard.LacksReplicas = false);
            _cluster.Run(20_000);
            Assert.All(keys, key => Assert.Equal(AppliedTo(key).Order().Distinct(), AppliedTo(key)));
            Assert.All(writes, write => Assert.True(write.Call.IsCompletedSuccessfully || (seed % 2 == 1 && write.Call.IsFaulted), $"seed {seed}"));
            foreach ((int step, string key, Task<string?> call) in reads.Where(static read => read.Call.IsCompletedSuccessfully))
                Assert.True(AppliedTo(key).LastOrDefault(applied => applied < step) == Parse(call.Result ?? "0"), $"seed {seed}, step {step}");
            Assert.True(_cluster.Dispatcher.Capacity.IsUnused);
        }
    }

    [Fact]
    public void Calls_on_unrelated_keys_share_one_request()
    {
        int calls = _cluster.Calls;
        Succeed([.. Enumerable.Range(0, 20).Select(i => Write("1", KeyOn(0, i), KeyOn(1, i)))]);
        Assert.Equal(1, _cluster.Calls - calls);
    }

    [Fact]
    public void A_stalled_call_delays_only_the_calls_that_conflict_with_it()
    {
        _cluster.Shards[0].Refusing = Refusing.Unavailable;
        Task stalled = Write("1", A, B);
        Task[] later = [Keyspace.SetManyAsync([new(B, "2"), new(C, "2")]).AsTask(), Keyspace.GetAsync(B).AsTask(), Write("3", B, C)];
        Succeed(Keyspace.SetAsync(KeyOn(1, 1), "4").AsTask(), Write("5", KeyOn(1, 2), KeyOn(2, 2)));
        Assert.DoesNotContain(later, static call => call.IsCompleted);

        _cluster.Shards[0].Refusing = Refusing.Nothing;
        Succeed([stalled, .. later]);
        Assert.Equal([1, 2, 3], AppliedTo(B));
    }

    /// <summary>A batch within one shard has the scope of its keyspace, although it shares no key with the earlier call.</summary>
    [Fact]
    public void A_call_is_retried_after_a_failover_although_a_later_batch_on_its_home_was_answered()
    {
        FakeShard home = _cluster.Shards[0];

        // Like a transaction that is still running, the call has had no effect and gets no reply.
        home.LacksReplicas = true;
        home.DropsReplies = true;
        Task running = Write("1", A, B);
        _cluster.Run(20);

        home.LacksReplicas = false;
        home.DropsReplies = false;
        Task later = Write("2", KeyOn(0, 1), KeyOn(0, 2));
        _cluster.Run(20);
        Assert.True(later.IsCompletedSuccessfully);
        Assert.False(running.IsCompleted);

        home.ChangeEpoch(1);
        Succeed(running);
        Assert.Equal([1], AppliedTo(B));
    }

    [Fact]
    public void A_read_on_several_shards_is_retried_although_later_calls_on_its_home_were_answered()
    {
        FakeShard home = _cluster.Shards[0];
        home.DropsReplies = true;
        Task read = ReadLastAsync(A, B);
        _cluster.Run(20);

        home.DropsReplies = false;
        Task[] later = [Keyspace.GetAsync(A).AsTask(), Write("2", KeyOn(0, 1), KeyOn(0, 2))];
        _cluster.Run(20);
        home.ChangeEpoch(1);
        Succeed([read, .. later]);
    }

    [Fact]
    public void Clears_and_procedures_keep_their_order_with_calls_on_several_shards()
    {
        GridProcedureReference<string, string> procedure = new("p", static _ => [A, B]);
        Succeed(
            Write("1", A, B),
            Keyspace.Bytes.CallAsync<string, string>("p", KeyOn(1, 1), $"k {B} 2").AsTask(),
            Keyspace.Bytes.CallAsync(procedure, $"k {B} 3").AsTask(),
            Keyspace.ClearAsync().AsTask(),
            Write("4", A, B));
        Assert.Equal([1, 2, 3, 4], AppliedTo(B));
        Assert.Equal(("k", 3), Assert.Single(_cluster.Shards[1].Clears));
    }

    [Fact]
    public void The_home_is_the_shard_of_a_written_key()
    {
        GridBatch batch = new();
        batch.Get(Keyspace, A);
        batch.Set(Keyspace, B, "1");
        Succeed(batch.ExecuteAsync().AsTask());
        Assert.Equal(1, RequestHeader.Read(_cluster.Arrived[^1], out _).Shard);
    }

    [Fact]
    public void A_call_that_waits_too_long_fails_and_never_runs()
    {
        _cluster.Shards[0].Refusing = Refusing.Unavailable;
        Task stalled = Write("1", A, B);
        Task impatient = Keyspace.SetAsync(B, "2", options: new() { Timeout = TimeSpan.FromMilliseconds(100) }).AsTask();
        Task patient = Keyspace.SetAsync(B, "3").AsTask();
        _cluster.Run(500);
        Assert.IsType<GridTimeoutException>(impatient.Exception?.InnerException);

        _cluster.Shards[0].Refusing = Refusing.Nothing;
        Succeed(stalled, patient);
        Assert.Equal([1, 3], AppliedTo(B));
    }

    [Theory]
    [InlineData(true, true)]
    [InlineData(true, false)]
    [InlineData(false, true)]
    [InlineData(false, false)]
    public void An_abandoned_write_never_takes_effect_after_a_later_one(bool isFirstCrossShard, bool isCanceled)
    {
        for (int seed = 0; seed < 10; seed++)
        {
            Start(seed);
            using CancellationTokenSource cancellation = new();
            CallOptions options = new() { Timeout = TimeSpan.FromMilliseconds(isCanceled ? 5000 : 1) };
            GridBatch batch = new();
            batch.Set(Keyspace, isFirstCrossShard ? A : B, "1");
            batch.Set(Keyspace, B, "1");
            _cluster.DelayMaxMs = 800;
            Task first = batch.ExecuteAsync(options, cancellation.Token).AsTask();
            _cluster.Run(0);
            _cluster.DelayMaxMs = 0;
            if (isCanceled)
                cancellation.Cancel();
            _cluster.Run(100);

            Assert.True(first.IsCompleted);
            Succeed(isFirstCrossShard ? Keyspace.SetAsync(B, "2").AsTask() : Write("2", A, B));
            Assert.Equal(2, AppliedTo(B).Last());
        }
    }

    [Fact]
    public void Calls_keep_their_order_when_the_routing_changes()
    {
        IKeyspace<string, string> other = _cluster.Grid.GetKeyspace<string, string>("other");
        _cluster.SingleShardKeyspace = "k";
        Array.ForEach(_cluster.Shards, static shard => shard.ChangedKeyspace = "k");
        string elsewhere = KeyOn((RoutingExtensions.HomeShard("k", Shards) + 1) % Shards);
        string moving = elsewhere == A ? B : A;
        GridBatch batch = new();
        batch.Set(Keyspace, moving, "2");
        batch.Set(other, elsewhere, "2");

        Succeed(
            Keyspace.SetAsync(moving, "1").AsTask(),
            batch.ExecuteAsync().AsTask(),
            other.SetAsync(elsewhere, "3").AsTask(),
            Keyspace.SetAsync(moving, "4").AsTask());
        Assert.Equal([1, 2, 4], AppliedTo(moving));
        Assert.Equal([2, 3], AppliedTo(elsewhere, "other"));
        Assert.True(_cluster.Dispatcher.Capacity.IsUnused && _cluster.Dispatcher.Admission.IsEmpty);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Waiting_calls_fail_when_the_client_closes_or_the_cluster_is_recreated(bool isClosed)
    {
        _cluster.Shards[0].Refusing = Refusing.Unavailable;
        Task[] calls = [Write("1", A, B), Write("2", B, C), Keyspace.GetAsync(C).AsTask()];
        _cluster.Run(100);
        if (isClosed)
            _ = _cluster.Dispatcher.DisposeAsync().AsTask();
        else
            _cluster.Recreate(Shards + 1);
        _cluster.Run(3000);
        Assert.All(calls, static call => Assert.IsAssignableFrom<GridException>(call.Exception?.InnerException));
        Assert.True(_cluster.Dispatcher.Capacity.IsUnused);
    }

    private static string KeyOn(int shard, int index = 0) =>
        Enumerable.Range(0, 1000).Select(static i => $"key{i}").Where(key => ShardOf(key) == shard).ElementAt(index);

    private static int ShardOf(string key) => ShardHash.Shard(Encoding.UTF8.GetBytes(key), Shards);

    private static int Parse(string text) => int.Parse(text, CultureInfo.InvariantCulture);

    private static async Task<string?> ValueAsync(ValueTask<GridValue<string>> get) => (await get.ConfigureAwait(false)).Value;

    private void Start(int seed, Action<GridClientOptions>? configure = null)
    {
        SimulatedCluster cluster = _cluster = new(seed, Shards, configure);
        foreach (FakeShard shard in cluster.Shards)
        {
            shard.OwnerOf = step =>
                cluster.Shards[step.Keyspace == cluster.SingleShardKeyspace ? RoutingExtensions.HomeShard(step.Keyspace, Shards) : ShardOf(step.Key!)];
        }

        // The client learns the epochs.
        Array.ForEach([A, B, C], key => cluster.Get(new ValueTask<string?>(ReadLastAsync(key))));
    }

    private void Disturb(bool hasFaults)
    {
        Random random = _cluster.Random;
        FakeShard shard = _cluster.Shards[random.Next(Shards)];
        if (hasFaults && random.Next(30) == 0)
            shard.ChangeEpoch(1);
        if (hasFaults && random.Next(10) == 0)
            shard.LacksReplicas = random.Next(3) == 0;
        if (random.Next(3) == 0)
            _cluster.Run(random.Next(hasFaults ? 60 : 5));
    }

    private Task<GridBatchResult> Write(string value, params string[] keys)
    {
        GridBatch batch = new();
        Array.ForEach(keys, key => batch.Set(Keyspace, key, value));
        return batch.ExecuteAsync().AsTask();
    }

    private async Task<string?> ReadLastAsync(params string[] keys)
    {
        GridBatch batch = new();
        GridBatchValue<GridValue<string>>[] values = [.. keys.Select(key => batch.Get(Keyspace, key))];
        await batch.ExecuteAsync().ConfigureAwait(false);
        return values[^1].Value.Value;
    }

    private int[] AppliedTo(string key, string keyspace = "k") =>
        [.. _cluster.Shards.SelectMany(static shard => shard.Applied).Where(one => one.Key == $"{keyspace}/{key}").Select(static one => Parse(one.Token))];

    private void Succeed(params Task[] calls)
    {
        _cluster.Run(2000);
        Assert.All(calls, static call => Assert.True(call.IsCompletedSuccessfully, call.Exception?.ToString() ?? "not completed"));
    }
}

using System.Text;
using Grid.Client;
using Grid.Client.Routing;
using Grid.Formats.Operations;
using Xunit;

namespace Grid.Tests.Client;

/// <summary>Tests batching, deadlines, cancellation and limits individually.</summary>
public sealed class PipelineTests
{
    private static readonly CallOptions Within100Ms = new() { Timeout = TimeSpan.FromMilliseconds(100) };

    [Fact]
    public void Operations_started_during_a_batch_share_the_next_batch()
    {
        SimulatedCluster cluster = new(1, shards: 1);
        IKeyspace keyspace = cluster.Grid.GetKeyspace("k");
        cluster.Get(keyspace.SetAsync("a"u8, "1"u8));
        int before = cluster.Calls;
        Task[] gets = [.. Enumerable.Range(0, 500).Select(_ => keyspace.GetAsync("a"u8).AsTask())];
        cluster.Run(100);
        Assert.All(gets, static get => Assert.True(get.IsCompletedSuccessfully));
        Assert.InRange(cluster.Calls - before, 1, 2);
    }

    [Fact]
    public void Queued_operations_start_once_even_if_responses_are_immediate()
    {
        SimulatedCluster cluster = new(1, shards: 2, static options => options.OperationsOutstandingMax = 1) { IsDirect = true };
        IKeyspace keyspace = cluster.Grid.GetKeyspace("k");
        Task<long>[] counts = [.. Enumerable.Range(0, 100).Select(i => keyspace.IncrementAsync(i % 2 == 0 ? "a"u8 : "b"u8).AsTask())];
        cluster.Run(5_000);
        Assert.Equal(Enumerable.Range(0, 100).Select(static i => (i / 2) + 1L), counts.Select(static count => count.Result));
    }

    [Fact]
    public void The_first_batch_learns_the_epoch_and_numbers_begin_at_1_in_it()
    {
        SimulatedCluster cluster = new(1, shards: 1);
        cluster.Get(cluster.Grid.GetKeyspace("k").SetAsync("a"u8, "1"u8));
        RequestHeader[] heads = [.. cluster.Arrived.Select(static blob => RequestHeader.Read(blob, out _))];
        Assert.Equal([(0L, 1L), (3L, 1L)], heads.Select(static h => (h.Epoch, h.Number)));
    }

    [Fact]
    public void Different_promises_do_not_share_a_batch_and_keep_their_order()
    {
        SimulatedCluster cluster = new(1, shards: 1);
        IKeyspace keyspace = cluster.Grid.GetKeyspace("k");
        Task[] calls =
        [
            keyspace.SetAsync("a"u8, "1"u8).AsTask(),
            keyspace.SetAsync("a"u8, "2"u8, default, new CallOptions { Durability = Durability.Primary }).AsTask(),
            keyspace.SetAsync("a"u8, "3"u8).AsTask(),
            keyspace.GetAsync("a"u8, new CallOptions { ReadMode = ReadMode.Primary }).AsTask(),
        ];
        cluster.Run(200);
        Assert.All(calls, static call => Assert.True(call.IsCompletedSuccessfully));
        Assert.Equal(["1", "2", "3"], cluster.Shards[0].Applied.Select(static a => a.Token));
        Assert.Equal("3"u8, ((Task<byte[]?>)calls[3]).Result!);
        Assert.Equal(
            [(WriteDurability.Replicated, false), (WriteDurability.Primary, false), (WriteDurability.Replicated, false), (WriteDurability.Replicated, true)],
            cluster.Arrived.Select(static blob => RequestHeader.Read(blob, out _)).Where(static h => h.Epoch != 0).Select(static h => (h.Durability, h.Committed)));
    }

    [Fact]
    public void A_large_value_goes_alone()
    {
        SimulatedCluster cluster = new(1, shards: 1);
        IKeyspace keyspace = cluster.Grid.GetKeyspace("k");
        Task[] calls =
        [
            keyspace.SetAsync("a"u8, "1"u8).AsTask(),
            keyspace.SetAsync("a"u8, new byte[3_000_000]).AsTask(),
            keyspace.SetAsync("a"u8, "3"u8).AsTask(),
        ];
        cluster.Run(200);
        Assert.All(calls, static call => Assert.True(call.IsCompletedSuccessfully));
        Assert.Equal([1, 3_000_000, 1], cluster.Shards[0].Applied.Select(static a => a.Token.Length));
        Assert.Equal(3, cluster.Shards[0].Executed.Batches);
    }

    [Theory]
    [InlineData((int)Refusing.NotPrimary, typeof(GridUnavailableException))]
    [InlineData((int)Refusing.Unavailable, typeof(GridUnavailableException))]
    [InlineData((int)Refusing.Overloaded, typeof(GridOverloadedException))]
    public void A_shard_that_rejects_until_the_deadline_fails_the_call_with_its_reason(int refusing, Type error)
    {
        SimulatedCluster cluster = new(1, shards: 1);
        cluster.Shards[0].Refusing = (Refusing)refusing;
        Exception? thrown = Record.Exception(() => cluster.Get(cluster.Grid.GetKeyspace("k").SetAsync("a"u8, "1"u8, default, Within100Ms), 200));
        Assert.IsType(error, thrown);
        Assert.Contains("'k'", thrown.Message, StringComparison.Ordinal);
        Assert.Contains("shard 0", thrown.Message, StringComparison.Ordinal);
        cluster.Shards[0].Refusing = Refusing.Nothing;
        cluster.Run(5000);
        Assert.Empty(cluster.Shards[0].Applied);
    }

    [Fact]
    public void A_silent_shard_leaves_a_write_indeterminate_and_a_read_timed_out()
    {
        SimulatedCluster cluster = new(1, shards: 1);
        IKeyspace keyspace = cluster.Grid.GetKeyspace("k");
        cluster.Get(keyspace.SetAsync("a"u8, "1"u8));
        cluster.FaultRates = new FaultRates(0, 0, 0, Silent: 1, 0);
        Task write = keyspace.SetAsync("a"u8, "2"u8, default, Within100Ms).AsTask();
        Task read = keyspace.GetAsync("a"u8, Within100Ms).AsTask();
        cluster.Run(130);
        Assert.IsType<GridIndeterminateException>(write.Exception!.InnerException);
        Assert.IsType<GridTimeoutException>(read.Exception!.InnerException);
    }

    /// <summary>
    /// The shard has no primary at first, then one that goes silent. Replies from before the write say nothing about its outcome.
    /// </summary>
    [Fact]
    public void The_reported_outcome_is_consistent()
    {
        SimulatedCluster cluster = new(1, shards: 1) { DelayMaxMs = 30 };
        IKeyspace keyspace = cluster.Grid.GetKeyspace("k");
        cluster.Shards[0].Refusing = Refusing.Unavailable;
        Task write = keyspace.SetAsync("a"u8, "1"u8, default, new CallOptions { Timeout = TimeSpan.FromMilliseconds(500) }).AsTask();
        Task read = keyspace.GetAsync("a"u8, new CallOptions { Timeout = TimeSpan.FromMilliseconds(500) }).AsTask();
        cluster.Run(100);
        cluster.Shards[0].Refusing = Refusing.Nothing;
        for (int before = cluster.Arrived.Count; cluster.Arrived.Count == before;)
            cluster.Run(1);
        cluster.FaultRates = new FaultRates(0, 0, 0, Silent: 1, 0);
        cluster.Run(500);
        string reported = Assert.IsType<GridIndeterminateException>(write.Exception!.InnerException).Message;
        Assert.Contains("may have taken effect", reported, StringComparison.Ordinal);
        Assert.DoesNotContain("refusing", reported, StringComparison.Ordinal);
        Assert.DoesNotContain("changed", Assert.IsType<GridTimeoutException>(read.Exception!.InnerException).Message, StringComparison.Ordinal);
    }

    /// <summary>
    /// Rejected calls are resent after the oldest call, which gets no reply. They stop waiting for it when its caller does.
    /// </summary>
    [Fact]
    public void An_abandoned_call_does_not_block_later_ones()
    {
        SimulatedCluster cluster = new(1, shards: 1);
        IKeyspace keyspace = cluster.Grid.GetKeyspace("k");
        cluster.Get(keyspace.SetAsync("a"u8, "1"u8));
        cluster.FaultRates = new FaultRates(0, 0, 0, Silent: 1, 0);
        Task hasty = keyspace.GetAsync("a"u8, new CallOptions { Timeout = TimeSpan.FromMilliseconds(300) }).AsTask();
        cluster.Run(10);
        cluster.FaultRates = FaultRates.None;
        cluster.Shards[0].Refusing = Refusing.NotPrimary;
        int before = cluster.Calls;
        Task longTimeout = keyspace.SetAsync("a"u8, "2"u8).AsTask();
        cluster.Run(200);
        Assert.Equal((1, false, false), (cluster.Calls - before, hasty.IsCompleted, longTimeout.IsCompleted));
        cluster.Shards[0].Refusing = Refusing.Nothing;
        cluster.Run(300);
        Assert.True(hasty.IsFaulted);
        Assert.True(longTimeout.IsCompletedSuccessfully);
    }

    /// <summary>A client that does not know the epoch yet has nothing to renumber, and simply retries.</summary>
    [Fact]
    public void A_term_that_ends_at_the_first_contact_costs_a_pause()
    {
        SimulatedCluster cluster = new(1, shards: 1);
        cluster.Shards[0].Refusing = Refusing.Indeterminate;
        Task write = cluster.Grid.GetKeyspace("k").SetAsync("a"u8, "1"u8).AsTask();
        cluster.Run(50);
        Assert.NotEmpty(cluster.Arrived);
        Assert.False(write.IsCompleted);
        cluster.Shards[0].Refusing = Refusing.Nothing;
        cluster.Run(500);
        Assert.True(write.IsCompletedSuccessfully);
        Assert.Equal(["1"], cluster.Shards[0].Applied.Select(static a => a.Token));
    }

    [Fact]
    public void An_unreachable_cluster_is_reported_and_awaited()
    {
        SimulatedCluster cluster = new(1) { IsReachable = false };
        IKeyspace keyspace = cluster.Grid.GetKeyspace("k");
        GridUnavailableException error = Assert.Throws<GridUnavailableException>(() => cluster.Get(keyspace.GetAsync("a"u8, Within100Ms), 500));
        Assert.IsType<TimeoutException>(error.InnerException);
        Task<SetResult> set = keyspace.SetAsync("a"u8, "1"u8).AsTask();
        cluster.Run(1000);
        Assert.False(set.IsCompleted);
        cluster.IsReachable = true;
        cluster.Run(1000);
        Assert.True(set.Result.Applied);
    }

    [Fact]
    public void A_cancelled_operation_that_was_not_sent_never_takes_effect()
    {
        SimulatedCluster cluster = new(1, shards: 1);
        cluster.Shards[0].Refusing = Refusing.NotPrimary;
        IKeyspace keyspace = cluster.Grid.GetKeyspace("k");
        using CancellationTokenSource cancel = new();
        Task first = keyspace.SetAsync("a"u8, "1"u8).AsTask();
        Task second = keyspace.SetAsync("a"u8, "2"u8, default, default, cancel.Token).AsTask();
        Task third = keyspace.SetManyAsync([new(new byte[] { 97 }, new byte[] { 51 })], null, default, cancel.Token).AsTask();
        cluster.Run(50);
        cancel.Cancel();
        cluster.Run(0);
        Assert.True(second.IsCanceled && third.IsCanceled && !first.IsCompleted);
        cluster.Shards[0].Refusing = Refusing.Nothing;
        cluster.Run(2000);
        Assert.True(first.IsCompletedSuccessfully);
        Assert.Equal(["1"], cluster.Shards[0].Applied.Select(static a => a.Token));
        Assert.True(keyspace.GetAsync("a"u8, default, cancel.Token).IsCanceled);
    }

    [Fact]
    public void Operations_over_the_limit_wait_in_order_and_then_time_out()
    {
        SimulatedCluster cluster = new(1, shards: 1, static options => (options.OperationsOutstandingMax, options.OperationsWaitingMax) = (2, 3));
        IKeyspace keyspace = cluster.Grid.GetKeyspace("k");
        cluster.Get(keyspace.SetAsync("a"u8, "0"u8));
        cluster.Shards[0].Refusing = Refusing.NotPrimary;
        Task<SetResult>[] sets = [.. Enumerable.Range(1, 6).Select(i => keyspace.SetAsync("a"u8, [(byte)('0' + i)], default, i == 5 ? Within100Ms : default).AsTask())];
        cluster.Run(10);
        Assert.IsType<GridOverloadedException>(sets[5].Exception!.InnerException);
        cluster.Run(150);
        Assert.IsType<GridTimeoutException>(sets[4].Exception!.InnerException);
        cluster.Shards[0].Refusing = Refusing.Nothing;
        cluster.Run(1000);
        Assert.All(sets[..4], static set => Assert.True(set.IsCompletedSuccessfully));
        Assert.Equal(["0", "1", "2", "3", "4"], cluster.Shards[0].Applied.Select(static a => a.Token));
    }

    /// <summary>A clear must also remove the writes that the same caller started earlier.</summary>
    [Fact]
    public void A_clear_does_not_overtake_sets_that_wait_in_line()
    {
        SimulatedCluster cluster = new(1, shards: 2, static options => options.OperationsOutstandingMax = 1);
        IKeyspace<int, int> keyspace = cluster.Grid.GetKeyspace<int, int>("k");
        cluster.Get(keyspace.SetAsync(0, 0));
        Task<SetResult>[] before = [.. Enumerable.Range(1, 20).Select(i => keyspace.SetAsync(i, i).AsTask())];
        Task<long> clear = keyspace.ClearAsync().AsTask();
        Task<SetResult> behind = keyspace.SetAsync(21, 21).AsTask();
        Assert.Equal(21, cluster.Get(new ValueTask<long>(clear)));
        Assert.All([.. before, behind], set => Assert.True(cluster.Get(new ValueTask<SetResult>(set)).Applied));
        Assert.Equal(1, cluster.Get(keyspace.GetStatisticsAsync()).Entries);
    }

    [Fact]
    public void A_call_larger_than_the_limit_is_sent_when_nothing_else_is_in_flight()
    {
        SimulatedCluster cluster = new(1, shards: 3, static options => options.OperationsOutstandingMax = 10);
        IKeyspace<int, int> keyspace = cluster.Grid.GetKeyspace<int, int>("k");
        ulong[] versions = cluster.Get(keyspace.SetManyAsync([.. Enumerable.Range(0, 1000).Select(static i => KeyValuePair.Create(i, i))]));
        Assert.Equal(1000, versions.Count(static v => v != 0));
    }

    [Theory]
    [InlineData(7, 0, 8)]
    [InlineData(7, 128, 1)]
    [InlineData(8, 128, 2)]
    public void A_busy_client_overlaps_a_small_batch_only_if_it_has_part_of_a_large_call(int keys, int outstanding, int inFlight)
    {
        SimulatedCluster cluster = new(1, shards: 2);
        IKeyspace<string, string> keyspace = cluster.Grid.GetKeyspace<string, string>("k");
        ILookup<int, string> keysOf = Enumerable.Range(0, 100).Select(static i => $"{i}").ToLookup(static key => ShardHash.Shard(Encoding.UTF8.GetBytes(key), 2));
        KeyValuePair<string, string>[] entries = [.. keysOf[0].Take(keys / 2).Concat(keysOf[1].Take(keys - (keys / 2))).Select(static key => KeyValuePair.Create(key, "v"))];
        cluster.Get(keyspace.SetManyAsync(entries));

        // No batch gets a response, and each call has only three or four keys for a shard.
        cluster.Dispatcher.Capacity.Add(outstanding, bytes: 0);
        cluster.FaultRates = FaultRates.None with { Silent = 1 };
        int before = cluster.Calls;
        for (int call = 0; call < inFlight + 1; call++)
        {
            _ = keyspace.SetManyAsync(entries).AsTask();
            cluster.Run(0);
        }

        Assert.Equal(2 * inFlight, cluster.Calls - before);
    }

    /// <summary>The client groups a call's writes by the low bits of their shards, a few hundred at a time.</summary>
    [Theory]
    [InlineData(1)]
    [InlineData(7)]
    [InlineData(200)]
    public void The_writes_of_a_many_call_to_one_key_keep_their_order_and_their_results(int shards)
    {
        SimulatedCluster cluster = new(1, shards);
        IKeyspace<string, string> keyspace = cluster.Grid.GetKeyspace<string, string>("k");
        cluster.Get(keyspace.SetAsync("first", ""));
        KeyValuePair<string, string>[] entries = [.. Enumerable.Range(0, 1000).Select(static i => KeyValuePair.Create($"key{i % 90}", $"{i}"))];
        ulong[] versions = cluster.Get(keyspace.SetManyAsync(entries));
        ILookup<string, string> applied = cluster.Shards.SelectMany(static shard => shard.Applied).ToLookup(static a => a.Key, static a => a.Token);
        foreach (IGrouping<string, string> sent in entries.GroupBy(static entry => entry.Key, static entry => entry.Value))
            Assert.Equal<string>(sent, applied.Single(ofKey => ofKey.Contains(sent.First())));
        Assert.All(Enumerable.Range(910, 90), i => Assert.Equal(versions[i], cluster.Get(keyspace.GetEntryAsync(entries[i].Key)).Version));
    }

    [Fact]
    public void Parts_of_a_many_call_fail_by_themselves()
    {
        SimulatedCluster cluster = new(1, shards: 3);
        IKeyspace<int, int> keyspace = cluster.Grid.GetKeyspace<int, int>("k");
        cluster.Shards[1].Refusing = Refusing.Unavailable;
        GridManyException error = Assert.Throws<GridManyException>(() =>
            cluster.Get(keyspace.SetManyAsync([.. Enumerable.Range(0, 100).Select(static i => KeyValuePair.Create(i, i))], null, Within100Ms)));
        Assert.All(error.Failures, static f => Assert.Equal(1, Assert.IsType<GridUnavailableException>(f.Error).Shard));
        Assert.Equal(100 - error.Failures.Count, cluster.Shards.Sum(static s => s.Applied.Count));
    }

    [Fact]
    public async Task A_closed_client_ends_calls_in_flight_and_accepts_no_more()
    {
        SimulatedCluster cluster = new(1, shards: 1);
        IKeyspace keyspace = cluster.Grid.GetKeyspace("k");
        cluster.Get(keyspace.SetAsync("a"u8, "1"u8));
        Task write = keyspace.SetAsync("a"u8, "2"u8).AsTask();
        await cluster.Dispatcher.DisposeAsync();
        cluster.Run(10);
        Assert.IsType<GridUnavailableException>(write.Exception!.InnerException);
        Assert.Throws<ObjectDisposedException>(() => { _ = keyspace.GetAsync("a"u8); });
    }

    /// <summary>A call sees the client open, but submits its operation after all other calls were notified of the disposal.</summary>
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_call_that_the_end_of_the_client_overtakes_ends_too(bool isReachable)
    {
        SimulatedCluster cluster = new(1, shards: 1) { IsReachable = isReachable };
        IKeyspace keyspace = cluster.Grid.GetKeyspace("k");
        if (isReachable)
            cluster.Get(keyspace.SetAsync("a"u8, "1"u8));
        cluster.Time.Asked = () => _ = cluster.Dispatcher.DisposeAsync().AsTask();
        Task write = keyspace.SetAsync("a"u8, "2"u8).AsTask();
        Assert.Null(cluster.Time.Asked);
        cluster.Run(10);
        Assert.IsType<GridUnavailableException>(write.Exception?.InnerException);
    }
}

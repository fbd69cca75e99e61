using System.Diagnostics;
using Grid.Client;
using Grid.Client.Transactions;
using Grid.Testing;
using Xunit;

namespace Grid.Cluster.Tests.Collections;

/// <summary>Tests interactive transactions. A call outside the transaction, made from its delegate, plays the other caller.</summary>
public sealed class TransactionTests : InProcessTest
{
    private IKeyspace<string, long> Numbers => Grid.GetKeyspace<string, long>("numbers");

    private GridList<string> Log => Keys.GetList<string>(ForeignKey);

    [Fact]
    public async Task A_transaction_reads_its_own_writes_and_others_see_them_only_after_the_commit()
    {
        await Numbers.SetManyAsync([new("a", 1), new("gone", 1)]);
        await Log.PushAsync("old");
        await Grid.RunTransactionAsync(async tx =>
        {
            tx.Increment(Numbers, "a", 2);
            tx.Set(Numbers, ForeignKey, 5, SetOptions.ExpireAfter(Hour));
            tx.Delete(Numbers, "gone");
            tx.Expire(Numbers, "a", Hour);
            tx.Add(Log, static log => log.PushAsync("blind"));
            Assert.Equal([Found(3L), Found(5L), default], await tx.GetManyAsync(Numbers, ["a", ForeignKey, "gone"]));

            GridList<string> log = tx.Enlist(Log), done = Grid.GetKeyspace("other").GetList<string>("a");
            AssertItems([3, 4], await Task.WhenAll(log.PushAsync("x").AsTask(), log.PushAsync("y").AsTask()));
            Assert.Equal(Found("old"), await log.MoveAsync(done));
            Assert.Equal(["old"], await tx.Enlist(done).RangeAsync());

            Assert.Equal([Found(1L), default, Found(1L)], await Numbers.GetManyAtomicAsync(["a", ForeignKey, "gone"]));
            Assert.Equal(["old"], await Log.RangeAsync());
        });
        Assert.Equal([Found(3L), Found(5L), default], await Numbers.GetManyAtomicAsync(["a", ForeignKey, "gone"]));
        Assert.Equal(["blind", "x", "y"], await Log.RangeAsync());
        Time.Advance(Hour);
        Assert.Equal(0, (await Numbers.GetStatisticsAsync()).Entries);
    }

    [Theory]
    [InlineData("changed", 2)]
    [InlineData("created", 2)]
    [InlineData("expired", 2)]
    [InlineData("collection", 2)]
    [InlineData("only written", 1)]
    public async Task A_transaction_runs_again_if_an_entry_that_it_has_read_changes(string change, int attempts)
    {
        await Numbers.SetAsync("a", 1, SetOptions.ExpireAfter(Hour));
        Assert.Equal(attempts, await Grid.RunTransactionAsync(async tx =>
        {
            await tx.GetManyAsync(Numbers, ["a", "missing"]);
            await tx.Enlist(Log).CountAsync();
            tx.Increment(Numbers, "commits");
            if (tx.Attempt == 1)
                await ChangeAsync();
            return tx.Attempt;
        }));
        Assert.Equal(Found(1L), await Numbers.GetAsync("commits"));

        Task ChangeAsync() => change switch
        {
            "changed" => Numbers.SetAsync("a", 1).AsTask(),
            "created" => Numbers.SetAsync("missing", 1).AsTask(),
            "expired" => Task.Run(() => Time.Advance(Hour)),
            "collection" => Log.PushAsync("x").AsTask(),
            _ => Numbers.SetAsync("commits", 0).AsTask(),
        };
    }

    [Theory]
    [InlineData("a", true)]
    [InlineData("b", true)]
    [InlineData("a", false)]
    [InlineData("b", false)]
    public async Task A_result_or_an_exception_never_comes_from_inconsistent_reads(string second, bool throws)
    {
        await Numbers.SetManyAsync([new("a", 1), new("b", 1)]);
        Assert.True(await Grid.RunTransactionAsync(async tx =>
        {
            long first = (await tx.GetAsync(Numbers, "a")).Value;
            if (tx.Attempt == 1)
                await Numbers.SetManyAsync([new("a", 2), new("b", 2)]);
            bool areEqual = false;
            await Record.ExceptionAsync(async () => areEqual = first == (await tx.GetAsync(Numbers, second)).Value);
            return areEqual || !throws ? areEqual : throw new FormatException();
        }));
    }

    [Fact]
    public async Task An_error_of_a_read_is_validated_too()
    {
        GridList<string> wrong = Grid.GetKeyspace("numbers").GetList<string>("a");
        await wrong.PushAsync("x");
        Assert.Equal(Found(7L), await Grid.RunTransactionAsync(async tx =>
        {
            GridValue<long> value = default;
            tx.Increment(Numbers, "commits");
            if (await Record.ExceptionAsync(async () => value = await tx.GetAsync(Numbers, "a")) is GridWrongTypeException)
                await Numbers.SetAsync("a", 7);
            return value;
        }));
    }

    [Fact]
    public async Task Nothing_is_written_after_an_exception_a_cancellation_or_a_failed_write()
    {
        await Log.PushAsync("x");
        using CancellationTokenSource cancellation = new();
        await FailsAsync<FormatException>(static _ => throw new FormatException());
        await FailsAsync<OperationCanceledException>(_ => cancellation.CancelAsync(), token: cancellation.Token);
        await FailsAsync<GridWrongTypeException>(tx => Task.Run(() => tx.Add(Keys.GetSet<int>(Log.Key), static set => set.AddAsync(1))));
        await FailsAsync<GridConflictException>(
            async tx => await Numbers.SetAsync("a", (await tx.GetAsync(Numbers, "a")).OrElse(0)), new() { MaxAttempts = 2 });
    }

    [Fact]
    public async Task A_write_whose_error_is_caught_is_left_out()
    {
        await Log.PushAsync("x");
        await Grid.RunTransactionAsync(async tx =>
        {
            await Assert.ThrowsAsync<GridWrongTypeException>(async () => await tx.Enlist(Keys.GetSet<int>(Log.Key)).AddAsync(1));
            await tx.Enlist(Log).PushAsync("y");
        });
        Assert.Equal(["x", "y"], await Log.RangeAsync());
    }

    [Fact]
    public async Task Random_and_timed_choices_are_the_same_at_the_commit()
    {
        (GridSet<int> set, GridStream<int> stream) = (Keys.GetSet<int>("a"), Keys.GetStream<int>(ForeignKey));
        await set.AddManyAsync([.. Enumerable.Range(0, 100)]);
        (int[] left, StreamEntryId[] ids) = await Grid.RunTransactionAsync(async tx =>
        {
            int[] popped = await tx.Enlist(set).PopManyAsync(50);
            tx.Add(set, static blind => blind.PopManyAsync(10));
            tx.Add(stream, static blind => blind.AppendAsync(1));
            StreamEntryId last = await tx.Enlist(stream).AppendAsync(2, new() { MaxLength = 10 });
            Time.Advance(Hour);
            int[] left = await tx.Enlist(set).GetAllAsync();
            Assert.Empty(left.Intersect(popped));
            return (left, new[] { (await tx.Enlist(stream).RangeAsync())[0].Id, last });
        });
        Assert.Equal(40, left.Length);
        AssertItems(left, await set.GetAllAsync());
        AssertItems(ids, (await stream.RangeAsync()).Select(static entry => entry.Id));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_transaction_that_loses_every_race_gets_priority(bool crossesShards)
    {
        List<Task> rivals = [];
        string other = crossesShards ? ForeignKey : "{a}other";
        await Grid.RunTransactionAsync(async tx =>
        {
            long read = (await tx.GetAsync(Numbers, "{a}")).OrElse(0);
            GridBatch batch = new();
            batch.Increment(Numbers, "{a}");
            batch.Increment(Numbers, other);
            rivals.Add(batch.ExecuteAsync().AsTask());
            await Task.WhenAny(rivals[^1], Task.Delay(30));
            tx.Set(Numbers, "{a}", read + 1000);
            tx.Set(Numbers, "copy", (await tx.GetAsync(Numbers, other)).OrElse(0));
        });
        await Task.WhenAll(rivals).WaitAsync(Until.Limit);
        Assert.Equal(Found(1000L + rivals.Count), await Numbers.GetAsync("{a}"));
        Assert.InRange((await Numbers.GetAsync("copy")).Value, 0, rivals.Count - 1);
    }

    [Fact]
    public async Task Rivals_in_one_client_take_turns()
    {
        // The outer transaction has the turn from its first commit on. The inner one waits for it, but not forever.
        int inner = 0;
        await Grid.RunTransactionAsync(async tx =>
        {
            await IncrementAsync(tx);
            if (tx.Attempt == 1)
                await Numbers.IncrementAsync("a");
            else if (tx.Attempt == 2)
                inner = await Grid.RunTransactionAsync(IncrementAsync);
        });
        Assert.Equal((2, Found(3L)), (inner, await Numbers.GetAsync("a")));

        async Task<int> IncrementAsync(IGridTransaction tx)
        {
            tx.Set(Numbers, "a", (await tx.GetAsync(Numbers, "a")).OrElse(0) + 1);
            return tx.Attempt;
        }
    }

    [Fact]
    public async Task A_reservation_ends_even_if_its_transaction_does_not()
    {
        GridTransactionOptions options = new() { MaxAttempts = TransactionRunner.OptimisticAttempts + 1 };
        await FailsAsync<GridConflictException>(async tx => await Numbers.SetAsync("a", (await tx.GetAsync(Numbers, "a")).OrElse(0)), options);
    }

    [Fact]
    public async Task Misuse_is_reported()
    {
        using InProcessGrid another = new();
        IGridTransaction leaked = await Grid.RunTransactionAsync(static tx => Task.FromResult(tx));
        Assert.Throws<InvalidOperationException>(() => leaked.Increment(Numbers, "a"));
        await Assert.ThrowsAsync<InvalidOperationException>(async () => await leaked.Enlist(Log).CountAsync());
        await FailsAsync<ArgumentException>(tx => tx.GetAsync(another.GetKeyspace<string, long>("numbers"), "a").AsTask());
        await FailsAsync<ArgumentException>(tx => tx.GetAsync(Numbers, "").AsTask());
        await FailsAsync<ArgumentException>(tx => Task.Run(() => tx.Set(Numbers, "a", 1, SetOptions.IfAbsent)));
        await FailsAsync<InvalidOperationException>(tx => tx.Enlist(Log).WaitAndPopAsync(Hour).AsTask());
        await FailsAsync<ArgumentOutOfRangeException>(static _ => Task.CompletedTask, new() { MaxAttempts = 0 });
        await FailsAsync<ArgumentOutOfRangeException>(static _ => Task.CompletedTask, new() { Timeout = TimeSpan.Zero });
        await Grid.GetKeyspace<string, string>("numbers").SetAsync("text", "x");
        await FailsAsync<GridSerializationException>(tx => tx.GetAsync(Numbers, "text").AsTask());
    }

    [Fact]
    public async Task A_transaction_is_the_parent_of_its_calls_in_a_trace()
    {
        using Activity caller = new Activity("caller") { ActivityTraceFlags = ActivityTraceFlags.Recorded }.Start();
        System.Collections.Concurrent.ConcurrentQueue<Activity> spans = [];
        using ActivityListener listener = new()
        {
            ShouldListenTo = static source => source.Name == "Grid",
            Sample = (ref options) => options.TraceId == caller.TraceId ? ActivitySamplingResult.AllDataAndRecorded : ActivitySamplingResult.None,
            ActivityStopped = spans.Enqueue,
        };
        ActivitySource.AddActivityListener(listener);
        await Grid.RunTransactionAsync(async tx => tx.Set(Numbers, ForeignKey, (await tx.GetAsync(Numbers, "a")).OrElse(0)));

        Activity transaction = Assert.Single(spans, span => span.ParentSpanId == caller.SpanId);
        Assert.Equal(("transaction", 1), (transaction.DisplayName, transaction.GetTagItem("grid.transaction.attempts")));
        Assert.Equal(
            ["get numbers", "GRID.BATCH numbers"],
            spans.Where(span => span.ParentSpanId == transaction.SpanId).Select(static span => span.DisplayName));
        Assert.Same(caller, Activity.Current);
    }

    /// <summary>Runs a transaction that writes a key and then fails, and checks that the write was dropped.</summary>
    private async Task FailsAsync<TException>(
        Func<IGridTransaction, Task> body, GridTransactionOptions? options = null, CancellationToken token = default)
        where TException : Exception
    {
        await Assert.ThrowsAnyAsync<TException>(async () => await Grid.RunTransactionAsync(
            tx =>
            {
                tx.Set(Numbers, "written", 1);
                return body(tx);
            },
            options,
            token));
        Assert.False(await Numbers.ExistsAsync("written", cancellationToken: CancellationToken.None));
    }
}

using System.IO.Hashing;
using Grid.Client;
using Grid.Client.Commands;
using Grid.Client.Keyspaces;
using Grid.Commands.Transactions;
using Grid.Formats.Operations;
using Xunit;

namespace Grid.Cluster.Tests.Collections;

public sealed class KeyWaiterTests : InProcessTest
{
    private GridList<int> Queue => Keys.GetList<int>("{a}queue");

    [Fact]
    public async Task Callers_are_served_in_order_and_one_that_leaves_passes_its_turn_on()
    {
        // An attempt that completes synchronously puts the first caller in line before the others arrive.
        using CancellationTokenSource cancel = new();
        Task first = Wait("list", static () => default, cancel.Token);
        Task<GridValue<int>>[] pops = [.. Enumerable.Range(0, 5).Select(_ => Queue.WaitAndPopAsync(Until.Limit).AsTask())];
        await Queue.PushManyAsync([0, 1, 2, 3, 4]);
        await cancel.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => first);
        AssertItems([0, 1, 2, 3, 4], (await Task.WhenAll(pops)).Select(static pop => pop.Value));
    }

    [Fact]
    public async Task A_caller_leaves_an_element_to_an_older_one_of_another_client_for_a_limited_time()
    {
        await ReportOlderCallerAsync();
        Task<GridValue<int>> pop = Queue.WaitAndPopAsync(Timeout.InfiniteTimeSpan).AsTask();
        await Queue.PushAsync(7);
        int waitedMs = 0;
        await Until.TrueAsync(
            () =>
            {
                bool isDone = pop.IsCompleted;
                Time.Advance(TimeSpan.FromMilliseconds(isDone ? 0 : 25));
                waitedMs += isDone ? 0 : 25;
                return isDone;
            },
            static () => "The caller has not got the element.");
        Assert.Equal(Found(7), await pop);
        Assert.InRange(waitedMs, WaitingLines.GraceMs, int.MaxValue);

        ValueTask<bool> ReportOlderCallerAsync()
        {
            using CommandBuilder report = CommandBuilder.Start("GRID.TURN"u8).Add(Queue.Key.Span).Add("list").Add(1).Add(0).Add(1).Add(1);
            Operation read = new() { Kind = OperationKind.ReadCommand, Value = report.Written };
            return ClusterChannel.Of(Keys).Calls.Command(Queue.Key.Span, read, Readers.IsOk, null, default, default);
        }
    }

    [Fact]
    public async Task A_caller_that_never_had_its_turn_tries_once_before_it_times_out()
    {
        using CancellationTokenSource cancel = new();
        Task first = Wait("list", static () => default, cancel.Token);
        await Queue.PushAsync(7);
        Assert.Equal(Found(7), await Queue.WaitAndPopAsync(TimeSpan.FromMilliseconds(1)));
        await cancel.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => first);
    }

    [Fact]
    public async Task An_attempt_in_flight_outlasts_the_cancellation()
    {
        using CancellationTokenSource cancel = new();
        TaskCompletionSource started = new(TaskCreationOptions.RunContinuationsAsynchronously);
        TaskCompletionSource<GridValue<int>> reply = new();
        int attempts = 0;
        Task<GridValue<int>> wait = Wait("list", () => ++attempts > 1 && started.TrySetResult() ? new(reply.Task) : default, cancel.Token);
        await started.Task;
        await cancel.CancelAsync();
        reply.SetResult(Found(7));
        Assert.Equal(Found(7), await wait);
    }

    [Fact]
    public async Task A_request_that_fails_does_not_wait_behind_an_idle_caller()
    {
        Task idle = Wait("list", static () => default, TestContext.Current.CancellationToken);
        await Keys.SetAsync("text"u8, "x"u8);
        await Assert.ThrowsAsync<GridWrongTypeException>(() => Queue
            .WaitAndPopAnyAsync([Keys.GetList<int>("text")], Timeout.InfiniteTimeSpan).AsTask().WaitAsync(Until.Limit));
        Assert.False(idle.IsCompleted);
    }

    [Fact]
    public async Task A_pop_that_needs_no_replicas_does_not_wait_behind_one_that_does()
    {
        Task stuck = Wait("list", static () => default, TestContext.Current.CancellationToken);
        Task<GridValue<int>> pop = Queue.WaitAndPopAsync(Hour, options: new() { Durability = Durability.Primary }).AsTask();
        await Queue.PushAsync(7);
        Assert.Equal(Found(7), await pop.WaitAsync(Until.Limit));
        Assert.False(stuck.IsCompleted);
    }

    [Fact]
    public async Task Callers_of_different_lines_are_served_in_order_without_a_delay()
    {
        Task<GridValue<int>>[] pops = new Task<GridValue<int>>[5];
        for (int i = 0; i < pops.Length; i++)
            pops[i] = await JoinOwnLineAsync($"line {i}", () => Queue.PopAsync());
        for (int i = 0; i < pops.Length; i++)
        {
            await Queue.PushAsync(i);
            Assert.Equal(Found(i), await pops[i].WaitAsync(Until.Limit));
        }
    }

    [Fact]
    public async Task A_caller_that_is_held_up_does_not_keep_an_element_from_another_line()
    {
        TaskCompletionSource<GridValue<int>> reply = new();
        int attempts = 0;
        Task<GridValue<int>> heldUp = await JoinOwnLineAsync("held up", () => ++attempts > 1 ? new(reply.Task) : default);
        Task<GridValue<int>> pop = await JoinOwnLineAsync("free", () => Queue.PopAsync());
        await Queue.PushAsync(7);
        await Until.TrueAsync(
            () =>
            {
                Time.Advance(RivalLines.MaxHoldUp);
                return pop.IsCompleted;
            },
            static () => "The second line has not got the element.");
        Assert.Equal(Found(7), await pop);
        reply.SetResult(Found(0));
        await heldUp;
    }

    [Fact]
    public async Task Only_the_errors_of_an_outage_are_retried()
    {
        GridException[] outage = [new GridUnavailableException("a"), new GridTimeoutException("b"), new GridNotEnoughReplicasException("c")];
        GridException[] others =
        [
            new GridIndeterminateException("d"),
            new GridOverloadedException("e"),
            new GridUnavailableException("f") { IsPermanent = true },
            new GridUnavailableException("g", new GridAccessDeniedException("h")),
        ];
        foreach (GridException other in others)
        {
            Queue<GridException> errors = new(other == others[0] ? [.. outage, other] : [other]);
            Assert.Same(other, await Record.ExceptionAsync(() => Wait("list", () => throw errors.Dequeue(), default)));
        }
    }

    [Theory]
    [InlineData(1)]
    [InlineData(100)]
    public async Task Every_wait_times_out_by_the_applications_clock(int days)
    {
        TimeSpan timeout = TimeSpan.FromDays(days);
        GridStream<int> stream = Keys.GetStream<int>("stream");
        await stream.GetGroup("group").CreateAsync();
        Task[] waits =
        [
            Queue.WaitAndPopAsync(timeout).AsTask(),
            Queue.WaitAndMoveAsync(Queue, timeout).AsTask(),
            Keys.GetSortedSet<int>("set").WaitAndPopAsync(timeout).AsTask(),
            stream.WaitAndReadAsync(default, timeout).AsTask(),
            stream.GetGroup("group").WaitAndReadAsync("ada", timeout).AsTask(),
        ];
        for (int day = 1; day < days; day++)
            Time.Advance(TimeSpan.FromDays(1));
        await Queue.CountAsync();
        Assert.DoesNotContain(waits, static wait => wait.IsCompleted);
        Time.Advance(TimeSpan.FromDays(1));
        await Task.WhenAll(waits).WaitAsync(Until.Limit);
    }

    /// <summary>Starts a wait that is younger than all earlier ones, and returns it when it has its place.</summary>
    private Task<Task<GridValue<int>>> JoinOwnLineAsync(string line, Func<ValueTask<GridValue<int>>> attempt)
    {
        Time.Advance(TimeSpan.FromMilliseconds(1));
        return SeparateLine.JoinAsync(Keys, Queue.Key, line, attempt);
    }

    /// <summary>Waits with the request of a pop from the queue.</summary>
    private Task<GridValue<int>> Wait(string line, Func<ValueTask<GridValue<int>>> attempt, CancellationToken token)
    {
        using CommandBuilder pop = Queue.Command("LPOP"u8);
        KeyWait wait = new([Queue.Key.Bytes], line, Until.Limit) { Request = XxHash3.HashToUInt64(pop.Written) };
        return KeyWaiter.WaitAsync(ClusterChannel.Of(Keys).Calls, wait, _ => attempt(), token).AsTask();
    }
}

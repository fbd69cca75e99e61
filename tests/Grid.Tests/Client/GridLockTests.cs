using System.Runtime.CompilerServices;
using Grid.Client;
using Grid.Client.Locks;
using Xunit;

namespace Grid.Tests.Client;

/// <summary>Locks shared by several processes. Each <see cref="LockTable"/> stands for one process.</summary>
public sealed class GridLockTests
{
    private static readonly TimeSpan Lease = TimeSpan.FromSeconds(15);

    private readonly SimulatedCluster _cluster = new(seed: 1);

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private IKeyspace<string, string> Entries => _cluster.Grid.GetKeyspace<string, string>("grid-locks");

    /// <summary>The number of entries that have not expired, including auxiliary ones.</summary>
    private int EntryCount => _cluster.Get(CountEntriesAsync());

    [Fact]
    public void Holders_are_exclusive_and_tokens_increase()
    {
        HeldLock first = Take(LockOf(_cluster));
        Assert.Null(_cluster.Get(LockOf(_cluster).TryAcquireAsync(TimeSpan.Zero)));
        Task<HeldLock> waiting = LockOf(_cluster).AcquireAsync().AsTask();
        _cluster.Run(2000);
        Assert.False(waiting.IsCompleted);
        Release(first);
        _cluster.Run(1000);
        Assert.True(waiting.IsCompletedSuccessfully && waiting.Result.Token > first.Token);
        Assert.NotNull(_cluster.Get(LockOf(_cluster, "another").TryAcquireAsync(TimeSpan.Zero)));
    }

    [Fact]
    public void A_held_lock_is_renewed_across_failovers()
    {
        HeldLock held = Take(LockOf(_cluster));
        for (int i = 0; i < 10; i++)
        {
            Assert.Null(_cluster.Get(LockOf(_cluster).TryAcquireAsync(Lease)));
            foreach (FakeShard shard in _cluster.Shards)
                shard.ChangeEpoch(by: 1);
        }

        Assert.False(held.Lost.IsCancellationRequested);
        Release(held);
        Assert.True(Take(LockOf(_cluster)).Token > held.Token);
    }

    /// <summary>The holder's process pauses, and its clock with it.</summary>
    [Fact]
    public void A_paused_holder_loses_the_lock_and_cannot_release_its_successor()
    {
        VirtualTime its = new();
        HeldLock still = Take(LockOf(_cluster, time: its));
        Assert.Null(_cluster.Get(LockOf(_cluster).TryAcquireAsync(Lease)));
        HeldLock next = Take(LockOf(_cluster));
        Assert.True(next.Token > still.Token);
        Assert.False(still.Lost.IsCancellationRequested);

        its.AdvanceTo(its.NowMs + 5000);
        _cluster.Run(100);
        its.AdvanceTo(its.NowMs);
        Assert.True(still.Lost.IsCancellationRequested);
        Release(still);
        Assert.Null(_cluster.Get(LockOf(_cluster).TryAcquireAsync(Lease * 2)));
        Assert.False(next.Lost.IsCancellationRequested);
    }

    [Fact]
    public void A_holder_that_cannot_reach_the_grid_for_a_lease_has_lost_it()
    {
        HeldLock held = Take(LockOf(_cluster));
        SetAll(Refusing.Unavailable);
        _cluster.Run(14_000);
        Assert.False(held.Lost.IsCancellationRequested);
        _cluster.Run(2000);
        Assert.True(held.Lost.IsCancellationRequested);
        Release(held);
        SetAll(Refusing.Nothing);
        Release(Take(LockOf(_cluster)));
    }

    [Fact]
    public async Task A_canceled_waiter_leaves_nothing_behind()
    {
        HeldLock held = Take(LockOf(_cluster));
        using CancellationTokenSource enough = new();
        Task<HeldLock> waiting = LockOf(_cluster).AcquireAsync(enough.Token).AsTask();
        _cluster.Run(1000);
        enough.Cancel();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => waiting);
        Release(held);
        Assert.Equal(0, EntryCount);
        Release(Take(LockOf(_cluster)));
    }

    [Fact]
    public void Short_attempts_from_new_processes_take_over_the_lock_of_a_dead_holder()
    {
        long diedAt = _cluster.Time.NowMs;
        WriteOldClientEntry();
        HeldLock held = TryEverySecond(_ => { });
        Assert.InRange(_cluster.Time.NowMs - diedAt, Lease.TotalMilliseconds, 2 * Lease.TotalMilliseconds);
        Release(held);
        Assert.Equal(0, EntryCount);
    }

    /// <summary>The clock of a new primary can be ahead, so a timer that an earlier primary started proves nothing.</summary>
    [Fact]
    public void A_failover_restarts_the_takeover_timer()
    {
        WriteOldClientEntry();
        long failedOverAt = 0;
        TryEverySecond(second =>
        {
            if (second != 20)
                return;
            failedOverAt = _cluster.Time.NowMs;
            foreach (FakeShard shard in _cluster.Shards)
                shard.ChangeEpoch(by: 1);
        });
        Assert.True(failedOverAt != 0 && _cluster.Time.NowMs - failedOverAt > Lease.TotalMilliseconds);
    }

    [Fact]
    public void A_caller_whose_wall_clock_is_ahead_does_not_take_over_a_renewed_lock()
    {
        HeldLock held = Take(LockOf(_cluster));
        VirtualTime ahead = new();
        ahead.AdvanceTo(ahead.NowMs + 3_600_000);
        for (int second = 0; second < 60; second++)
        {
            Assert.Null(_cluster.Get(LockOf(_cluster, time: ahead).TryAcquireAsync(TimeSpan.Zero)));
            _cluster.Run(1000);
        }

        Assert.False(held.Lost.IsCancellationRequested);
    }

    /// <summary>Version 0.1.0 renews by compare-and-set, takes a free lock without queueing, and parses the lease from the value.</summary>
    [Fact]
    public void A_client_of_the_first_release_shares_the_lock()
    {
        ulong version = WriteOldClientEntry();
        Task<HeldLock> waiting = LockOf(_cluster).AcquireAsync().AsTask();
        for (int i = 0; i < 10; i++)
        {
            _cluster.Run(14_000);
            Assert.Null(_cluster.Get(LockOf(_cluster).TryAcquireAsync(TimeSpan.Zero)));
            version = WriteOldClientEntry(version);
        }

        Assert.True(_cluster.Get(Entries.DeleteIfVersionAsync("a", version, cancellationToken: Token)));
        Assert.True(_cluster.Get(new ValueTask<HeldLock>(waiting), withinMs: 1000).Token > version);
        Assert.Matches(@"^15000 \S+ [0-9a-f]{32}$", _cluster.Get(Entries.GetAsync("a", cancellationToken: Token)).Value);
    }

    [Fact]
    public void Waiters_of_one_process_are_woken_in_arrival_order()
    {
        GridLock shared = LockOf(_cluster);
        HeldLock held = Take(shared);
        List<int> order = [];
        Task all = Task.WhenAll(Enumerable.Range(0, 60).Select(i => HoldAsync(shared, () => order.Add(i))));
        _cluster.Run(2000);
        _ = held.DisposeAsync().AsTask();

        // One poll interval for each handover would take 15 s.
        _cluster.Run(3000);
        Assert.True(all.IsCompletedSuccessfully);
        Assert.Equal(Enumerable.Range(0, 60), order);
    }

    [Fact]
    public void Processes_take_turns_in_arrival_order()
    {
        HeldLock held = Take(LockOf(_cluster));
        List<char> order = [];
        foreach (char process in "abcde")
        {
            GridLock ofProcess = LockOf(_cluster);
            for (int i = 0; i < 2; i++)
                _ = HoldAsync(ofProcess, () => order.Add(process));
            _cluster.Run(130);
        }

        Release(held);
        Assert.Equal("abcdeabcde", string.Concat(order));
        Assert.Equal(0, EntryCount);
    }

    [Fact]
    public void Dead_waiters_delay_the_lock_for_a_bounded_time()
    {
        HeldLock held = Take(LockOf(_cluster));
        for (int i = 0; i < 20; i++)
        {
            // Its clock never advances, so it joins the queue and never polls again.
            _ = LockOf(_cluster, time: new VirtualTime()).AcquireAsync(Token).AsTask();
            _cluster.Run(100);
        }

        Release(held);
        Release(_cluster.Get(LockOf(_cluster).TryAcquireAsync(TimeSpan.FromMilliseconds(50), Token))!);
        Release(_cluster.Get(LockOf(_cluster).AcquireAsync(Token), withinMs: 3000));
        Assert.Equal(0, EntryCount);
    }

    [Fact]
    public void An_outage_fails_all_waiters_of_a_process_at_once()
    {
        GridLock shared = LockOf(_cluster);
        SetAll(Refusing.Unavailable);
        Task[] waiters = [.. Enumerable.Range(0, 10).Select(_ => shared.AcquireAsync(Token).AsTask())];
        _cluster.Run(6000);
        Assert.All(waiters, static waiter => Assert.IsAssignableFrom<GridException>(waiter.Exception?.InnerException));
    }

    [Fact]
    public void A_collected_handle_is_lost_and_no_longer_renewed()
    {
        CancellationToken lost = AcquireAndDropHandle();
        HeldLock kept = Take(LockOf(_cluster, "kept"));
        GC.Collect();
        GC.WaitForPendingFinalizers();
        Assert.True(lost.IsCancellationRequested);
        Assert.NotNull(_cluster.Get(LockOf(_cluster).TryAcquireAsync(Lease * 2, Token)));
        Assert.False(kept.Lost.IsCancellationRequested);
        Release(kept);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void Holders_are_exclusive_under_message_faults(int seed)
    {
        SimulatedCluster cluster = new(seed) { FaultRates = new FaultRates(Refused: 0.05, Lost: 0.05, ReplyLost: 0.1, Silent: 0.02, Twice: 0.05) };
        int inside = 0;
        ulong newest = 0;
        Task all = Task.WhenAll(Enumerable.Range(0, 4).Select(_ => WorkAsync()));
        for (int s = 0; s < 3600 && !all.IsCompleted; s++)
            cluster.Run(1000);
        Assert.True(all.IsCompletedSuccessfully, all.Exception?.ToString() ?? "not over after an hour");

        async Task WorkAsync()
        {
            for (int done = 0; done < 10;)
            {
                try
                {
                    await using HeldLock held = await LockOf(cluster).AcquireAsync();
                    Assert.Equal(1, ++inside);
                    Assert.True(held.Token > newest);
                    newest = held.Token;
                    await Task.Delay(TimeSpan.FromMilliseconds(50), cluster.Time);
                    inside--;
                    done++;
                }
                catch (GridException)
                {
                    // The claim may have been applied, in which case the others wait for one lease.
                }
            }
        }
    }

    [Fact]
    public void Invalid_arguments_are_rejected()
    {
        Assert.Throws<ArgumentException>(() => _cluster.Grid.GetLock(""));
        Assert.Throws<ArgumentOutOfRangeException>(() => _cluster.Grid.GetLock("a", TimeSpan.FromMilliseconds(999)));
        Assert.Throws<ArgumentOutOfRangeException>(() => _cluster.Get(_cluster.Grid.GetLock("a").TryAcquireAsync(TimeSpan.FromSeconds(-1))));
    }

    /// <summary>Returns the lock as a new process sees it. The simulated shards have no change feed.</summary>
    private static GridLock LockOf(SimulatedCluster cluster, string name = "a", TimeProvider? time = null) =>
        new(new LockTable(cluster.Grid, time ?? cluster.Time, usesFeed: false), name, Lease);

    [MethodImpl(MethodImplOptions.NoInlining)]
    private CancellationToken AcquireAndDropHandle() => Take(LockOf(_cluster)).Lost;

    private async Task HoldAsync(GridLock wanted, Action whileHeld)
    {
        await using HeldLock held = await wanted.AcquireAsync(Token);
        whileHeld();
        await Task.Delay(TimeSpan.FromMilliseconds(20), _cluster.Time, Token);
    }

    /// <summary>Acquires or renews the lock as version 0.1.0 does.</summary>
    private ulong WriteOldClientEntry(ulong version = 0)
    {
        SetOptions options = (version == 0 ? SetOptions.IfAbsent : SetOptions.IfVersion(version)) with { TimeToLive = TimeSpan.FromDays(1) };
        SetResult written = _cluster.Get(Entries.SetAsync("a", $"15000 machine {Guid.Empty:N}", options, cancellationToken: Token));
        Assert.True(written.Applied);
        return written.Version;
    }

    private HeldLock TryEverySecond(Action<int> beforeAttempt)
    {
        for (int second = 0; ; second++)
        {
            Assert.True(second < 60, "No attempt acquired the lock.");
            beforeAttempt(second);
            if (_cluster.Get(LockOf(_cluster).TryAcquireAsync(TimeSpan.FromMilliseconds(second % 2 * 100), Token)) is { } held)
                return held;
            _cluster.Run(1000);
        }
    }

    private async ValueTask<int> CountEntriesAsync()
    {
        int count = 0;
        await foreach (ScanEntry<ReadOnlyMemory<byte>, ReadOnlyMemory<byte>> entry in _cluster.Grid.GetKeyspace("grid-locks").ScanAsync(cancellationToken: Token))
            count += entry.ExpiresAt > _cluster.Time.GetUtcNow() ? 1 : 0;
        return count;
    }

    private HeldLock Take(GridLock free) => _cluster.Get(free.AcquireAsync());

    private void Release(HeldLock held)
    {
        Task released = held.DisposeAsync().AsTask();
        _cluster.Run(10_000);
        Assert.True(released.IsCompletedSuccessfully);
    }

    private void SetAll(Refusing refusing)
    {
        foreach (FakeShard shard in _cluster.Shards)
            shard.Refusing = refusing;
    }
}

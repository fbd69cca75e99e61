using Grid.Client;
using Grid.Client.Locks;
using Grid.Testing;
using Xunit;

namespace Grid.Cluster.Tests.OrleansProviders;

/// <summary>Lock waiters and the change feed of a real silo.</summary>
[Collection(SharedGrains.Name)]
public sealed class LockWakeTests(GrainSilo silo)
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_release_in_another_process_wakes_a_waiter_that_never_polls()
    {
        GridLock other = silo.Grid.GetLock("woken");
        HeldLock held = await other.AcquireAsync(Token);
        AdjustedTime time = new(TimeProvider.System) { MapDelay = static delay => delay == TimeSpan.Zero ? delay : Timeout.InfiniteTimeSpan };
        Task<HeldLock> waiting = new GridLock(new LockTable(silo.Grid, time), "woken", TimeSpan.FromHours(1)).AcquireAsync(Token).AsTask();
        await Until.OverAsync("the waiter sleeps", time.FirstTimer);
        await held.DisposeAsync();

        // The watch starts in the background and can miss the first release.
        await Until.AnswersAsync("the waiter has the lock", async () =>
        {
            await using HeldLock? again = await other.TryAcquireAsync(TimeSpan.Zero, Token);
            return again is null;
        });
        await (await waiting).DisposeAsync();
    }

    [Fact]
    public async Task The_waiters_of_many_locks_sleep_until_a_renewal_is_overdue()
    {
        const int Locks = 150;
        TimeSpan lease = TimeSpan.FromHours(1);
        string[] names = [.. Enumerable.Range(0, Locks).Select(static i => $"quiet {i}")];
        HeldLock[] held = await Task.WhenAll(names.Select(name => silo.Grid.GetLock(name, lease).AcquireAsync(Token).AsTask()));
        int longSleeps = 0;
        LockTable table = new(silo.Grid, new AdjustedTime(TimeProvider.System) { MapDelay = CountAndStop });
        Task<HeldLock>[] waiting = [.. names.Select(name => new GridLock(table, name, lease).AcquireAsync(Token).AsTask())];
        await Until.TrueAsync("the waiters sleep", () => Volatile.Read(ref longSleeps) >= Locks);
        await Task.WhenAll(held.Select(static one => one.DisposeAsync().AsTask()));
        await Task.WhenAll((await Task.WhenAll(waiting).WaitAsync(Token)).Select(static one => one.DisposeAsync().AsTask()));

        TimeSpan CountAndStop(TimeSpan delay)
        {
            Interlocked.Add(ref longSleeps, delay > lease / 3 && delay <= lease / 2 ? 1 : 0);
            return delay == TimeSpan.Zero ? delay : Timeout.InfiniteTimeSpan;
        }
    }
}

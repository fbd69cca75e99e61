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
}

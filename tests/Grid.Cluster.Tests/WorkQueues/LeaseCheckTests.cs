using Grid.Client;
using Xunit;

namespace Grid.Cluster.Tests.WorkQueues;

/// <summary>Tests that the workers of a queue share their periodic checks for lost workers.</summary>
public sealed class LeaseCheckTests : QueueTest
{
    private const string Lost = "lost";

    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan RenewalInterval = TimeSpan.FromSeconds(10);

    [Fact]
    public async Task Only_one_caller_in_each_period_begins_a_check()
    {
        for (int period = 0; period < 3; period++)
        {
            bool[] begun = await Task.WhenAll(Enumerable.Range(0, 20).Select(_ => Queue.Store.TryBeginLeaseCheckAsync(Second, Token)));
            Assert.Single(begun, true);
            Time.Advance(Second);
        }
    }

    [Fact]
    public async Task A_worker_skips_a_check_that_another_has_begun_and_makes_the_next()
    {
        _ = StartWorker();
        await AdvanceThroughMaintenanceAsync(Second);
        await AddLostWorkerAsync();

        Assert.True(await Queue.Store.TryBeginLeaseCheckAsync(RenewalInterval + Second, Token));
        await AdvanceThroughMaintenanceAsync(RenewalInterval);
        Assert.True(await HasLostWorkerAsync());

        Time.Advance(RenewalInterval);
        await Until.AnswersAsync("the lost worker is removed", async () => !await HasLostWorkerAsync());
    }

    [Fact]
    public async Task A_new_worker_checks_although_another_has_just_done_so()
    {
        await Queue.Store.Group.CreateAsync(cancellationToken: Token);
        await AddLostWorkerAsync();
        Assert.True(await Queue.Store.TryBeginLeaseCheckAsync(Second, Token));
        _ = StartWorker();
        await Until.AnswersAsync("the lost worker is removed", async () => !await HasLostWorkerAsync());
    }

    [Fact]
    public async Task A_check_can_begin_in_a_full_queue()
    {
        for (int i = 0; i < 10; i++)
            await EnqueueAsync(new string('x', 200_000));
        await Store.ConfigureKeyspaceAsync(Queue.KeyspaceName, new() { BytesMax = 1 << 20 }, Token);
        await Assert.ThrowsAsync<GridOverloadedException>(() => EnqueueAsync("refused"));
        Assert.True(await Queue.Store.TryBeginLeaseCheckAsync(Second, Token));
    }

    /// <summary>Maintenance checks the leases before it moves a due job into the queue.</summary>
    private async Task AdvanceThroughMaintenanceAsync(TimeSpan time)
    {
        await EnqueueAsync("probe", time);
        Time.Advance(time);
        (await NextAsync()).Outcome.SetResult();
        await UntilStatusAsync();
    }

    private async Task AddLostWorkerAsync() => await Queue.Store.Group.ReadPendingAsync(Lost, cancellationToken: Token);

    private async Task<bool> HasLostWorkerAsync() =>
        Array.Exists(await Queue.Store.Group.GetConsumersAsync(cancellationToken: Token), static consumer => consumer.Name == Lost);
}

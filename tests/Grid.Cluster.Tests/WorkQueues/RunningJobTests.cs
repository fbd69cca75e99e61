using Grid.Admin.Queues;
using Grid.Client;
using Grid.WorkQueues;
using Xunit;

namespace Grid.Cluster.Tests.WorkQueues;

public sealed class RunningJobTests : QueueTest
{
    [Fact]
    public async Task Running_jobs_are_listed_and_an_operator_cancels_only_one_handler()
    {
        Assert.Empty(await Queue.GetRunningJobsAsync(10, Token));
        Guid[] ids = [await EnqueueAsync("ada"), await EnqueueAsync("bob"), await EnqueueAsync("waiting")];
        _ = StartWorker(new() { MaxConcurrency = 2 });
        Attempt aborted = await NextAsync();
        Attempt other = await NextAsync();
        Time.Advance(TimeSpan.FromSeconds(2));
        IReadOnlyList<RunningJob> running = await Queue.GetRunningJobsAsync(10, Token);
        Assert.Equal(ids[..2], running.Select(static one => one.Job.Id));
        Assert.Equal(TimeSpan.FromSeconds(2), running[0].Duration);
        Assert.StartsWith(Environment.MachineName, running[0].Worker, StringComparison.Ordinal);

        InspectedJobs jobs = new(Store, Queue.Name, Token);
        Assert.Null((await jobs.CancelAsync($"{ids[2]}")).Warning);
        Assert.Contains("was running", (await jobs.CancelAsync($"{aborted.Job.Id}")).Warning, StringComparison.Ordinal);
        await aborted.UntilCanceledAsync();
        Assert.False(other.Canceled.IsCancellationRequested);
        await UntilStatusAsync(running: 1);
    }

    [Theory]
    [InlineData("returns")]
    [InlineData("throws")]
    [InlineData("rejects")]
    [InlineData("loses its lease")]
    public async Task An_aborted_job_leaves_nothing_behind_and_does_not_touch_the_next_job_of_its_key(string handler)
    {
        await Queue.TryEnqueueAsync("export", new Mail("first"), default, Token);
        _ = StartWorker(new() { MaxConcurrency = 1 });
        Attempt first = await NextAsync();
        Assert.Equal(JobState.Running, await Queue.AbortJobAsync(first.Job.Id, Token));
        Assert.True(await Queue.TryEnqueueAsync("export", new Mail("second"), default, Token));
        if (handler == "loses its lease")
            Time.Advance(Pause);
        if (handler == "returns")
            first.Outcome.SetResult();
        else
            first.Outcome.SetException(handler == "rejects" ? new JobRejectedException("No.") : new IOException());

        Assert.Equal("second", (await NextAsync()).Job.Value.To);
        await UntilStatusAsync(running: 1);
        Assert.Equal(JobState.Running, (await Queue.GetJobAsync(first.Job.Id, Token))?.State);
    }

    [Fact]
    public async Task The_job_of_a_lost_worker_can_be_aborted()
    {
        Guid id = await EnqueueAsync("ada");
        await Queue.Store.Group.CreateAsync(cancellationToken: Token);
        await Queue.Store.Group.ReadAsync("lost", cancellationToken: Token);
        await UntilStatusAsync(running: 1);

        Assert.Equal(JobState.Running, await Queue.AbortJobAsync(id, Token));
        await UntilStatusAsync();
    }

    [Fact]
    public async Task The_jobs_of_a_full_queue_can_be_aborted()
    {
        await Queue.SetRecurringJobAsync("report", new Mail("ada"), new JobSchedule("@daily"), Token);
        Guid running = (await Queue.TriggerRecurringJobAsync("report", Token))!.Value;
        Guid ready = (await Queue.TriggerRecurringJobAsync("report", Token))!.Value;
        Guid delayed = await EnqueueAsync("later", Pause);
        _ = StartWorker(new() { MaxConcurrency = 1 });
        await NextAsync();
        for (int i = 0; i < 10; i++)
            await EnqueueAsync(new string('x', 200_000));
        await Store.ConfigureKeyspaceAsync(Queue.KeyspaceName, new() { BytesMax = 1 << 20 }, Token);
        await Assert.ThrowsAsync<GridOverloadedException>(() => EnqueueAsync("refused"));

        Assert.Equal(JobState.Delayed, await Queue.AbortJobAsync(delayed, Token));
        Assert.Equal(JobState.Ready, await Queue.AbortJobAsync(ready, Token));
        Assert.Equal(JobState.Running, await Queue.AbortJobAsync(running, Token));
    }
}

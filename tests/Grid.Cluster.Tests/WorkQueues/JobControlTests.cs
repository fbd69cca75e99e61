using System.Collections.Concurrent;
using Grid.WorkQueues;
using Xunit;

namespace Grid.Cluster.Tests.WorkQueues;

public sealed class JobControlTests : QueueTest
{
    [Fact]
    public async Task A_key_prevents_duplicates_until_a_day_after_its_job_has_completed()
    {
        Assert.Single(await Task.WhenAll(Enumerable.Range(0, 8).Select(_ => TryEnqueueAsync("order-1"))), true);
        Time.Advance(TimeSpan.FromDays(2));
        Assert.False(await Store.RunTransactionAsync(tx => Queue.TryEnqueueAsync(tx, "order-1", new Mail("again")), null, Token));
        _ = StartWorker();
        Attempt attempt = await NextAsync();
        Assert.Equal(Queue.GetJobId("order-1"), attempt.Job.Id);
        attempt.Outcome.SetResult();
        await UntilStatusAsync();
        Assert.False(await TryEnqueueAsync("order-1"));

        Time.Advance(TimeSpan.FromHours(25));
        Assert.True(await Store.RunTransactionAsync(tx => Queue.TryEnqueueAsync(tx, "order-1", new Mail("again")), null, Token));
        Assert.False(await TryEnqueueAsync("order-1"));
    }

    [Theory]
    [InlineData(0, false)]
    [InlineData(72, false)]
    [InlineData(72, true)]
    public async Task A_job_keeps_the_deduplication_period_of_its_producer(int hours, bool isInTransaction)
    {
        WorkQueue<Mail> producer = Store.GetWorkQueue<Mail>(Queue.Name, new() { DeduplicationPeriod = TimeSpan.FromHours(hours) });
        if (isInTransaction)
            await Store.RunTransactionAsync(tx => producer.TryEnqueueAsync(tx, "order-1", new Mail("ada")), null, Token);
        else
            await producer.TryEnqueueAsync("order-1", new Mail("ada"), default, Token);
        _ = StartWorker();
        (await NextAsync()).Outcome.SetResult();
        await UntilStatusAsync();

        if (hours > 0)
        {
            Time.Advance(TimeSpan.FromHours(hours - 1));
            Assert.False(await TryEnqueueAsync("order-1"));
            Time.Advance(TimeSpan.FromHours(2));
        }

        Assert.True(await TryEnqueueAsync("order-1"));
    }

    [Fact]
    public async Task Jobs_are_found_in_every_state_and_only_waiting_ones_are_canceled()
    {
        Assert.Empty(await Queue.GetWaitingJobsAsync(10, Token));
        Assert.Null(await Queue.GetJobAsync(Guid.NewGuid(), Token));
        Guid[] ids = [await EnqueueAsync("dead"), await EnqueueAsync("running"), await EnqueueAsync("ready"), await EnqueueAsync("later", Pause)];
        await TryEnqueueAsync("keyed", 2 * Pause);
        ids = [.. ids, Queue.GetJobId("keyed")];
        _ = StartWorker(new() { MaxConcurrency = 1 });
        (await NextAsync()).Outcome.SetException(new JobRejectedException("No."));
        await NextAsync();

        JobInfo?[] jobs = await Task.WhenAll(ids.Select(id => Queue.GetJobAsync(id, Token)));
        Assert.Equal("DeadLetter Running Ready Delayed Delayed", string.Join(' ', jobs.Select(static job => job?.State)));
        Assert.Equal(ids[2..], (await Queue.GetWaitingJobsAsync(10, Token)).Select(static job => job.Id));
        foreach ((int index, Guid id) in ids.Index())
            Assert.Equal(index >= 2, await Queue.CancelJobAsync(id, Token));
        await UntilStatusAsync(running: 1, dead: 1);
        Assert.True(await TryEnqueueAsync("keyed"));
    }

    [Fact]
    public async Task A_job_is_either_canceled_or_run_while_a_worker_competes()
    {
        Guid[] ids = await Task.WhenAll(Enumerable.Range(0, 200).Select(i => EnqueueAsync($"{i}", TimeSpan.FromSeconds(i % 2))));
        Time.Advance(TimeSpan.FromSeconds(1));
        Assert.True(await Queue.CancelJobAsync(ids[0], Token));
        ConcurrentQueue<Guid> done = new([ids[0]]);
        _ = StartWorker(new() { MaxConcurrency = 1 }, (job, _) =>
        {
            done.Enqueue(job.Id);
            return Task.Delay(1, Token);
        });
        while (await Queue.GetWaitingJobsAsync(2, Token) is [.., var next])
        {
            if (await Queue.CancelJobAsync(next.Id, Token))
                done.Enqueue(next.Id);
        }

        await UntilStatusAsync();
        Assert.Equal(ids.Order(), done.Order());
    }

    [Fact]
    public async Task A_paused_queue_settles_running_jobs_and_hands_out_no_more()
    {
        await EnqueueAsync("running");
        _ = StartWorker();
        Attempt running = await NextAsync();
        await Queue.PauseAsync(Token);
        await EnqueueAsync("waiting");
        running.Outcome.SetResult();
        await Until.AnswersAsync("the job is settled", async () => await Queue.GetStatusAsync(Token) is { Ready: 1, Running: 0, IsPaused: true });
        await Queue.ResumeAsync(Token);
        Assert.Equal("waiting", (await NextAsync()).Job.Value.To);
    }

    [Fact]
    public async Task A_transaction_that_ignores_a_refused_job_writes_nothing()
    {
        Task running = Store.RunTransactionAsync(
            transaction =>
            {
                Queue.Enqueue(transaction, new Mail("ada"));
                return Task.FromResult(Record.Exception(() => Queue.Enqueue(transaction, new Mail(new string('x', WorkQueue.MaxPayloadBytes)))));
            },
            cancellationToken: Token).AsTask();
        await Assert.ThrowsAsync<ArgumentException>(() => running);
        await UntilStatusAsync();
    }

    private Task<bool> TryEnqueueAsync(string key, TimeSpan delay = default) => Queue.TryEnqueueAsync(key, new Mail(key), delay, Token).AsTask();
}

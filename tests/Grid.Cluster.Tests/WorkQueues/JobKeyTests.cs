using Grid.Client;
using Grid.WorkQueues;
using Grid.WorkQueues.Storage;
using Xunit;

namespace Grid.Cluster.Tests.WorkQueues;

public sealed class JobKeyTests : QueueTest
{
    [Fact]
    public async Task An_idempotency_key_survives_retries_and_replays_and_differs_for_each_use_of_a_key()
    {
        WorkQueue<Mail> producer = Store.GetWorkQueue<Mail>(Queue.Name, new() { DeduplicationPeriod = TimeSpan.Zero });
        _ = StartWorker(new() { RetryDelay = TimeSpan.Zero, MaxAttempts = 2 });
        await producer.TryEnqueueAsync("statement", new Mail("ada"), default, Token);
        Guid first = await FailAsync();
        Assert.Equal(first, await FailAsync());
        await ReplayAsync();
        Attempt replayed = await NextAsync();
        Assert.Equal(first, replayed.Job.IdempotencyKey);
        replayed.Outcome.SetResult();
        await UntilStatusAsync();

        await Store.RunTransactionAsync(tx => producer.TryEnqueueAsync(tx, "statement", new Mail("ada")), null, Token);
        Assert.NotEqual(first, (await NextAsync()).Job.IdempotencyKey);
    }

    [Fact]
    public void A_tag_is_stored_in_the_trace_state_and_is_not_inherited_through_it()
    {
        const string Stored = "grid=65cd9ff2k00000000000000ff,vendor=1";
        StoredJob untagged = new(JobKeys.IdOf("mail", "order-1"), DateTimeOffset.FromUnixTimeSeconds(1), default) { TraceState = Stored };
        StoredJob job = StoredJob.FromBytes(untagged.Encode());
        Assert.Equal((new JobTag('k', 255), "vendor=1"), (job.Tag, job.TraceState));
        Assert.Equal(untagged.Encode(), job.Encode());
        Assert.Equal(JobKeys.IdOf("1e96f0057ff28a42847a499d65cd9ff2", "1000/255"), job.IdempotencyKey);
        Assert.Equal(default, StoredJob.FromBytes((untagged with { Id = Guid.Empty }).Encode()).Tag);
    }

    [Fact]
    public async Task A_key_without_an_unfinished_job_needs_no_search()
    {
        await AddAsync("done");
        _ = StartWorker(handler: static (_, _) => Task.CompletedTask);
        await UntilStatusAsync();
        await BreakAsync("dead");
        Assert.False(await Queue.CancelJobAsync(Queue.GetJobId("done"), Token));
        Assert.False(await Queue.CancelJobAsync(Queue.GetJobId("unused"), Token));
        await Assert.ThrowsAnyAsync<GridException>(() => Queue.CancelJobAsync(Guid.CreateVersion7(), Token));
    }

    [Fact]
    public async Task Jobs_with_the_same_due_time_need_no_search()
    {
        await Task.WhenAll(Enumerable.Range(0, 300).Select(i => AddAsync($"{i}", Pause)));
        await BreakAsync("jobs");
        for (int i = 0; i < 300; i += 7)
            Assert.True(await Queue.CancelJobAsync(Queue.GetJobId($"{i}"), Token));
    }

    [Theory]
    [InlineData(-30)]
    [InlineData(0)]
    [InlineData(30)]
    public async Task A_ready_job_is_found_from_its_time_even_if_the_clocks_differ(int skewMs)
    {
        // A search from the start of the queue would find this job first.
        StoredJob decoy = new(Queue.GetJobId("300"), DateTimeOffset.UnixEpoch, default);
        await Queue.Store.Jobs.AppendAsync(decoy.Encode(), cancellationToken: Token);
        DateTimeOffset start = Time.GetUtcNow();
        for (int i = 1; i < 350; i++)
        {
            Time.Advance(TimeSpan.FromMilliseconds(1));
            await AddAsync($"{i}");
        }

        await Queue.Store.Keys.MarkerOf(decoy.Id).IncrementAsync(JobKeys.DueField, skewMs, default, Token);
        Assert.Equal(start.AddMilliseconds(300), (await Queue.GetJobAsync(decoy.Id, Token))?.EnqueuedAt);
    }

    [Fact]
    public async Task A_marker_follows_its_job()
    {
        await AddAsync("key");
        _ = StartWorker(new() { MaxAttempts = 2 });
        await FailAsync();
        await UntilStatusAsync(delayed: 1);
        await ExpectAsync(JobStage.Queued);
        Time.Advance(TimeSpan.FromSeconds(2));
        Attempt second = await NextAsync();
        await ExpectAsync(JobStage.Queued);
        second.Outcome.SetException(new IOException());
        await UntilStatusAsync(dead: 1);
        await ExpectAsync(JobStage.DeadLetter);
        await ReplayAsync();
        await ExpectAsync(JobStage.Queued);

        async Task ExpectAsync(JobStage stage)
        {
            JobInfo job = (await Queue.GetJobAsync(Queue.GetJobId("key"), Token))!;
            Assert.Equal(new JobMarker(stage, job.DueAt.ToUnixTimeMilliseconds()), await Queue.Store.Keys.ReadAsync(job.Id, Token));
        }
    }

    [Fact]
    public async Task Jobs_that_an_older_worker_has_scheduled_or_moved_are_still_found()
    {
        StoredJob occurrence = new(JobKeys.IdOf(Queue.Name, "\0report\01000"), Time.GetUtcNow(), default);
        await Queue.Store.Jobs.AppendAsync(occurrence.Encode(), cancellationToken: Token);
        await AddAsync("moved", Pause);
        byte[] moved = (await Queue.Store.Delayed.RangeByRankAsync(cancellationToken: Token))[0].Member;
        await Queue.Store.Delayed.IncrementAsync(moved, 1000, default, Token);
        Assert.True(await Queue.CancelJobAsync(occurrence.Id, Token));
        Assert.True(await Queue.CancelJobAsync(Queue.GetJobId("moved"), Token));
    }

    private async Task AddAsync(string key, TimeSpan delay = default) => await Queue.TryEnqueueAsync(key, new Mail(key), delay, Token);

    /// <summary>Gives one of the queue's collections the wrong type, so that a search fails.</summary>
    private async Task BreakAsync(string key) =>
        await Store.GetKeyspace<string, string>(Queue.KeyspaceName).SetAsync($"{{{Queue.Name}}}:{key}", "", cancellationToken: Token);

    private async Task<Guid> FailAsync()
    {
        Attempt attempt = await NextAsync();
        attempt.Outcome.SetException(new IOException());
        return attempt.Job.IdempotencyKey;
    }

    private async Task ReplayAsync()
    {
        await UntilStatusAsync(dead: 1);
        await Queue.ReplayDeadLetterAsync((await Queue.GetDeadLettersAsync(cancellationToken: Token))[0].Id, Token);
    }
}

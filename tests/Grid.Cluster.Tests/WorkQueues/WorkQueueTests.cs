using System.Collections.Concurrent;
using System.Diagnostics;
using Grid.Client;
using Grid.WorkQueues;
using Xunit;

namespace Grid.Cluster.Tests.WorkQueues;

public sealed class WorkQueueTests : QueueTest
{
    [Fact]
    public async Task Competing_workers_process_each_ready_or_delayed_job_once()
    {
        Guid[] sent = await Task.WhenAll(Enumerable.Range(0, 1000).Select(i => EnqueueAsync($"{i}", TimeSpan.FromSeconds(i % 2))));
        ConcurrentQueue<Guid> handled = new();
        Time.Advance(TimeSpan.FromSeconds(1));
        for (int i = 0; i < 3; i++)
            _ = StartWorker(new() { MaxConcurrency = 250 }, (job, _) => Task.Run(() => handled.Enqueue(job.Id), Token));

        await UntilStatusAsync();
        Assert.Equal(sent.Order(), handled.Order());
    }

    [Fact]
    public async Task The_status_shows_lag_and_age_without_a_worker()
    {
        Assert.Equal(default, await Queue.GetStatusAsync(Token));
        await EnqueueAsync("soon", TimeSpan.FromMinutes(1));
        await EnqueueAsync("later", TimeSpan.FromHours(1));
        Time.Advance(TimeSpan.FromMinutes(3));
        await EnqueueAsync("now");
        Assert.Equal(new WorkQueueStatus(2, 0, 1, 0, TimeSpan.FromMinutes(2)), await Queue.GetStatusAsync(Token));
    }

    [Fact]
    public async Task A_delayed_job_runs_only_when_it_is_due()
    {
        await EnqueueAsync("later", TimeSpan.FromHours(1));
        Time.Advance(TimeSpan.FromMinutes(59));
        await Queue.Store.PromoteAsync(Token);
        await UntilStatusAsync(delayed: 1);
        _ = StartWorker();
        Time.Advance(TimeSpan.FromMinutes(1));
        Assert.Equal("later", (await NextAsync()).Job.Value.To);
    }

    [Fact]
    public async Task A_job_is_enqueued_only_if_its_transaction_commits()
    {
        IKeyspace<string, int> orders = Store.GetKeyspace<string, int>("orders");
        await Assert.ThrowsAsync<InvalidOperationException>(() => RunAsync(commits: false));
        await UntilStatusAsync();
        await RunAsync(commits: true);
        await UntilStatusAsync(ready: 1, delayed: 1);
        Assert.True(await orders.ExistsAsync("ada", cancellationToken: Token));

        Task RunAsync(bool commits) => Store.RunTransactionAsync(
            transaction =>
            {
                transaction.Set(orders, "ada", 1);
                Queue.Enqueue(transaction, new Mail("receipt"));
                Queue.Enqueue(transaction, new Mail("survey"), TimeSpan.FromDays(1));
                return commits ? Task.CompletedTask : throw new InvalidOperationException();
            },
            cancellationToken: Token).AsTask();
    }

    [Fact]
    public async Task A_failing_job_backs_off_becomes_a_dead_letter_and_is_replayed_once()
    {
        Guid id = await EnqueueAsync("ada");
        _ = StartWorker(new() { MaxAttempts = 3 });
        for (int number = 1; number <= 3; number++)
        {
            Attempt attempt = await NextAsync();
            Assert.Equal((id, number), (attempt.Job.Id, attempt.Job.Attempt));
            attempt.Outcome.SetException(new IOException("No route."));
            if (number == 3)
                break;
            await UntilStatusAsync(delayed: 1);
            double due = Assert.Single(await Queue.Store.Delayed.RangeByRankAsync(cancellationToken: Token)).Score;
            Assert.InRange(due - Time.GetUtcNow().ToUnixTimeMilliseconds(), 500 * number, 1000 * number);
            Time.Advance(TimeSpan.FromSeconds(number));
        }

        await UntilStatusAsync(dead: 1);
        DeadLetter letter = Assert.Single(await Queue.GetDeadLettersAsync(cancellationToken: Token));
        Assert.Equal((id, 3, "IOException: No route."), (letter.JobId, letter.Attempts, letter.Error));
        Assert.Contains("   at ", letter.ErrorDetails, StringComparison.Ordinal);
        Assert.Single(await Task.WhenAll(Enumerable.Range(0, 8).Select(_ => Queue.ReplayDeadLetterAsync(letter.Id, Token))), true);
        Job<Mail> replayed = (await NextAsync()).Job;
        Assert.Equal((id, 1), (replayed.Id, replayed.Attempt));
        await UntilStatusAsync(running: 1);
    }

    [Fact]
    public async Task Unreadable_jobs_become_dead_letters_with_their_bytes()
    {
        await Store.GetWorkQueue<string>(Queue.Name).EnqueueAsync("not json", cancellationToken: Token);
        await Queue.Store.Jobs.AppendAsync([1, 0, 3], cancellationToken: Token);
        Time.Advance(new WorkerOptions().UnreadableJobTimeout);
        await EnqueueAsync("ada");
        _ = StartWorker(new() { MaxConcurrency = 1 });
        (await NextAsync()).Outcome.SetResult();

        await UntilStatusAsync(dead: 2);
        IReadOnlyList<DeadLetter> letters = await Queue.GetDeadLettersAsync(cancellationToken: Token);
        Assert.Equal("not json"u8.ToArray(), letters[0].Payload.ToArray());
        Assert.StartsWith("The payload could not be read as Mail", letters[0].Error, StringComparison.Ordinal);
        Assert.Equal([1, 0, 3], letters[1].Payload.ToArray());
        Assert.True(await Queue.DeleteDeadLetterAsync(letters[0].Id, Token));
        Assert.False(await Queue.DeleteDeadLetterAsync(letters[0].Id, Token));
        await UntilStatusAsync(dead: 1);
    }

    [Fact]
    public async Task Invalid_input_is_refused()
    {
        Assert.Throws<ArgumentException>(() => Store.GetWorkQueue<Mail>("a{b}"));
        await Assert.ThrowsAsync<ArgumentOutOfRangeException>(() => StartWorker(new() { MaxConcurrency = 0 }));
        await Assert.ThrowsAsync<ArgumentOutOfRangeException>(() => EnqueueAsync("ada", TimeSpan.FromSeconds(-1)));
        await Assert.ThrowsAsync<ArgumentException>(() => EnqueueAsync(new string('x', WorkQueue.MaxPayloadBytes)));
    }

    [Fact]
    public async Task A_queue_cannot_be_made_to_evict()
    {
        KeyspaceSettings evicting = new() { Eviction = KeyspaceEviction.LeastRecentlyUsed };
        GridException error =
            await Assert.ThrowsAsync<GridException>(() => Store.ConfigureKeyspaceAsync(Queue.KeyspaceName, evicting, Token).AsTask());
        Assert.Contains("a lost job never runs", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_full_queue_refuses_producers_and_still_drains()
    {
        await Store.ConfigureKeyspaceAsync(Queue.KeyspaceName, new() { BytesMax = 1 << 20 }, Token);
        await Assert.ThrowsAsync<GridOverloadedException>(async () =>
        {
            for (int i = 0; i < 10_000; i++)
                await EnqueueAsync(new string('x', 2000));
        });
        _ = StartWorker(handler: static (_, _) => Task.CompletedTask);
        await UntilStatusAsync();
    }

    [Fact]
    public async Task A_trace_leads_from_the_producer_to_the_handler()
    {
        using ActivityListener listener = new()
        {
            ShouldListenTo = static source => source.Name == "Grid",
            Sample = (ref options) =>
                options.Name.EndsWith(Queue.Name, StringComparison.Ordinal) ? ActivitySamplingResult.AllDataAndRecorded : default,
        };
        ActivitySource.AddActivityListener(listener);
        TaskCompletionSource<Activity?> seen = new();
        _ = StartWorker(handler: (_, _) => Task.FromResult(seen.TrySetResult(Activity.Current)));
        using Activity request = new Activity("request").Start();
        await EnqueueAsync("ada");

        Activity? span = await seen.Task.WaitAsync(Until.Limit, Token);
        Assert.Equal((request.TraceId, ActivityKind.Consumer), (span?.TraceId, span?.Kind));
    }

    [Fact]
    public async Task A_job_of_the_maximum_size_can_be_delayed_and_become_a_dead_letter()
    {
        await EnqueueAsync(new string('x', WorkQueue.MaxPayloadBytes - """{"to":""}""".Length), TimeSpan.FromSeconds(1));
        Time.Advance(TimeSpan.FromSeconds(1));
        _ = StartWorker(handler: static (_, _) => throw new JobRejectedException("Too long."));
        await UntilStatusAsync(dead: 1);
        Assert.Equal(WorkQueue.MaxPayloadBytes, Assert.Single(await Queue.GetDeadLettersAsync(cancellationToken: Token)).Payload.Length);
    }
}

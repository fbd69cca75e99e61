using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using Grid.Client;
using Grid.Formats.Operations;
using Grid.WorkQueues;
using Grid.WorkQueues.Storage;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace Grid.Cluster.Tests.WorkQueues;

public sealed class WorkerTests : QueueTest
{
    [Fact]
    public async Task A_worker_holds_no_more_jobs_than_its_concurrency()
    {
        await Task.WhenAll(Enumerable.Range(0, 5).Select(i => EnqueueAsync($"{i}")));
        _ = StartWorker(new() { MaxConcurrency = 2 });
        await UntilStatusAsync(ready: 3, running: 2);
        (await NextAsync()).Outcome.SetResult();
        await UntilStatusAsync(ready: 2, running: 2);
    }

    [Fact]
    public async Task A_job_wakes_only_one_of_many_idle_workers()
    {
        _ = StartWorker();
        long withOne = await CountLookupsAsync();
        for (int i = 1; i < 30; i++)
            _ = StartWorker();
        await CountLookupsAsync();
        Assert.InRange(await CountLookupsAsync(), 1, 5 * withOne);

        async Task<long> CountLookupsAsync()
        {
            IKeyspace keyspace = Store.GetKeyspace(Queue.KeyspaceName);
            KeyspaceCounts before = await keyspace.GetStatisticsAsync(cancellationToken: Token);
            for (int i = 0; i < 30; i++)
            {
                await EnqueueAsync("ada");
                (await NextAsync()).Outcome.SetResult();
            }

            KeyspaceCounts after = await keyspace.GetStatisticsAsync(cancellationToken: Token);
            return after.Hits + after.Misses - before.Hits - before.Misses;
        }
    }

    [Fact]
    public async Task Idle_workers_share_a_backlog_and_take_over_from_one_that_stops()
    {
        using CancellationTokenSource stopFirst = new();
        Task first = Queue.RunWorkerAsync(static (_, _) => Task.CompletedTask, stoppingToken: stopFirst.Token);
        await EnqueueAsync("for the first");
        await UntilStatusAsync();
        for (int i = 0; i < 5; i++)
            _ = StartWorker(new() { MaxConcurrency = 1 });
        await stopFirst.CancelAsync();
        await Until.OverAsync("the first worker", first);
        await Task.WhenAll(Enumerable.Range(0, 7).Select(i => EnqueueAsync($"{i}")));
        await UntilStatusAsync(ready: 2, running: 5);
    }

    [Fact]
    public async Task Renewals_keep_a_job_beyond_the_visibility_timeout()
    {
        await EnqueueAsync("ada");
        _ = StartWorker();
        Attempt attempt = await NextAsync();
        GridHash<string, string> lease = await GetLeaseAsync();
        for (int i = 0; i < 5; i++)
        {
            ulong version = await lease.GetVersionAsync(cancellationToken: Token);
            Time.Advance(TimeSpan.FromSeconds(10));
            await Until.AnswersAsync("the lease is renewed", async () => await lease.GetVersionAsync(cancellationToken: Token) > version);

            // The worker has seen the reply once it takes another job.
            await EnqueueAsync("probe");
            (await NextAsync()).Outcome.SetResult();
            await UntilStatusAsync(running: 1);
        }

        Assert.False(attempt.Canceled.IsCancellationRequested);
        attempt.Outcome.SetResult();
        await UntilStatusAsync();
    }

    [Fact]
    public async Task A_worker_that_does_not_know_of_its_lost_lease_cannot_settle_a_job()
    {
        await EnqueueAsync("ada");
        _ = StartWorker(new() { MaxAttempts = 1 });
        Attempt stale = await NextAsync();
        await (await GetLeaseAsync()).DeleteAsync(cancellationToken: Token);
        stale.Outcome.SetException(new IOException());
        await Until.TrueAsync("the loss is noticed", () => Log.Any(static line => line.Contains("lost its", StringComparison.Ordinal)));
        Assert.Empty(await Queue.GetDeadLettersAsync(cancellationToken: Token));

        Time.Advance(TimeSpan.FromSeconds(10));
        Attempt next = await NextAsync();
        Assert.Equal((stale.Job.Id, 2), (next.Job.Id, next.Job.Attempt));
    }

    [Fact]
    public async Task A_renewal_finds_the_jobs_that_are_pending_without_the_workers_knowledge()
    {
        await EnqueueAsync("running");
        _ = StartWorker(new() { MaxConcurrency = 1 });
        Attempt running = await NextAsync();

        // This is the state after the cluster has lost a settlement.
        await EnqueueAsync("forgotten");
        string worker = Assert.Single(await Queue.Store.Group.GetConsumersAsync(cancellationToken: Token)).Name;
        await Queue.Store.Group.ReadAsync(worker, cancellationToken: Token);
        await UntilStatusAsync(running: 2);
        Time.Advance(TimeSpan.FromSeconds(10));

        await UntilStatusAsync(ready: 1, running: 1);
        running.Outcome.SetResult();
        Assert.Equal("forgotten", (await NextAsync()).Job.Value.To);
    }

    [Fact]
    public async Task Only_the_job_that_kills_its_worker_becomes_a_dead_letter()
    {
        await EnqueueAsync("before");
        Guid poison = await EnqueueAsync("poison");
        await EnqueueAsync("after");
        _ = StartWorker(new() { MaxAttempts = 1 });
        Attempt[] lost = [await NextAsync(), await NextAsync(), await NextAsync()];
        Time.Advance(Pause);
        await lost[0].UntilCanceledAsync();

        Attempt before = await NextAsync();
        Assert.Equal("before", before.Job.Value.To);
        before.Outcome.SetResult();
        Assert.Equal(poison, (await NextAsync()).Job.Id);
        Time.Advance(Pause);
        Attempt after = await NextAsync();
        Assert.Equal(("after", 2), (after.Job.Value.To, after.Job.Attempt));
        after.Outcome.SetResult();

        await UntilStatusAsync(dead: 1);
        Assert.Equal(poison, Assert.Single(await Queue.GetDeadLettersAsync(cancellationToken: Token)).JobId);
    }

    [Fact]
    public async Task An_attempt_fails_at_its_timeout_even_if_the_handler_ignores_it()
    {
        await EnqueueAsync("ada");
        _ = StartWorker(new() { MaxAttempts = 1, JobTimeout = TimeSpan.FromSeconds(2) });
        Attempt attempt = await NextAsync();
        Time.Advance(TimeSpan.FromSeconds(2));
        await attempt.UntilCanceledAsync();
        await UntilStatusAsync(dead: 1);
    }

    [Fact]
    public async Task A_handler_that_ignores_its_timeout_is_reported_and_loses_its_slot()
    {
        await EnqueueAsync("ada");
        await EnqueueAsync("bob");
        _ = StartWorker(new() { MaxAttempts = 1, MaxConcurrency = 1, JobTimeout = TimeSpan.FromSeconds(1) });
        for (int stuck = 1; stuck <= 2; stuck++)
        {
            await NextAsync();
            Time.Advance(TimeSpan.FromSeconds(1));
            await UntilStatusAsync(ready: 2 - stuck, dead: stuck);
            Time.Advance(TimeSpan.FromSeconds(3));
            await Until.TrueAsync("it is reported", () => Log.Any(line => line.Contains($"use {2 - stuck} of its 1", StringComparison.Ordinal)));
        }
    }

    [Fact]
    public async Task Back_pressure_and_a_job_of_a_newer_shape_cost_no_attempt()
    {
        await Store.GetWorkQueue<int[]>(Queue.Name).EnqueueAsync([1], cancellationToken: Token);
        await EnqueueAsync("ada");
        _ = StartWorker(new() { MaxAttempts = 1 }, static (_, _) => throw new AggregateException(new GridOverloadedException("Full.")));
        await UntilStatusAsync(delayed: 2);
        Assert.All(await Queue.GetWaitingJobsAsync(2, Token), static job => Assert.Equal(0, job.Attempts));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_stopping_worker_finishes_jobs_and_returns_the_rest_without_using_an_attempt(bool isWrapped)
    {
        await Task.WhenAll(Enumerable.Range(0, 3).Select(i => EnqueueAsync($"{i}")));
        Task worker = StartWorker(new() { MaxConcurrency = 2 });
        Attempt quick = await NextAsync();
        Attempt slow = await NextAsync();
        await Stopping.CancelAsync();
        quick.Outcome.SetResult();
        await UntilStatusAsync(ready: 1, running: 1);
        Assert.False(slow.Canceled.IsCancellationRequested);

        Time.Advance(TimeSpan.FromSeconds(20));
        await slow.UntilCanceledAsync();
        slow.Outcome.SetException(isWrapped ? new IOException("The command was aborted.") : new OperationCanceledException(slow.Canceled));
        await Until.OverAsync("the worker", worker);
        await UntilStatusAsync(ready: 2);
        GridStreamEntry<byte[]>[] entries = await Queue.Store.Jobs.RangeAsync(cancellationToken: Token);
        Assert.All(entries, static entry => Assert.Equal(0, StoredJob.From(entry).Attempts));
    }

    [Fact]
    public async Task A_worker_counts_its_attempts_by_outcome()
    {
        await using ServiceProvider services = new ServiceCollection().AddMetrics().BuildServiceProvider();
        IMeterFactory meters = services.GetRequiredService<IMeterFactory>();
        ConcurrentQueue<string> counted = new();
        using MeterListener listener = new();
        listener.InstrumentPublished = (instrument, _) =>
        {
            if (instrument.Meter.Scope == meters)
                listener.EnableMeasurementEvents(instrument);
        };
        listener.SetMeasurementEventCallback<long>((instrument, count, tags, _) =>
            counted.Enqueue($"{instrument.Name} {tags[1].Value} {count}"));
        listener.Start();
        foreach (string to in (string[])["ada", "failing", "rejected"])
            await EnqueueAsync(to);

        Task worker = Store.GetWorkQueue<Mail>(Queue.Name, new() { MeterFactory = meters }).RunWorkerAsync(
            static (job, _) => job.Value.To switch
            {
                "failing" => throw new IOException(),
                "rejected" => throw new JobRejectedException("No."),
                _ => Task.CompletedTask,
            },
            stoppingToken: Stopping.Token);
        await UntilStatusAsync(delayed: 1, dead: 1);
        await Stopping.CancelAsync();
        await Until.OverAsync("the worker", worker);

        Assert.Equal(
            ["grid.queue.attempts completed 1", "grid.queue.attempts dead_lettered 1", "grid.queue.attempts retried 1"], counted.Order());
    }

    private async Task<GridHash<string, string>> GetLeaseAsync() =>
        Queue.Store.LeaseOf(Assert.Single(await Queue.Store.Group.GetConsumersAsync(cancellationToken: Token)).Name);
}

using System.Globalization;
using Grid.Admin.Queues;
using Grid.Client;
using Grid.WorkQueues;
using Grid.WorkQueues.Storage;
using Xunit;

namespace Grid.Cluster.Tests.WorkQueues;

public sealed class RecurringJobTests : QueueTest
{
    private static readonly JobSchedule Hourly = new("0 * * * *");

    [Theory]
    [InlineData(MissedOccurrences.RunOnce, "1 4")]
    [InlineData(MissedOccurrences.RunAll, "1 2 3 4")]
    [InlineData(MissedOccurrences.Skip, "4")]
    public async Task Competing_workers_enqueue_each_occurrence_once_by_the_rule_for_missed_ones(MissedOccurrences missed, string hours)
    {
        await SetAsync(Hourly with { Missed = missed });
        Time.Advance(TimeSpan.FromHours(3.5));

        // A restarted application registers its schedule again, here with another value.
        await Queue.SetRecurringJobAsync("report", new Mail("bob"), Hourly with { Missed = missed }, Token);
        await CompeteAsync();
        Time.Advance(TimeSpan.FromHours(0.5));
        await CompeteAsync();
        Assert.Equal(hours, string.Join(' ', (await Queue.GetWaitingJobsAsync(100, Token)).Select(static job => job.EnqueuedAt.Hour)));
        Assert.Equal(5, Assert.Single(await Queue.GetRecurringJobsAsync(Token)).NextAt.Hour);
    }

    [Fact]
    public async Task An_occurrence_that_is_on_time_is_not_merged_with_missed_ones()
    {
        await SetAsync(Hourly);
        Time.Advance(TimeSpan.FromHours(3));
        await CompeteAsync();
        Assert.Equal([1, 3], (await Queue.GetWaitingJobsAsync(100, Token)).Select(static job => job.EnqueuedAt.Hour));
    }

    [Fact]
    public async Task A_worker_runs_a_schedule_unless_it_is_paused_or_removed()
    {
        await SetAsync(Hourly);
        await Queue.PauseAsync(Token);
        Time.Advance(TimeSpan.FromHours(1));
        await CompeteAsync();
        Assert.Empty(await Queue.GetWaitingJobsAsync(1, Token));
        await Queue.ResumeAsync(Token);
        _ = StartWorker();
        (await NextAsync()).Outcome.SetResult();
        await UntilStatusAsync();

        Assert.True(await Queue.RemoveRecurringJobAsync("report", Token));
        Time.Advance(TimeSpan.FromHours(1));
        await CompeteAsync();
        await UntilStatusAsync();
    }

    [Fact]
    public async Task An_overdue_schedule_counts_in_the_lag_and_the_age()
    {
        await SetAsync(Hourly with { Missed = MissedOccurrences.RunAll });
        Assert.Equal(default, await Queue.GetStatusAsync(Token));
        Time.Advance(TimeSpan.FromHours(301));
        Assert.Equal(new WorkQueueStatus(1, 0, 0, 0, TimeSpan.FromHours(300)), await Queue.GetStatusAsync(Token));
        _ = StartWorker(new() { MaxConcurrency = 300 }, static (_, _) => Task.CompletedTask);
        await UntilStatusAsync();
        Assert.Equal(10, Assert.Single(await Queue.GetRecurringJobsAsync(Token)).LastRuns.Count);
    }

    [Theory]
    [InlineData(MissedOccurrences.RunAll, "01:00 02:00 03:05 04:10")]
    [InlineData(MissedOccurrences.RunOnce, "01:00")]
    [InlineData(MissedOccurrences.Skip, "")]
    public async Task Changed_times_apply_only_from_the_change_on(MissedOccurrences missed, string expected)
    {
        await SetAsync(Hourly with { Missed = missed });
        Time.Advance(TimeSpan.FromHours(2.5));
        foreach (string cron in new[] { "5 * * * *", "10 * * * *" })
        {
            JobSchedule changed = new(cron) { Missed = missed };
            await SetAsync(changed);
            await SetAsync(changed with { TimeZone = "Etc/UTC" });
            await Queue.SetRecurringJobAsync("report", new Mail("bob"), changed with { TimeZone = "Etc/UTC" }, Token);
            Time.Advance(TimeSpan.FromHours(1));
        }

        await CompeteAsync();
        IReadOnlyList<JobInfo> jobs = await Queue.GetWaitingJobsAsync(100, Token);
        Assert.Equal(expected, string.Join(' ', jobs.Select(static job => $"{job.EnqueuedAt:HH:mm}")));
        Assert.Equal("05:10", $"{Assert.Single(await Queue.GetRecurringJobsAsync(Token)).NextAt:HH:mm}");
    }

    [Theory]
    [InlineData(MissedOccurrences.RunAll, new[] { 1, 2, 3, 4 })]
    [InlineData(MissedOccurrences.RunOnce, new[] { 1, 2 })]
    [InlineData(MissedOccurrences.Skip, new[] { 1, 4 })]
    public async Task Without_overlap_occurrences_wait_visibly_and_follow_the_rule_for_missed_ones(MissedOccurrences missed, int[] hours)
    {
        await SetAsync(Hourly with { Missed = missed, PreventOverlap = true });
        for (int hour = 1; hour <= 4; hour++)
        {
            Time.Advance(TimeSpan.FromHours(1));
            await CompeteAsync();
        }

        _ = StartWorker(new() { RetryDelay = TimeSpan.Zero });
        foreach (int hour in hours)
        {
            (await NextAsync()).Outcome.SetException(new IOException());
            Attempt retry = await NextAsync();
            Assert.Equal((hour, 2), (retry.Job.EnqueuedAt.Hour, retry.Job.Attempt));
            await CompeteAsync();
            await Assert.ThrowsAsync<GridConflictException>(TriggerAsync);
            await UntilStatusAsync(ready: hour == hours[^1] ? 0 : 1, running: 1);
            retry.Outcome.SetResult();
        }

        await UntilStatusAsync();
    }

    [Fact]
    public async Task Every_end_of_a_triggered_job_is_recorded_and_admits_the_next()
    {
        Assert.Null(await Queue.TriggerRecurringJobAsync("report", Token));
        await SetAsync(Hourly with { PreventOverlap = true });
        Assert.True(await Queue.CancelJobAsync(await TriggerAsync(), Token));
        _ = StartWorker();
        await TriggerAsync();
        (await NextAsync()).Outcome.SetException(new JobRejectedException("No."));
        await UntilStatusAsync(dead: 1);

        await TriggerAsync();
        await Queue.AbortJobAsync((await NextAsync()).Job.Id, Token);
        await Assert.ThrowsAsync<GridConflictException>(TriggerAsync);
        Time.Advance(TimeSpan.FromSeconds(6));
        Guid last = await TriggerAsync();
        (await NextAsync()).Outcome.SetResult();
        await UntilStatusAsync(dead: 1);

        RecurringJob report = Assert.Single(await Queue.GetRecurringJobsAsync(Token));
        Assert.Equal("Completed Canceled Failed Canceled", string.Join(' ', report.LastRuns.Select(static run => run.Outcome)));
        Assert.Equal((last, Time.GetUtcNow()), (report.LastRuns[0].JobId, report.LastRuns[0].FinishedAt));
        Assert.Equal(("No.", 1), (report.LastRuns[2].LastError, report.NextAt.Hour));
    }

    [Fact]
    public async Task A_job_that_times_out_holds_back_its_schedule_while_its_handler_stops()
    {
        await SetAsync(Hourly with { PreventOverlap = true });
        await TriggerAsync();
        _ = StartWorker(new() { MaxAttempts = 1, JobTimeout = TimeSpan.FromSeconds(2) });
        Attempt attempt = await NextAsync();
        await EnqueueAsync("ada");
        await NextAsync();

        // Both attempts time out together, and only the plain job ends at once.
        Time.Advance(TimeSpan.FromSeconds(2));
        await UntilStatusAsync(running: 1, dead: 1);
        await Assert.ThrowsAsync<GridConflictException>(TriggerAsync);
        attempt.Outcome.SetResult();
        await UntilStatusAsync(dead: 2);
    }

    [Fact]
    public async Task A_worker_renews_the_marker_of_an_aborted_job_whose_handler_still_runs()
    {
        await SetAsync(Hourly with { PreventOverlap = true });
        Guid id = await TriggerAsync();
        _ = StartWorker();
        await NextAsync();
        await Queue.AbortJobAsync(id, Token);

        // Without an expiry, the marker outlasts a slow worker, and only a renewal changes it.
        GridHash<string, long> marker = Queue.Store.Keys.MarkerOf(id);
        await marker.PersistAsync(default, Token);
        ulong version = await marker.GetVersionAsync(default, Token);
        await Until.AnswersAsync("the marker is renewed", async () =>
        {
            Time.Advance(TimeSpan.FromMilliseconds(100));
            return await marker.GetVersionAsync(default, Token) != version;
        });
    }

    [Fact]
    public async Task A_job_that_an_older_worker_has_finished_does_not_hold_back_its_schedule()
    {
        await SetAsync(Hourly with { PreventOverlap = true });
        await TriggerAsync();
        await Queue.Store.Jobs.TrimAsync(0, default, Token);
        Assert.Equal(await TriggerAsync(), Assert.Single(await Queue.GetWaitingJobsAsync(2, Token)).Id);
    }

    [Fact]
    public async Task An_operator_learns_that_a_triggered_job_waits_and_outlasts_its_schedule()
    {
        InspectedJobs jobs = new(Store, Queue.Name, Token);
        await SetAsync(Hourly);
        Assert.Null((await jobs.TriggerAsync("report")).Warning);
        await jobs.PauseAsync();
        Assert.Contains("paused", (await jobs.TriggerAsync("report")).Warning, StringComparison.Ordinal);
        Assert.Contains("still run", (await jobs.UnscheduleAsync("report")).Warning, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Details_and_outcomes_keep_their_stored_form()
    {
        byte[] details = [1, 1, 7, .. "@hourly"u8, 3, .. "UTC"u8, 0x80, 0xEE, 0x36, 0, 0, 0, 0, 0];
        var stored = StoredSchedule.Decode(new StoredSchedule(new JobSchedule("@daily"), default).Encode(), details);
        Assert.Equal((true, 1), (stored.Schedule.PreventOverlap, stored.NextAfter(DateTimeOffset.UnixEpoch).Hour));
        Assert.Equal(details, stored.EncodeDetails());

        GridStream<byte[]> runs = Store.GetKeyspace(Queue.KeyspaceName).GetStream<byte[]>($"{{{Queue.Name}}}:runs:845e91831319e89c");
        await runs.AppendAsync(new StoredJob(Guid.Empty, Time.GetUtcNow(), new byte[] { 1 }).Encode(), cancellationToken: Token);
        Assert.Equal(JobRunOutcome.Failed, Assert.Single(await Queue.Store.Runs.GetLatestAsync("report", Token)).Outcome);
    }

    [Theory]
    [InlineData("30 2 * * *", "2026-03-28T12:00Z", "29 01:00, 30 00:30")]
    [InlineData("30 2 * * *", "2026-10-24T12:00Z", "25 00:30, 26 01:30")]
    [InlineData("30 * * * *", "2026-10-25T00:00Z", "25 00:30, 25 01:30")]
    public void Daylight_saving_time_neither_drops_nor_repeats_a_daily_job(string cron, string after, string expectedUtc)
    {
        StoredSchedule schedule = new(new JobSchedule(cron) { TimeZone = "Europe/Paris" }, default);
        DateTimeOffset first = schedule.NextAfter(DateTimeOffset.Parse(after, CultureInfo.InvariantCulture)).ToUniversalTime();
        Assert.Equal(expectedUtc, $"{first:dd HH:mm}, {schedule.NextAfter(first).UtcDateTime:dd HH:mm}");
    }

    [Theory]
    [InlineData("every day", "UTC", "invalid format")]
    [InlineData("0 0 30 2 *", "UTC", "never occurs")]
    [InlineData("0 50 2 18 6 ? 2030", "UTC", "A year is not supported")]
    [InlineData("@daily", "Nowhere/Town", "not found")]
    public async Task An_invalid_schedule_is_refused(string cron, string zone, string reason)
    {
        Exception error = await Assert.ThrowsAsync<ArgumentException>(() => SetAsync(new JobSchedule(cron) { TimeZone = zone }));
        Assert.Contains(reason, error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Schedules_and_the_IDs_of_keys_keep_their_stored_form()
    {
        byte[] golden = [1, 6, .. "@daily"u8, 3, .. "UTC"u8, 2, .. "{}"u8];
        Assert.Equal(new JobSchedule("@daily") { Missed = MissedOccurrences.Skip }, StoredSchedule.Decode(golden).Schedule);
        Assert.Equal(golden, StoredSchedule.Decode(golden).Encode());
        Assert.Equal("1e96f0057ff28a42847a499d65cd9ff2", $"{JobKeys.IdOf("mail", "order-1"):N}");
    }

    private Task SetAsync(JobSchedule schedule) => Queue.SetRecurringJobAsync("report", new Mail("ada"), schedule, Token);

    private async Task<Guid> TriggerAsync() => (await Queue.TriggerRecurringJobAsync("report", Token))!.Value;

    private async Task CompeteAsync() =>
        await Task.WhenAll(Enumerable.Range(0, 5).Select(_ => Queue.Store.Schedules.EnqueueDueAsync(static (_, error) => throw error, Token)));
}

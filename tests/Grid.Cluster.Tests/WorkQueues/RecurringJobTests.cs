using System.Globalization;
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

    private async Task CompeteAsync() =>
        await Task.WhenAll(Enumerable.Range(0, 5).Select(_ => Queue.Store.Schedules.EnqueueDueAsync(static (_, error) => throw error, Token)));
}

using System.CommandLine;
using Grid.Admin.Queues;
using Grid.Server.Terminals;

namespace Grid.Server.Commands.Queues;

/// <summary>The subcommands of <c>grid queue</c> for the jobs of a work queue.</summary>
internal static class JobCommands
{
    public static Command List()
    {
        Option<string?> id = new("--id") { Description = "Show only the job with this ID or key, in any state.", HelpName = "ID" };
        Option<int> limit = QueueOptions.CreateLimit("jobs");
        return CreateOptions().SetListing(
            new("jobs", "List waiting jobs: ID, state, due time, attempts, last error and payload.") { id, limit },
            call => Open(call).ListAsync(call.Parsed.GetValue(id), call.Parsed.GetValue(limit)),
            static job => [$"{job.Id}", job.State, QueueText.Time(job.DueAt), $"{job.Attempts}", job.LastError, job.Payload],
            limit);
    }

    public static Command Running()
    {
        Option<int> limit = QueueOptions.CreateLimit("jobs");
        return CreateOptions().SetListing(
            new("running", "List running jobs: ID, worker, duration, failed attempts, last error and payload.") { limit },
            call => Open(call).ListRunningAsync(call.Parsed.GetValue(limit)),
            static job => [$"{job.Id}", job.Worker, DurationOf(job), $"{job.Attempts}", job.LastError, job.Payload],
            limit);

        static string DurationOf(ShownRunningJob job) => Amounts.Seconds(TimeSpan.FromSeconds(job.DurationSeconds));
    }

    public static Command Cancel()
    {
        Argument<string> id = new("ID") { Description = "The job's ID or key." };
        Option<bool> ifWaiting = new("--if-waiting") { Description = "Refuse a job that is running, and let it finish." };
        return CreateOptions().SetChange(
            new("cancel", "Delete a waiting or running job. A running handler's token is canceled.") { id, ifWaiting },
            "Canceled the job.",
            call => call.Parsed.GetValue(ifWaiting)
                ? Open(call).CancelWaitingAsync(call.Parsed.GetRequiredValue(id))
                : Open(call).CancelAsync(call.Parsed.GetRequiredValue(id)));
    }

    public static Command Schedules() => CreateOptions().SetListing(
        new("schedules", "List recurring jobs: name, cron expression, time zone, rule for missed occurrences and next time."),
        static call => Open(call).ListSchedulesAsync(),
        static one => [one.Name, one.Cron, one.TimeZone, one.Missed, QueueText.Time(one.NextAt)]);

    public static Command History()
    {
        Argument<string> name = CreateScheduleArgument();
        return CreateOptions().SetListing(
            new("history", "List a recurring job's last runs: ID, outcome, scheduled time, end, failed attempts and last error.") { name },
            call => Open(call).ListRunsAsync(call.Parsed.GetRequiredValue(name)),
            CellsOf);

        static string?[] CellsOf(ShownRun run) =>
            [$"{run.Id}", run.Outcome, QueueText.Time(run.ScheduledAt), QueueText.Time(run.FinishedAt), $"{run.Attempts}", run.LastError];
    }

    public static Command Trigger()
    {
        Argument<string> name = CreateScheduleArgument();
        return CreateOptions().SetChange(
            new("trigger", "Run a recurring job now. Its next occurrence does not change.") { name },
            "Added a job.",
            call => Open(call).TriggerAsync(call.Parsed.GetRequiredValue(name)));
    }

    public static Command Unschedule()
    {
        Argument<string> name = CreateScheduleArgument();
        return CreateOptions().SetChange(
            new("unschedule", "Delete a recurring job.") { name },
            "Deleted the recurring job.",
            call => Open(call).UnscheduleAsync(call.Parsed.GetRequiredValue(name)));
    }

    public static Command Pause() => CreateOptions().SetChange(
        new("pause", "Stop workers from receiving jobs."), "Paused the queue. Running jobs continue.", static call => Open(call).PauseAsync());

    public static Command Resume() => CreateOptions().SetChange(
        new("resume", "Let workers receive jobs again."), "Resumed the queue.", static call => Open(call).ResumeAsync());

    private static Argument<string> CreateScheduleArgument() => new("SCHEDULE") { Description = "The name of the recurring job." };

    private static QueueOptions CreateOptions() => new(onlyKind: QueueName.Jobs);

    private static InspectedJobs Open(QueueCall call) => new(call.Grid, call.Name, call.Cancellation);
}

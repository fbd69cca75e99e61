using Grid.Client;
using Grid.Client.Contracts.Operator;

namespace Grid.Following.Links;

/// <summary>Carries out an operator's requests on the silo that runs a link.</summary>
/// <remarks>It only stores decisions. The runner completes them, on whichever silo it then is. Thread-safe.</remarks>
internal sealed class LinkControl(LinkRunner runner, FollowLinks links, TimeProvider time)
{
    private const string ForceHint = " Only if the source is lost, add --force.";

    private static readonly TimeSpan MaxSessionCall = TimeSpan.FromHours(6);
    private static readonly TimeSpan MaxCompletion = TimeSpan.FromSeconds(90);

    /// <summary>How long a promotion waits for the former source to be notified. The keyspaces are writable by then.</summary>
    private static readonly TimeSpan MaxNotification = TimeSpan.FromSeconds(2);

    private int _sessionCalls;

    public LinkRunner Runner => runner;

    private FollowLink Link => runner.Link ?? throw new GridException("The link has ended.");

    public Task<FollowComparison> VerifyAsync() =>
        CallSessionAsync("be verified", MaxSessionCall, static (running, cancellation) => running.Session.VerifyAsync(cancellation));

    public async Task<FollowOutcome> PromoteAsync(PromoteRequest request)
    {
        if (request.Timeout <= TimeSpan.Zero || request.Timeout > MaxSessionCall)
            throw new GridException($"The time to wait must be positive and at most {MaxSessionCall.TotalHours} hours.");
        if (request is { Force: true, Reverse: not null })
            throw new GridException("A forced promotion cannot reverse the link. Run 'grid follow' on the former source when it returns.");
        FollowLink link = DemandPromotable(Link, request.Force);
        double? lagSeconds = runner.Progress.StatusOf(link, "").LagSeconds;
        (string[] drained, long run) = request.Force || link.Phase == FollowPhase.Promoting
            ? ([], 0)
            : await CallSessionAsync(
                "be promoted", request.Timeout, (running, token) => DrainAsync(running, request, token), ForceHint).ConfigureAwait(false);

        // A later run may have let the source take writes again.
        FollowLink? decided = await links.InterruptAsync(link, stored => DemandPromotable(stored, request.Force).Phase == FollowPhase.Promoting ? stored
            : !request.Force && stored.Run != run ? throw new GridUnavailableException($"Link '{link.Name}' was interrupted. Try again.")
            : stored with { Phase = FollowPhase.Promoting, IsForced = request.Force }).ConfigureAwait(false);
        string[] prepared = await WaitUntilWritableAsync(link).ConfigureAwait(false);
        string[] remaining = await HasEndedAsync().ConfigureAwait(false)
            ? []
            : ["The link remains until the former source has been notified. See 'grid follow status'."];
        string[] losses = decided!.IsForced ? [DescribeLoss(decided, lagSeconds)] : [];
        return new FollowOutcome([.. link.Keyspaces], [.. drained, .. losses, .. prepared, .. remaining]);
    }

    public async Task<FollowOutcome> StopAsync(bool force)
    {
        FollowLink link = Link;
        bool mayBeIncomplete = force || (!link.IsComplete && await links.FindUsedKeyspacesAsync(link).ConfigureAwait(false) is []);
        FollowLink? stopping = await links.InterruptAsync(link, stored => stored switch
        {
            { Phase: FollowPhase.Pending or FollowPhase.Promoted } => null,
            { Phase: FollowPhase.Promoting } => throw new GridException($"Link '{link.Name}' is being promoted. Stop it afterward."),
            { Phase: not FollowPhase.Stopping, IsComplete: false } when !mayBeIncomplete => throw new GridException(
                $"The sync of link '{link.Name}' is incomplete, so clients would see only part of the source's data. To accept that, add --force."),
            _ => stored with { Phase = FollowPhase.Stopping },
        }).ConfigureAwait(false);
        if (stopping is not null)
            await WaitUntilWritableAsync(link).ConfigureAwait(false);
        return new FollowOutcome(
            [.. link.Keyspaces], stopping is { IsComplete: false } ? ["The sync was incomplete, so the keyspaces lack some of the source's data."] : []);
    }

    private static string DescribeLoss(FollowLink link, double? lagSeconds) =>
        !link.IsComplete ? "A sync was interrupted, so the keyspaces mix older and newer data of the source."
        : lagSeconds is { } seconds ? $"Changes that the source made in the last {(long)Math.Ceiling(seconds)} s may be lost."
        : "Changes that the source made since the link was last connected are lost.";

    private static FollowLink DemandPromotable(FollowLink link, bool force) => link switch
    {
        { Phase: FollowPhase.Promoted } => throw new GridException($"Link '{link.Name}' has already been promoted."),
        { Phase: FollowPhase.Stopping or FollowPhase.Pending } => throw new GridException($"Link '{link.Name}' is not following its source."),
        { Phase: not FollowPhase.Promoting, IsComplete: false } when !(force && link.IsRepairing) => throw new GridException(
            $"The sync of link '{link.Name}' is incomplete. Wait for it, or keep what has arrived with 'grid follow stop --force'."),
        _ => link,
    };

    private async Task<(string[] Notes, long Run)> DrainAsync(RunningSession running, PromoteRequest request, CancellationToken cancellation)
    {
        try
        {
            return (await running.Target.DrainAsync(running.Session, request, cancellation).ConfigureAwait(false), running.Target.Link.Run);
        }
        catch when (running.Target.HasDrained)
        {
            // The next run lets the source take writes again.
            await links.RestartAsync(running.Target.Link.Name).ConfigureAwait(false);
            throw;
        }
    }

    private async Task<T> CallSessionAsync<T>(
        string action, TimeSpan timeout, Func<RunningSession, CancellationToken, Task<T>> call, string hint = "")
    {
        FollowLink link = Link;
        if (runner.Session is not { } running || !link.IsComplete)
        {
            string reason = runner.Progress.StatusOf(link, "").Error ?? (link.IsComplete ? "It is reconnecting." : "Its sync is incomplete.");
            throw new GridException($"Link '{link.Name}' cannot {action} now. {reason}{hint}");
        }

        using CancellationTokenSource overdue = new(timeout, time);
        using CancellationTokenSource cancellation = CancellationTokenSource.CreateLinkedTokenSource(running.Ended, overdue.Token);
        try
        {
            return Interlocked.Increment(ref _sessionCalls) == 1
                ? await call(running, cancellation.Token).ConfigureAwait(false)
                : throw new GridException("Another verification or promotion is in progress.");
        }
        catch (Exception failure)
        {
            // The cause is left out, because its message may have a secret.
            string reason = failure is not OperationCanceledException ? FollowSources.Describe(failure, running.Target.Link)
                : overdue.IsCancellationRequested ? $"It did not finish within {timeout.TotalSeconds} s."
                : runner.Progress.StatusOf(link, "").Error ?? "The connection to its source was interrupted.";
            throw new GridException($"Link '{link.Name}' cannot {action}. {reason}{hint}");
        }
        finally
        {
            Interlocked.Decrement(ref _sessionCalls);
        }
    }

    private async Task<string[]> WaitUntilWritableAsync(FollowLink link)
    {
        try
        {
            return await runner.Writable.WaitAsync(MaxCompletion, time).ConfigureAwait(false);
        }
        catch (TimeoutException)
        {
            throw new GridUnavailableException(
                $"The end of link '{link.Name}' is decided, and completes when all shards are available. See 'grid follow status'.");
        }
    }

    private async Task<bool> HasEndedAsync()
    {
        using CancellationTokenSource overdue = new(MaxNotification, time);
        for (Task changed = links.NextChange; runner.Link is not null && !overdue.IsCancellationRequested; changed = links.NextChange)
            await changed.WaitAsync(overdue.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return runner.Link is null;
    }
}

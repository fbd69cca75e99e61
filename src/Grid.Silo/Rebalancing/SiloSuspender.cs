using Grid.Client.Contracts.Operator;
using Grid.Node.Copies;
using Grid.Node.Time;
using Grid.Replication.Suspension;
using Grid.Silo.Contracts;
using Grid.Silo.Events;
using Grid.Silo.Membership;
using Grid.Silo.Membership.Peers;
using Grid.Silo.Metadata;
using Grid.Silo.Time;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Rebalancing;

/// <summary>
/// Suspends unresponsive silos with a quorum of witnesses, and ends this silo's own suspension. The rules are in <see cref="Suspensions"/>.
/// </summary>
/// <remarks>
/// While every silo responds, the loop does not access the store. Otherwise it reads the suspensions once per heartbeat period, which is
/// how a silo behind a partition learns that it is the one that was suspended.
/// </remarks>
internal sealed partial class SiloSuspender(
    SiloMembership membership,
    SuspensionStore store,
    PeerHeartbeat heartbeat,
    Suspicions suspicions,
    SilenceLimits limits,
    SiloStalls stalls,
    CopyHost host,
    IGridSiloServiceClient silos,
    EventRing events,
    TimeProvider time,
    ILogger<SiloSuspender> logger) : SiloLoop
{
    /// <summary>The number of silos that propose a suspension at first, and that join them after each heartbeat period.</summary>
    private const int ProposersPerPeriod = 3;

    private static readonly TimeSpan WitnessTimeout = TimeSpan.FromMilliseconds(250);

    /// <inheritdoc/>
    protected override ILogger Logger => logger;

    protected override async Task RunAsync(CancellationToken stopping)
    {
        using PeriodicTimer timer = new(heartbeat.Period, AlignedTime.Of(time));
        while (await timer.WaitForNextTickAsync(stopping))
        {
            if (membership.Current.Suspended.Count == 0 && heartbeat.LongestSilenceMs + timer.Period.TotalMilliseconds < limits.SuspendMs)
                continue;
            await CheckAsync();

            // Shards wait for the suspension, so a silence that reaches its limit before the next tick is checked at that moment.
            long dueMs = membership.Current.Active.Select(silo => limits.SuspendMs - heartbeat.SilenceMs(silo))
                .Where(static leftMs => leftMs > 0).DefaultIfEmpty(long.MaxValue).Min();
            if (dueMs < timer.Period.TotalMilliseconds)
            {
                await Task.Delay(TimeSpan.FromMilliseconds(dueMs + 5), time, stopping);
                await CheckAsync();
            }
        }
    }

    private async Task CheckAsync()
    {
        SiloMembership.View view = membership.Current;
        string[] silent = [.. view.Joined.Where(silo => heartbeat.SilenceMs(silo) >= limits.SuspendMs)];
        if (!view.Joined.Contains(membership.Local) || (silent.Length == 0 && view.Active.Contains(membership.Local)))
            return;
        try
        {
            long readAtMs = time.NowMs;
            await store.InspectAsync();
            suspicions.OnSuspensionsRead(readAtMs);
            if (membership.Current.Suspensions.Contains(membership.Local))
            {
                await TryResumeAsync();
                return;
            }

            if (membership.HoldsData)
                await TrySuspendAsync(silent);
        }
        catch (Exception failure) when (!Stopping.IsCancellationRequested)
        {
            // Each storage provider has its own exception types. The minority side of a partition is expected to get here.
            LogStoreFailed(failure.Message);
        }
    }

    private async Task TrySuspendAsync(string[] silent)
    {
        SiloMembership.View view = membership.Current;
        string[] candidates = suspicions.FindSilent(silent.Intersect(view.Active), view.Suspensions.Version);
        string[] responsive = [.. view.Data.Active.Except(candidates)];
        if (candidates.Length == 0 || !IsProposer(responsive, candidates))
            return;
        Dictionary<string, List<string>> witnesses = await FindWitnessesAsync(view, responsive, candidates);
        if (view.Suspensions.SuspendAll(witnesses, view.Joined, view.Data.Joined) is not { } next || !await store.TryWriteAsync(next))
            return;
        foreach (string silo in candidates.Where(next.Contains))
        {
            bool isDataless = membership.IsDataless(silo);
            long silenceMs = heartbeat.SilenceMs(silo);
            if (isDataless)
                LogDatalessSuspended(silo, silenceMs);
            else
                LogSuspended(silo, silenceMs);
            EventSeverity severity = isDataless ? EventSeverity.Info : EventSeverity.Warning;
            Report(EventKind.SiloSuspended, severity, silo, "is not responding and was suspended");
        }
    }

    /// <summary>Staggers the proposals. Each one asks all silos, and concurrent writes delay each other.</summary>
    private bool IsProposer(string[] responsive, string[] candidates)
    {
        long periods = Array.IndexOf(responsive, membership.Local) / ProposersPerPeriod;
        long delayMs = Math.Min(periods * (long)heartbeat.Period.TotalMilliseconds, limits.SuspendMs);
        return candidates.Max(heartbeat.SilenceMs) >= limits.SuspendMs + delayMs;
    }

    /// <summary>Asks the other silos until every candidate has a quorum or all have answered.</summary>
    private async Task<Dictionary<string, List<string>>> FindWitnessesAsync(
        SiloMembership.View view, string[] responsive, string[] candidates)
    {
        Dictionary<string, List<string>> witnesses = candidates.ToDictionary(static silo => silo, _ => new List<string> { membership.Local });
        Dictionary<Task<string[]>, string> asked = responsive
            .Where(silo => silo != membership.Local)
            .ToDictionary(silo => AskAsync(silo, candidates, view.Suspensions.Version));
        int quorum = Suspensions.Quorum(view.Data.Active.Count);
        while (asked.Count > 0 && witnesses.Values.Any(confirming => confirming.Count < quorum))
        {
            Task<string[]> answer = await Task.WhenAny(asked.Keys);
            asked.Remove(answer, out string? witness);
            foreach (string silo in await answer)
                witnesses[silo].Add(witness!);
        }

        return witnesses;
    }

    /// <returns>The candidates whose silence the witness confirms.</returns>
    private Task<string[]> AskAsync(string witness, string[] candidates, long version) =>
        silos.AskAsync(witness, there => there.FindSilentAsync(candidates, version), WitnessTimeout, static _ => []);

    private async Task TryResumeAsync()
    {
        // The primaries step down at their next turn. Until then they would claim shards that have moved.
        if (host.All.Any(static copy => copy.Primary is { IsDown: false }))
            return;
        SiloMembership.View view = membership.Current;
        IEnumerable<string> accounted = view.Active.Where(silo => heartbeat.IsResponsive(silo) || membership.IsDataless(silo));
        if (view.Suspensions.Resume(membership.Local, accounted, view.Joined) is not { } next)
            return;

        // The pause has had its consequence. It must not also delay the failover if this silo pauses again.
        stalls.Forget();
        if (!await store.TryWriteAsync(next))
            return;
        LogResumed();
        Report(EventKind.SiloResumed, EventSeverity.Info, membership.Local, "is responding again and has resumed");
    }

    private void Report(EventKind kind, EventSeverity severity, string silo, string what)
    {
        string name = membership.Current.Members.FirstOrDefault(member => member.SiloAddress.ToParsableString() == silo)?.Name ?? silo;
        events.AddSilo(kind, severity, $"{name} {what}", silo, name);
    }

    [LoggerMessage(EventId = 2520, Level = LogLevel.Warning,
        Message = "Silo {Silo} has not responded for {SilenceMs} ms and was suspended. Its primaries move to other silos; it keeps its "
            + "process and its copies if it responds again within Grid:MaxPauseMs")]
    private partial void LogSuspended(string silo, long silenceMs);

    [LoggerMessage(EventId = 2590, Level = LogLevel.Information,
        Message = "Silo {Silo}, which holds no data, has not responded for {SilenceMs} ms and was suspended")]
    private partial void LogDatalessSuspended(string silo, long silenceMs);

    [LoggerMessage(EventId = 2521, Level = LogLevel.Warning,
        Message = "This silo was suspended while it was paused or unreachable. It has resumed, and its copies are catching up")]
    private partial void LogResumed();

    [LoggerMessage(EventId = 2522, Level = LogLevel.Debug, Message = "Failed to read or change the suspended silos; retrying: {Reason}")]
    private partial void LogStoreFailed(string reason);
}

using Grid.Consensus;
using Grid.Replication.Suspension;
using Grid.Silo.Contracts;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Membership.Peers;

/// <summary>
/// Delays a joining silo until every active silo responds or has been declared dead. Orleans checks the same next, but retries only once
/// per probe period, which would add 5 to 20 s to every restart after several silos have crashed.
/// </summary>
/// <remarks>
/// In the table of an Orleans provider, an unreachable silo without copies may be a healthy one without Grid, whose heartbeats are much
/// rarer than Grid's. It is left to Orleans and to the application's options. The check also exchanges which silos hold no data, before
/// this one counts as a member.
/// </remarks>
internal sealed partial class JoinCheck(
    SiloMembership membership,
    IGridSiloServiceClient silos,
    SiloFactsCache siloFacts,
    DeathVotes votes,
    Suspicions suspicions,
    SilenceLimits limits,
    TimeProvider time,
    ILogger<JoinCheck> logger,
    ExcludedSilos excluded,
    ICopyHolders? holders = null,
    RegisterNode? embeddedStore = null,
    SharedStore? sharedStore = null) : ILifecycleParticipant<ISiloLifecycle>
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(250);

    public void Participate(ISiloLifecycle lifecycle)
    {
        lifecycle.Subscribe(nameof(JoinCheck), ServiceLifecycleStage.ValidateInitialConnectivity - 1, WaitAsync);
        lifecycle.Subscribe(nameof(JoinCheck), ServiceLifecycleStage.BecomeActive, _ =>
        {
            excluded.Unknown = [];
            return Task.CompletedTask;
        });
    }

    /// <summary>Gives up once a paused silo would have been declared dead. Orleans then reports the silos that it cannot reach.</summary>
    private async Task WaitAsync(CancellationToken cancellation)
    {
        long began = time.GetTimestamp();
        TimeSpan maxWait = TimeSpan.FromMilliseconds(limits.DeathMs + (2 * limits.StaleMs));
        HashSet<string> settled = [membership.Local];
        IReadOnlySet<string>? withGrid = null;
        bool isLogged = false;

        // Of two silos that join together, at least one sees the other's row.
        foreach (string silo in membership.Current.Joining.Except(settled))
            RespondsAsync(silo).Ignore();
        while (time.GetElapsedTime(began) < maxWait)
        {
            string[] asked = [.. membership.Current.Joined.Except(settled)];
            bool[] answers = await Task.WhenAll(asked.Select(RespondsAsync)).ConfigureAwait(false);
            settled.UnionWith(asked.Where((_, index) => answers[index]));
            string[] silent = [.. asked.Except(settled).Intersect(membership.Current.Joined)];
            if (silent.Length == 0)
                return;
            if (!isLogged)
                LogWaiting(silent);
            isLogged = true;
            if (holders is not null && embeddedStore is null && sharedStore is null)
            {
                withGrid ??= await holders.ReadAsync().WaitAsync(cancellation).ConfigureAwait(false);
                foreach (string silo in silent.Except(withGrid))
                {
                    excluded.Unknown = excluded.Unknown.Add(SiloAddress.FromParsableString(silo));
                    settled.Add(silo);
                    LogUnknown(silo);
                }
            }

            foreach (string silo in silent.Except(settled))
                await ConsiderAsync(silo, cancellation).ConfigureAwait(false);
            await Task.Delay(RetryDelay, time, cancellation).ConfigureAwait(false);
            await RefreshAsync(cancellation).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private Task<bool> ConsiderAsync(string silo, CancellationToken cancellation)
    {
        if (embeddedStore?.HasMovedFrom(SiloAddress.FromParsableString(silo).Endpoint) is true)
            suspicions.OnExited(silo);
        return votes.ConsiderAsync(silo, checkPort: true, cancellation);
    }

    /// <summary>The embedded store returns heartbeats only to silos that send one, so the running members would look stale.</summary>
    private async Task RefreshAsync(CancellationToken cancellation)
    {
        if (embeddedStore?.Set is { } voters)
            await embeddedStore.Peers.FetchHeartbeatsAsync(voters, cancellation).ConfigureAwait(false);
        await membership.RefreshAsync(Timeout).ConfigureAwait(false);
        suspicions.OnStoreRead();
    }

    /// <exception cref="OrleansConfigurationException">The silo's release is too old.</exception>
    private async Task<bool> RespondsAsync(string silo)
    {
        SiloFacts? facts = await silos.AskAsync<SiloFacts?>(
            silo, static async there => await there.GetFactsAsync().ConfigureAwait(false), Timeout, static _ => null).ConfigureAwait(false);
        if (facts is not { } report)
            return false;
        OutdatedSilos.CheckMember(report);
        if (report.IsDataless)
            membership.MarkDataless(silo);
        return membership.HoldsData
            || await silos.AnnounceAsync(silo, there => there.NoteFactsAsync(siloFacts.Report()), Timeout, static (_, _) => { })
                .ConfigureAwait(false);
    }

    [LoggerMessage(EventId = 2112, Level = LogLevel.Information,
        Message = "Waiting to join until these silos respond or are declared dead: {Silos}")]
    private partial void LogWaiting(string[] silos);

    [LoggerMessage(EventId = 2151, Level = LogLevel.Information,
        Message = "Silo {Silo} does not respond and may run without Grid, so only Orleans judges it. If this silo has a certificate " +
            "and that one has none, set Security:Encryption to Accepted until all silos run Grid")]
    private partial void LogUnknown(string silo);
}

using System.Collections.Concurrent;
using System.Net;
using Grid.Consensus;
using Grid.Security.OrleansInternals;
using Grid.Silo.Contracts;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Membership.Peers;

/// <summary>
/// Detects that another silo's process has exited: its connections close and its port refuses new ones. If enough silos confirm this, the
/// silo is declared dead about a second before probes would detect it.
/// </summary>
/// <remarks>
/// Probes handle all other failures, because a frozen or partitioned silo does not refuse connections. A false detection costs a silo its
/// copies but loses no acknowledged write. A majority of witnesses with two attempts each prevents false detections from a brief listener
/// outage or a firewall, and protects the larger side of a partition. Thread-safe; each silo is checked by one task at a time.
/// </remarks>
internal sealed partial class CrashDetector(
    SiloMembership membership,
    IClusterMembershipService cluster,
    IGridSiloServiceClient silos,
    SiloFactsCache siloFacts,
    ILogger<CrashDetector> logger)
{
    private const int RequiredRefusals = 2;
    private static readonly TimeSpan OwnPortTime = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan TryPause = TimeSpan.FromMilliseconds(30);
    private static readonly TimeSpan WitnessTime = RequiredRefusals * ClosedPorts.Timeout;

    /// <summary>The silos being checked, and how many of their connections have closed since the check began.</summary>
    private readonly ConcurrentDictionary<string, int> _polling = new(StringComparer.Ordinal);

    /// <summary>Registers a check that runs whenever a silo-to-silo connection closes.</summary>
    public static void AddTo(IServiceCollection services) => SiloConnectionHooks.AddLast(services, inbound: Watch, outbound: Watch);

    private static void Watch(IConnectionBuilder connections)
    {
        IServiceProvider services = connections.ApplicationServices;
        connections.Use(next => async connection =>
        {
            EndPoint? remote = connection.RemoteEndPoint;
            try
            {
                await next(connection).ConfigureAwait(false);
            }
            finally
            {
                // Resolve the detector late, because connections are created before most of its dependencies.
                if (remote is IPEndPoint { Address: { } address }
                    && !VoterConnector.Owns(connection)
                    && !services.GetRequiredService<IHostApplicationLifetime>().ApplicationStopping.IsCancellationRequested)
                    services.GetRequiredService<CrashDetector>().OnConnectionEnded(address);
            }
        });
    }

    /// <summary>
    /// Returns whether a silo refuses connections from this silo. Returns false if this silo's own address also refuses them: in-process
    /// silos use no sockets, and behind some NATs a machine cannot reach itself.
    /// </summary>
    public static async Task<bool> IsGoneAsync(SiloAddress silo, SiloAddress own)
    {
        // Concurrently: where refusals are slow, that of the own port arrives together with the other silo's first one.
        using CancellationTokenSource done = new();
        Task<bool> ownRefuses = ClosedPorts.RefusesAsync(own.Endpoint, done.Token);
        bool refuses = true;
        for (int i = 0; refuses && i < RequiredRefusals; i++)
        {
            if (i > 0)
                await Task.Delay(TryPause).ConfigureAwait(false);
            refuses = await ClosedPorts.RefusesAsync(silo.Endpoint).ConfigureAwait(false);
        }

        done.CancelAfter(refuses ? OwnPortTime : TimeSpan.Zero);
        return !await ownRefuses.ConfigureAwait(false) && refuses;
    }

    /// <summary>Checks all silos at the address, because the source port of an inbound connection does not identify the silo.</summary>
    private void OnConnectionEnded(IPAddress address)
    {
        foreach (string silo in membership.Current.Alive)
        {
            SiloAddress at = SiloAddress.FromParsableString(silo);
            if (silo != membership.Local && SameAddress(at.Endpoint.Address, address) && _polling.AddOrUpdate(silo, 1, static (_, ended) => ended + 1) == 1)
                _ = InspectAsync(silo, at);
        }
    }

    /// <summary>
    /// Repeats the check while more connections close, because a silo that still accepted connections may have been about to exit.
    /// </summary>
    private async Task InspectAsync(string silo, SiloAddress address)
    {
        int ended;
        do
        {
            ended = _polling[silo];
            if (membership.Current.Alive.Contains(silo))
                await PollOnceAsync(silo, address).ConfigureAwait(false);
        }
        while (!_polling.TryRemove(KeyValuePair.Create(silo, ended)));
    }

    private async Task PollOnceAsync(string silo, SiloAddress address)
    {
        try
        {
            if (await IsGoneAsync(address, SiloAddress.FromParsableString(membership.Local)).ConfigureAwait(false) && await IsWitnessedAsync(silo, address).ConfigureAwait(false) && membership.Current.Alive.Contains(silo))
            {
                LogGone(membership.IsDataless(address) ? LogLevel.Information : LogLevel.Warning, silo);
                await cluster.TryKill(address).ConfigureAwait(false);
            }
        }
        catch (Exception failure)
        {
            // Probes will detect the failure.
            LogNotDeclared(failure, silo);
        }
    }

    /// <summary>Returns how many silos, including this one, must confirm a crash. Probes require the same number of votes.</summary>
    public static int WitnessesNeeded(int active) => Math.Min((active / 2) + 1, GridSiloExtensions.VotesForDeath);

    /// <summary>Asks the other silos to confirm the crash. Returns true if there are no other silos.</summary>
    private async Task<bool> IsWitnessedAsync(string silo, SiloAddress address)
    {
        // A firewall that rejects connections must not let the suspended side of a partition eliminate the working side.
        if (membership.Current.Suspended.Contains(membership.Local))
            return false;

        // A drained silo is expected to exit. Its witnesses may have been killed with it, at the end of the same grace period.
        if (siloFacts.Find(silo) is { Leaving: true, Primaries: 0 })
            return true;

        // The silos with data decide while there are any, however many others there are.
        SiloMembership.View view = membership.Current;
        bool hasDataWitness = view.Data.Active.Any(other => other != silo);
        if (hasDataWitness && !membership.HoldsData)
            return false;
        IReadOnlyList<string> active = hasDataWitness ? view.Data.Active : view.Active;
        List<Task<bool>> asked = [.. active.Where(other => other != silo && other != membership.Local).Select(other => silos.AskAsync(other, there => there.IsGoneAsync(address), WitnessTime, LogNoWitness))];
        if (asked.Count == 0)
            return true;
        return await AgreeAsync(asked, WitnessesNeeded(active.Count) - 1).ConfigureAwait(false);
    }

    /// <summary>Returns whether enough answers are true, as soon as the outcome is known.</summary>
    internal static async Task<bool> AgreeAsync(List<Task<bool>> answers, int missing)
    {
        while (missing > 0 && answers.Count >= missing)
        {
            Task<bool> answer = await Task.WhenAny(answers).ConfigureAwait(false);
            if (await answer.ConfigureAwait(false))
                missing--;
            answers.Remove(answer);
        }

        return missing <= 0;
    }

    private static bool SameAddress(IPAddress one, IPAddress other) => one.MapToIPv6().Equals(other.MapToIPv6());

    [LoggerMessage(EventId = 2107,
        Message = "Declaring silo {Silo} dead: its connections closed and its port refuses new ones, as confirmed by a quorum of silos")]
    private partial void LogGone(LogLevel level, string silo);

    [LoggerMessage(EventId = 2108, Level = LogLevel.Warning,
        Message = "Silo {Silo} appears to have exited but could not be declared dead; falling back to probes")]
    private partial void LogNotDeclared(Exception failure, string silo);

    [LoggerMessage(EventId = 2109, Level = LogLevel.Debug, Message = "Silo {Witness} could not confirm the crash: {Reason}")]
    private partial void LogNoWitness(string witness, string reason);
}

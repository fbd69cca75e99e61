using System.Collections.Concurrent;
using System.Net;
using Grid.Consensus;
using Grid.Replication.Suspension;
using Grid.Security.OrleansInternals;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Membership.Peers;

/// <summary>
/// Detects that another silo's connections have closed and its port refuses new ones, about a second before heartbeats would time out. The
/// silo is declared dead if that <see cref="ExitEvidence">proves its exit</see>. Otherwise, it can be suspended at once.
/// </summary>
/// <remarks>
/// A network policy looks the same as a crash, but a suspension costs a running silo neither its process nor its copies. Thread-safe; each
/// silo is checked by one task at a time.
/// </remarks>
internal sealed partial class CrashDetector(
    SiloMembership membership,
    IClusterMembershipService cluster,
    PeerHeartbeat heartbeat,
    SiloFactsCache siloFacts,
    SilenceLimits limits,
    ILogger<CrashDetector> logger)
{
    private static readonly TimeSpan OwnPortTime = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan TryPause = TimeSpan.FromMilliseconds(30);

    /// <summary>The silos being checked, and how many of their connections have closed since the check began.</summary>
    private readonly ConcurrentDictionary<string, int> _polling = new(StringComparer.Ordinal);

    /// <summary>Registers a check that runs whenever a silo-to-silo connection closes.</summary>
    public static void AddTo(IServiceCollection services) => SiloConnectionHooks.AddLast(services, inbound: Watch, outbound: Watch);

    /// <summary>
    /// Checks a silo's port twice. The state is unknown if this silo's own address also refuses connections: in-process silos use no
    /// sockets, and behind some NATs a machine cannot reach itself.
    /// </summary>
    public static async Task<PortState> CheckPortAsync(SiloAddress silo, SiloAddress own, CancellationToken cancellation = default)
    {
        // Concurrently: where refusals are slow, that of the own port arrives together with the other silo's first one.
        using CancellationTokenSource done = new();
        Task<PortState> ownPort = ClosedPorts.CheckAsync(own.Endpoint, done.Token);
        PortState port = await ClosedPorts.CheckAsync(silo.Endpoint, cancellation).ConfigureAwait(false);
        if (port != PortState.Unknown)
        {
            await Task.Delay(TryPause, CancellationToken.None).ConfigureAwait(false);
            port = await ClosedPorts.CheckAsync(silo.Endpoint, cancellation).ConfigureAwait(false);
        }

        done.CancelAfter(port == PortState.Unknown ? TimeSpan.Zero : OwnPortTime);
        return await ownPort.ConfigureAwait(false) == PortState.Unknown ? port : PortState.Unknown;
    }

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

    /// <summary>Checks all silos at the address, because the source port of an inbound connection does not identify the silo.</summary>
    private void OnConnectionEnded(IPAddress address)
    {
        foreach (string silo in membership.Current.Alive)
        {
            SiloAddress at = SiloAddress.FromParsableString(silo);
            bool isAtAddress = at.Endpoint.Address.MapToIPv6().Equals(address.MapToIPv6());
            if (silo != membership.Local && isAtAddress && _polling.AddOrUpdate(silo, 1, static (_, ended) => ended + 1) == 1)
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
            PortState port = await CheckPortAsync(address, SiloAddress.FromParsableString(membership.Local)).ConfigureAwait(false);
            if (port == PortState.Unknown || !membership.Current.Alive.Contains(silo))
                return;
            if (!ExitEvidence.IsProof(port, hasAnnouncedExit: siloFacts.Find(silo) is { Leaving: true, Primaries: 0 }))
            {
                heartbeat.OnRefused(silo, limits.SuspendMs);
                return;
            }

            LogGone(membership.IsDataless(address) ? LogLevel.Information : LogLevel.Warning, silo);
            await cluster.TryKill(address).ConfigureAwait(false);
        }
        catch (Exception failure)
        {
            // Probes will detect the failure.
            LogNotDeclared(failure, silo);
        }
    }

    [LoggerMessage(EventId = 2107, Message = "Declaring silo {Silo} dead: its process has exited")]
    private partial void LogGone(LogLevel level, string silo);

    [LoggerMessage(EventId = 2108, Level = LogLevel.Warning,
        Message = "Silo {Silo} appears to have exited but could not be declared dead; falling back to probes")]
    private partial void LogNotDeclared(Exception failure, string silo);
}

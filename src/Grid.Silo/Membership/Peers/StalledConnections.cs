using System.Collections.Concurrent;
using Grid.Node.Time;
using Grid.Replication.Suspension;
using Grid.Security.OrleansInternals;
using Grid.Silo.Pairs;
using Grid.Silo.Time;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Membership.Peers;

/// <summary>Closes Orleans' connections to a silo that is silent on them, but responds to a handshake on a new connection.</summary>
/// <remarks>
/// TCP doubles its retransmission timeout during an outage, so a connection can stay silent for as long again afterward, and the silo would
/// be declared dead meanwhile. A paused silo responds to no handshake, and therefore keeps its connections and the messages in them.
/// </remarks>
internal sealed partial class StalledConnections(
    StalledConnections.Registry registry,
    SiloMembership membership,
    PeerHeartbeat heartbeat,
    SiloConnector connector,
    SilenceLimits limits,
    TimeProvider time,
    ILogger<StalledConnections> logger) : SiloLoop
{
    private static readonly TimeSpan Period = TimeSpan.FromSeconds(1);

    /// <inheritdoc/>
    protected override ILogger Logger => logger;

    private long StalledMs => 2 * limits.SuspendMs;

    public static void AddTo(IServiceCollection services)
    {
        Registry registry = new();
        services.AddSingleton(registry);
        services.AddLoop<StalledConnections>();
        SiloConnectionHooks.AddLast(services, inbound: registry.Track, outbound: registry.Track);
    }

    protected override async Task RunAsync(CancellationToken stopping)
    {
        using PeriodicTimer timer = new(Period, AlignedTime.Of(time));
        while (await timer.WaitForNextTickAsync(stopping))
        {
            if (heartbeat.LongestSilenceMs >= StalledMs)
                await Task.WhenAll(membership.Current.Joined.Where(IsStalled).Select(silo => CheckAsync(silo, stopping)));
        }
    }

    private bool IsStalled(string silo) => heartbeat.SilenceMs(silo) >= StalledMs;

    private async Task CheckAsync(string silo, CancellationToken stopping)
    {
        ConnectionContext[] connections = registry.Find(SiloAddress.FromParsableString(silo));
        if (connections.Length == 0 || !await connector.RespondsAsync(silo, stopping))
            return;

        // A silo whose pause has just ended is about to respond on its old connections too.
        await Task.Delay(TimeSpan.FromMilliseconds(limits.SuspendMs), time, stopping);
        if (!IsStalled(silo))
            return;
        LogStalled(silo);
        foreach (ConnectionContext connection in connections)
            connection.Abort(new ConnectionAbortedException($"The connection to silo {silo} has stalled."));
    }

    [LoggerMessage(EventId = 2118, Level = LogLevel.Warning,
        Message = "Replacing the connections to silo {Silo}, which responds only on new ones, as after a network outage")]
    private partial void LogStalled(string silo);

    /// <summary>Orleans' connections to other silos. It has no dependencies, because they are opened before most services exist.</summary>
    internal sealed class Registry
    {
        private readonly ConcurrentDictionary<ConnectionContext, OrleansTypes.PeerConnection> _open = new();

        public ConnectionContext[] Find(SiloAddress silo) =>
            [.. _open.Where(open => silo.Equals(open.Value.Peer)).Select(static open => open.Key)];

        public void Track(IConnectionBuilder connections) => connections.Use(next => async context =>
        {
            if (OrleansTypes.FindPeerConnection(context) is { } connection)
                _open[context] = connection;
            try
            {
                await next(context).ConfigureAwait(false);
            }
            finally
            {
                _open.TryRemove(context, out _);
            }
        });
    }
}

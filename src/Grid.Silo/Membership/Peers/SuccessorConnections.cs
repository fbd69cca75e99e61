using Grid.Security.OrleansInternals;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.DependencyInjection;

namespace Grid.Silo.Membership.Peers;

/// <summary>Keeps Orleans from closing a connection to a restarted silo because of the death of its predecessor.</summary>
/// <remarks>
/// <para>
/// If Orleans connects to a silo and reaches its successor on the same port, it registers the connection for both. It closes the
/// predecessor's connections 10 s after its death. The messages in flight are then lost, and their callers wait for the response timeout.
/// </para>
/// <para>
/// Refusing the connection would lose messages too, because the successor uses it as soon as it has identified itself. This class therefore
/// removes the predecessor's registration. It needs internal members of Orleans, and does nothing if one is missing.
/// </para>
/// </remarks>
internal static class SuccessorConnections
{
    private static readonly TimeSpan PollPeriod = TimeSpan.FromMilliseconds(500);

    public static void AddTo(IServiceCollection services) => SiloConnectionHooks.AddLast(services, outbound: static connections =>
        connections.Use(next => context => RunAsync(connections.ApplicationServices, next, context)));

    private static Task RunAsync(IServiceProvider services, ConnectionDelegate next, ConnectionContext context)
    {
        // Grid's direct connections pass through this middleware too.
        if (OrleansTypes.FindPeerConnection(context) is not { Peer: { } intended } connection)
            return next(context);
        Task running = next(context);
        WatchAsync(services, connection, intended, running).Ignore();
        return running;
    }

    private static async Task WatchAsync(
        IServiceProvider services, OrleansTypes.PeerConnection connection, SiloAddress intended, Task running)
    {
        await connection.Handshake.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (intended.Equals(connection.Peer))
            return;

        // The first delay lets Orleans register the connection. Until the death is known, it would replace a removed one.
        ISiloStatusOracle silos = services.GetRequiredService<ISiloStatusOracle>();
        do
            await Task.Delay(PollPeriod).ConfigureAwait(false);
        while (!running.IsCompleted && !silos.IsDeadSilo(intended));
        if (!running.IsCompleted)
            connection.Unregister(services, intended);
    }
}

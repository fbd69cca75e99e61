using System.Net;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Messaging;

namespace Grid.Client.Security;

/// <summary>Applies a <see cref="ClusterChoice"/> to the connections of an Orleans client, as connection middleware.</summary>
internal static class GatewayIdentityCheck
{
    /// <summary>Adds the check to the pipeline of Orleans' connections. Call this after adding the login.</summary>
    public static void Connect(IConnectionBuilder connections) =>
        connections.Use(next => context => RunAsync(connections.ApplicationServices, context, next));

    private static async Task RunAsync(IServiceProvider services, ConnectionContext context, ConnectionDelegate next)
    {
        ClusterChoice choice = services.GetRequiredService<ClusterChoice>();
        bool isAdmitted = false;
        try
        {
            await IdentityExchange.RunAsync(context, next, own: null, CheckAsync).ConfigureAwait(false);
        }
        finally
        {
            if (isAdmitted)
                choice.OnClosed();
        }

        async Task CheckAsync(ClusterIdentity identity)
        {
            // Orleans refuses another cluster ID itself, so such a gateway must not affect the choice.
            string clusterId = services.GetRequiredService<IOptions<ClusterOptions>>().Value.ClusterId;
            if (ClusterIdentity.Differ(ClusterIdentity.Encode(clusterId), identity.ClusterId))
                return;
            if (!choice.TryAdmit(context.RemoteEndPoint, identity, listed: null))
            {
                IList<Uri> gateways = await services.GetRequiredService<IGatewayListProvider>().GetGateways().ConfigureAwait(false);
                IEnumerable<IPEndPoint> listed = gateways.Select(static uri => uri.ToIPEndPoint()!);
                await choice.AdmitAsync(context.RemoteEndPoint, identity, () => listed, context.ConnectionClosed).ConfigureAwait(false);
            }

            isAdmitted = true;
        }
    }
}

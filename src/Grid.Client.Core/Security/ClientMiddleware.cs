using Grid.Client.OrleansInternals;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;

namespace Grid.Client.Security;

/// <summary>
/// The order of a client's connection middleware, which mirrors the gateway's: Grid's TLS, the application's middleware, Grid's login,
/// and the check of the cluster's identity.
/// </summary>
internal static class ClientMiddleware
{
    /// <summary>Adds Grid's middleware to an Orleans client.</summary>
    public static void AddTo(IServiceCollection services)
    {
        ConnectTimeout.AddTo(services);
        ClientConnectionHooks.AddFirst(services, static connections =>
        {
            ConnectTimeout.Connect(connections);
            EncryptedTransport.Connect(connections);
        });
        ClientConnectionHooks.AddLast(services, ClientLogin.Connect);
        services.TryAddSingleton<GatewayIdentityCheck>();
        ClientConnectionHooks.AddLast(services, GatewayIdentityCheck.Connect);
    }
}

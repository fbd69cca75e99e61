using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Options;
using Orleans.Configuration;

namespace Grid.Client.Security;

/// <summary>
/// The order of a client's connection middleware, which mirrors the gateway's: Grid's TLS, the application's middleware, Grid's login,
/// and the check of the cluster's identity.
/// </summary>
internal static class ClientMiddleware
{
    private static readonly ConfigureOptions<ClientConnectionOptions> Encryption =
        new(static connections => connections.ConfigureConnection(EncryptedTransport.Connect));

    /// <summary>Adds Grid's middleware to an Orleans client.</summary>
    public static void AddTo(IServiceCollection services)
    {
        if (!services.Any(static service => !service.IsKeyedService && service.ImplementationInstance == Encryption))
            services.Insert(0, ServiceDescriptor.Singleton<IConfigureOptions<ClientConnectionOptions>>(Encryption));
        services.ConfigureLast<ClientConnectionOptions>(static connections => connections.ConfigureConnection(ClientLogin.Connect));
        services.TryAddSingleton<GatewayIdentityCheck>();
        services.ConfigureLast<ClientConnectionOptions>(static options => options.ConfigureConnection(GatewayIdentityCheck.Connect));
    }

    /// <summary>
    /// Returns whether the application has added middleware. Orleans does not expose it to other connections, so Grid must then open
    /// no socket of its own to a gateway.
    /// </summary>
    public static bool HasApplicationMiddleware(IServiceProvider services) =>
        services.GetServices<IConfigureOptions<ClientConnectionOptions>>().Any(static step => step != Encryption)
        || services.GetServices<IPostConfigureOptions<ClientConnectionOptions>>().Any();
}

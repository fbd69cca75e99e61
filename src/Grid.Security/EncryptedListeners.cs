using Grid.Client;
using Grid.Client.Security;
using Grid.Security.OrleansInternals;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.DependencyInjection;

namespace Grid.Security;

/// <summary>
/// Adds TLS to a silo's inbound and outbound connections and rejects unauthorized peers. Fails startup if other silos would reject this
/// silo's certificate.
/// </summary>
internal sealed class EncryptedListeners(ClusterSecurity security) : IConfigurationValidator
{
    private static readonly TimeSpan OpeningTime = TimeSpan.FromSeconds(5);

    /// <summary>Adds TLS as the first connection middleware, because all other middleware reads the decrypted stream.</summary>
    public static void AddTo(IServiceCollection services)
    {
        services.AddSingleton<IConfigurationValidator, EncryptedListeners>();
        services.AddSingleton<PendingConnections>();
        SiloConnectionHooks.AddFirst(
            services,
            gateway: static builder => Listen(builder, forSilos: false),
            inbound: static builder => Listen(builder, forSilos: true),
            outbound: EncryptedTransport.Connect);
    }

    /// <exception cref="OrleansConfigurationException">The certificate is not valid for a silo.</exception>
    public void ValidateConfiguration()
    {
        security.UseAsSilo();
        if (security.FaultAsSilo() is { } fault)
            throw new OrleansConfigurationException($"Other silos would refuse this one ({GridSecurityOptions.Section}:{nameof(GridSecurityOptions.Certificate)}): {fault}.");
    }

    private static void Listen(IConnectionBuilder connections, bool forSilos)
    {
        PendingConnections.Watch(connections);
        IServiceProvider services = connections.ApplicationServices;
        ClusterSecurity security = services.GetRequiredService<ClusterSecurity>();
        if (forSilos)
            connections.Use(next => context => ReceiveAsync(security, context, known => RunKnownAsync(services, known, next), forSilos));
        else if (security.IsOn)
            connections.Use(next => context => ReceiveAsync(security, context, next, forSilos));
    }

    /// <summary>
    /// Treats the connection as authenticated. Silos need only a certificate or, without TLS, their first bytes. Clients must still log in.
    /// </summary>
    private static Task RunKnownAsync(IServiceProvider services, ConnectionContext context, ConnectionDelegate next)
    {
        services.GetRequiredService<PendingConnections>().Remove(context);
        return next(context);
    }

    /// <summary>Runs an inbound connection with TLS if the peer uses it, and rejects a plaintext one if TLS is required.</summary>
    public static async Task ReceiveAsync(
        ClusterSecurity security, ConnectionContext context, ConnectionDelegate next, bool forSilos, bool requiresCertificate = true)
    {
        using CancellationTokenSource deadline = new(OpeningTime);
        bool? encrypted = await EncryptedTransport.IsEncryptedAsync(context.Transport.Input, deadline.Token).ConfigureAwait(false);
        if (encrypted is true && security.IsOn)
        {
            await EncryptedTransport.RunAsync(
                context, next, open => security.AcceptAsync(open, context.RemoteEndPoint, forSilos, requiresCertificate)).ConfigureAwait(false);
        }
        else if (encrypted is not null && security.TakesOpen)
        {
            await next(context).ConfigureAwait(false);
        }
        else if (encrypted is false)
        {
            security.LogRejection(context.RemoteEndPoint, $"it is not encrypted ({GridSecurityOptions.Section}:{nameof(GridSecurityOptions.Encryption)} is {nameof(GridEncryption.Required)})");
            await context.Transport.Output.WriteAsync(EncryptedTransport.Alert, deadline.Token).ConfigureAwait(false);
            await RefusedClients.SendAllAsync(context).ConfigureAwait(false);
        }
    }
}

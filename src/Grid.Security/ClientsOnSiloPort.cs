using Grid.Client.Compatibility;
using Grid.Client.OrleansInternals;
using Grid.Client.Security;
using Grid.Security.OrleansInternals;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Serialization;

namespace Grid.Security;

/// <summary>
/// Refuses clients that connect to the silo port, and names the gateway port. Orleans would accept their handshake and never respond to
/// their calls.
/// </summary>
/// <remarks>Thread-safe. Adds no cost to a connection after its handshake.</remarks>
internal sealed class ClientsOnSiloPort(
    IOptions<EndpointOptions> endpoints, OrleansCheck orleans, Serializer<ClientPreamble> requests, Serializer<GatewayPreamble> responses)
{
    private static readonly TimeSpan HandshakeTimeout = TimeSpan.FromSeconds(10);

    /// <summary>Adds the middleware to the silo port. It must follow the handlers of Grid's own protocols.</summary>
    public static void AddTo(IServiceCollection services)
    {
        services.AddSingleton<ClientsOnSiloPort>();
        services.HandleSilos<ClientsOnSiloPort>(static (handler, next, context) => handler.RunAsync(next, context));
    }

    private async Task RunAsync(ConnectionDelegate next, ConnectionContext context)
    {
        byte[]? refusal;
        try
        {
            using CancellationTokenSource deadline = new(HandshakeTimeout);
            bool? isLogin = await LoginFrame.IsLoginAsync(context.Transport.Input, deadline.Token).ConfigureAwait(false);
            if (isLogin is null)
                return;
            refusal = isLogin.Value ? RefuseLogin() : await RefuseHandshakeAsync(context, deadline.Token).ConfigureAwait(false);
            if (refusal is not null)
                await context.Transport.Output.WriteAsync(refusal, deadline.Token).ConfigureAwait(false);
        }
        catch (Exception end) when (end is IOException or OperationCanceledException)
        {
            return;
        }

        await (refusal is null ? next(context) : RefusedClients.SendAllAsync(context)).ConfigureAwait(false);
    }

    private byte[] RefuseLogin() => LoginFrame.Answer(LoginAnswer.Refused, Refusals.DescribeSiloPort(endpoints.Value.GatewayPort));

    /// <summary>Every Orleans client reports a cluster ID that differs from its own, so the explanation takes the place of that ID.</summary>
    /// <returns>Null if the peer is not a client.</returns>
    private async Task<byte[]?> RefuseHandshakeAsync(ConnectionContext context, CancellationToken cancellation)
    {
        if (!orleans.CanParseMessages)
            return null;
        (string? client, _) = await ClientPreamble.PeekAsync(context.Transport.Input, requests, cancellation).ConfigureAwait(false);
        if (client is null)
            throw new EndOfStreamException();
        if (client.Length == 0)
            return null;
        GatewayPreamble response = new() { ClusterId = Refusals.DescribeSiloPort(endpoints.Value.GatewayPort) };
        return response.ToFrame(responses);
    }
}

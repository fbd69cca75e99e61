using System.Diagnostics.Metrics;
using System.IO.Pipelines;
using Grid.Client.Telemetry;
using Grid.Transport.Sockets;
using Grid.Transport.Telemetry;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.DependencyInjection;

namespace Grid.Security;

/// <summary>
/// Closes connections that exceed the per-user or per-address limit, and connections of clients that do not read their replies. Publishes
/// connection and rejection counts on the "Grid" meter.
/// </summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class ClientConnections(Callers callers, ClientLimits limits, PendingConnections pending, AuditLog audit, IMeterFactory meters, TimeProvider time) : ILifecycleParticipant<ISiloLifecycle>
{
    private long _stuck;

    /// <summary>Adds the middleware to the gateway. It must follow <see cref="GatewayLogin"/>, which identifies the user.</summary>
    public static void AddTo(IServiceCollection services)
    {
        services.AddSingleton<ClientLimits>();
        services.AddSingleton<ClientConnections>();
        services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>>(static sp => sp.GetRequiredService<ClientConnections>());
        services.HandleClients<ClientConnections>(static (handler, next, context) => handler.RunAsync(next, context));
    }

    /// <inheritdoc/>
    public void Participate(ISiloLifecycle observer) => observer.Subscribe(
        nameof(ClientConnections),
        ServiceLifecycleStage.RuntimeInitialize,
        _ =>
        {
            Meter meter = meters.Create(GridTelemetry.MeterName);
            meter.CreateObservableUpDownCounter("grid.client.connections", () => callers.Count, "{connection}", "Client connections to this silo.");
            meter.CreateObservableCounter("grid.client.refusals", Refusals, "{refusal}", "Connections and calls rejected because a client exceeded a limit or did not read its replies.");
            return Task.CompletedTask;
        });

    private async Task RunAsync(ConnectionDelegate next, ConnectionContext context)
    {
        pending.Remove(context);

        // A client that connects while the silo starts times out and retries, so its abandoned attempts arrive together with its live
        // connection. Orleans sends replies on whichever it registers last, even if that one is closed.
        if (context is SocketConnection { IsClosedByPeer: true })
            return;
        if (limits.BoundsConnections && limits.RefuseConnection(callers.CountLike(context, out string user)) is { } why)
        {
            audit.Refused(user, context.RemoteEndPoint, why);
            return;
        }

        IDuplexPipe transport = context.Transport;
        context.Transport = new BackpressurePipe(transport, time, () => EndStuck(context));
        try
        {
            await next(context).ConfigureAwait(false);
        }
        finally
        {
            context.Transport = transport;
        }
    }

    private void EndStuck(ConnectionContext context)
    {
        Interlocked.Increment(ref _stuck);
        string why = $"the client has not read any replies for {BackpressurePipe.StallTimeout.TotalSeconds} s";
        audit.Refused(callers.UserOf(context), context.RemoteEndPoint, why);
        context.Abort(new ConnectionAbortedException($"The connection was closed: {why}."));
    }

    private IEnumerable<Measurement<long>> Refusals()
    {
        (long connections, long requests, long bytes) = limits.Refused;
        yield return new Measurement<long>(connections, GridAttributes.Tag(GridAttributes.Limit, "connections"));
        yield return new Measurement<long>(requests, GridAttributes.Tag(GridAttributes.Limit, "requests"));
        yield return new Measurement<long>(bytes, GridAttributes.Tag(GridAttributes.Limit, "bytes"));
        yield return new Measurement<long>(pending.Refused, GridAttributes.Tag(GridAttributes.Limit, "pending"));
        yield return new Measurement<long>(Volatile.Read(ref _stuck), GridAttributes.Tag(GridAttributes.Limit, "replies"));
    }
}

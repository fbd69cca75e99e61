using System.Diagnostics;
using System.Net;
using Grid.Client.Security;
using Grid.Security.OrleansInternals;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Grid.Security;

/// <summary>Sends the cluster's identity on Orleans' connections, and refuses the silos of other clusters. Thread-safe.</summary>
internal sealed partial class SiloIdentityCheck(IClusterIdentitySource source, OrleansCheck orleans, ILogger<SiloIdentityCheck> logger)
{
    private static readonly TimeSpan HandshakeTimeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan LogPeriod = TimeSpan.FromSeconds(10);

    private long _loggedAt;

    /// <summary>Adds the middleware. It must follow the handlers of direct connections.</summary>
    public static void AddTo(IServiceCollection services)
    {
        services.AddSingleton<SiloIdentityCheck>();
        services.HandleClients<SiloIdentityCheck>(static (handler, next, context) => handler.AcceptAsync(next, context));
        services.HandleSilos<SiloIdentityCheck>(static (handler, next, context) => handler.AcceptAsync(next, context));
        services.HandleOutbound<SiloIdentityCheck>(static (handler, next, context) => handler.ConnectAsync(next, context));
    }

    private async Task AcceptAsync(ConnectionDelegate next, ConnectionContext context)
    {
        ClusterIdentity? peer = null;
        if (orleans.CanParseMessages)
        {
            using CancellationTokenSource deadline = new(HandshakeTimeout);
            peer = await IdentityTrailer.PeekAsync(context.Transport.Input, deadline.Token).ConfigureAwait(false);
        }

        if (peer is null)
            await next(context).ConfigureAwait(false);
        else if (Admits(context, peer))
            await IdentityExchange.RunAsync(context, next, source.GetIdentity(), check: null).ConfigureAwait(false);
    }

    private Task ConnectAsync(ConnectionDelegate next, ConnectionContext context)
    {
        return orleans.CanParseMessages ? IdentityExchange.RunAsync(context, next, source.GetIdentity(), CheckAsync) : next(context);

        Task CheckAsync(ClusterIdentity peer) =>
            Admits(context, peer) ? Task.CompletedTask : throw new IOException($"The silo at {context.RemoteEndPoint} belongs to {peer}.");
    }

    private bool Admits(ConnectionContext context, ClusterIdentity peer)
    {
        ClusterIdentity own = source.GetIdentity();
        if (!own.ConflictsWith(peer))
            return true;
        if (Stopwatch.GetElapsedTime(Volatile.Read(ref _loggedAt)) > LogPeriod)
        {
            Volatile.Write(ref _loggedAt, Stopwatch.GetTimestamp());
            LogRefused(context.RemoteEndPoint, peer, own);
        }

        return false;
    }

    [LoggerMessage(EventId = 2740, Level = LogLevel.Warning,
        Message = "Refused the silo at {Remote}: it belongs to {Theirs}, but this silo belongs to {Ours}. An address may have been reused")]
    private partial void LogRefused(EndPoint? remote, ClusterIdentity theirs, ClusterIdentity ours);
}

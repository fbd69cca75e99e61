using System.Diagnostics;
using System.IO.Pipelines;
using System.Net;
using Grid.Security.OrleansInternals;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;

namespace Grid.Security;

/// <summary>
/// Reports clients that are configured for another cluster. The Orleans gateway rejects them without logging and usually closes the
/// connection before sending its handshake, which names the cluster. This middleware logs the rejection and keeps the connection open until
/// the client has read the handshake, so that the client can report the mismatch too.
/// </summary>
/// <remarks>Thread-safe. Adds no cost to accepted connections.</remarks>
internal sealed partial class RefusedClients(IOptions<ClusterOptions> cluster, ILogger<RefusedClients> logger)
{
    private static readonly TimeSpan ReadTime = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan RejectionLogPeriod = TimeSpan.FromSeconds(10);

    private long _reported;

    /// <summary>Adds the middleware to the gateway.</summary>
    public static void AddTo(IServiceCollection services)
    {
        services.AddSingleton<RefusedClients>();
        services.HandleClients<RefusedClients>(static (handler, next, context) => handler.RunAsync(next, context));
    }

    private async Task RunAsync(ConnectionDelegate next, ConnectionContext context)
    {
        try
        {
            await next(context);
        }
        catch (Exception refusal) when (OrleansErrors.IsRefusedHandshake(refusal))
        {
            if (OrleansErrors.IsOtherCluster(refusal))
                Announce(context.RemoteEndPoint);
            await SendAllAsync(context);
            throw;
        }
    }

    /// <summary>
    /// Flushes the rejection and waits for the peer to disconnect. Orleans clients discard unread data if the silo closes first.
    /// </summary>
    public static async Task SendAllAsync(ConnectionContext context)
    {
        using CancellationTokenSource deadline = CancellationTokenSource.CreateLinkedTokenSource(context.ConnectionClosed);
        deadline.CancelAfter(ReadTime);
        try
        {
            await context.Transport.Output.FlushAsync(deadline.Token).ConfigureAwait(false);
            for (bool isOver = false; !isOver;)
            {
                ReadResult read = await context.Transport.Input.ReadAsync(deadline.Token).ConfigureAwait(false);
                context.Transport.Input.AdvanceTo(read.Buffer.End);
                isOver = read.IsCompleted;
            }
        }
        catch (Exception end) when (end is OperationCanceledException or IOException or InvalidOperationException)
        {
            // The peer reset the connection or did not close it in time, or the transport is no longer readable.
        }
    }

    /// <summary>Logs a client of another cluster. Rate limited.</summary>
    public void Announce(EndPoint? client)
    {
        long reported = Volatile.Read(ref _reported), now = Stopwatch.GetTimestamp();
        if ((reported == 0 || Stopwatch.GetElapsedTime(reported, now) > RejectionLogPeriod) && Interlocked.CompareExchange(ref _reported, now, reported) == reported)
            LogRefused(client, cluster.Value.ClusterId);
    }

    [LoggerMessage(EventId = 2702, Level = LogLevel.Warning,
        Message = "A client at {Client} is configured for another cluster and was refused: this is cluster '{Cluster}'. Check the client's cluster ID and silo addresses")]
    private partial void LogRefused(EndPoint? client, string cluster);
}

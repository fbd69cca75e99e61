using System.Buffers.Binary;
using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using Grid.Client.Compatibility;
using Grid.Client.OrleansInternals;
using Grid.Client.Security;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Messaging;
using Orleans.Runtime.Messaging;
using Orleans.Serialization;

namespace Grid.Client.Hosting;

/// <summary>
/// Diagnoses gateways that close the connection because they belong to another cluster or require encryption. Retrying cannot fix either.
/// Orleans keeps retrying and rarely learns the cause, because the gateway closes before its response is sent.
/// </summary>
/// <remarks>
/// An earlier silo version delivers about one handshake response in twenty, so the probe repeats for up to <see cref="WaitLimit"/>. A client
/// that encrypts does not probe, because it always receives the response. An inconclusive probe is repeated after 10 s at the earliest. Not
/// thread-safe.
/// </remarks>
internal sealed class ClusterQuery(IServiceProvider client)
{
    private const int GatewaysMax = 4;
    private const int MaxPreambleBytes = 1024;

    /// <summary>The placeholder cluster id for a gateway that responds with a TLS alert.</summary>
    private const string Encrypted = "";

    private static readonly TimeSpan WaitLimit = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan AgainAfter = TimeSpan.FromSeconds(10);

    private long _asked;

    /// <summary>
    /// The certificate problem that the last <see cref="ExplainAsync"/> found, as a clause, or null. Such a problem is not permanent,
    /// because certificates are reloaded.
    /// </summary>
    public string? CertificateProblem { get; private set; }

    /// <summary>
    /// Returns an exception if the gateways reject the user, belong to another cluster, require encryption or are silo ports (the last
    /// two as a <see cref="GridUnavailableException"/>). Otherwise returns null.
    /// </summary>
    /// <param name="failure">The connection failure reported by Orleans.</param>
    /// <param name="cancellation">Cancels the probe.</param>
    public async Task<GridException?> ExplainAsync(Exception failure, CancellationToken cancellation)
    {
        if (ClientMiddleware.RefusalIn(failure) is { } refused)
            return refused;
        if (GatewayPreamble.FindSiloPortRefusal(failure) is { } wrongPort)
            return Refusals.SiloPort(wrongPort, failure);
        if (LacksCause(failure))
            return null;
        if (!HungUp(failure))
        {
            CertificateProblem = null;
            return null;
        }

        if ((_asked != 0 && Stopwatch.GetElapsedTime(_asked) < AgainAfter) || ClientConnectionHooks.HasApplicationMiddleware(client))
            return null;
        _asked = Stopwatch.GetTimestamp();
        string ours = client.GetRequiredService<IOptions<ClusterOptions>>().Value.ClusterId;
        IList<Uri> gateways = await client.GetRequiredService<IGatewayListProvider>().GetGateways().ConfigureAwait(false);
        IPEndPoint[] endpoints = [.. gateways.Take(GatewaysMax).Select(static uri => uri.ToIPEndPoint()!)];
        if (client.GetService<ClusterSecurity>() is { Connects: true } security)
        {
            CertificateProblem = await CertificateProbe.FindProblemAsync(security, endpoints, WaitLimit, cancellation).ConfigureAwait(false);
            return null;
        }

        foreach (IPEndPoint gateway in endpoints)
        {
            if (await AskAsync(gateway, ours, cancellation).ConfigureAwait(false) is not { } theirs || theirs == ours)
                continue;
            return theirs == Encrypted ? Refusals.RequiresTls(gateway, failure) : Refusals.OtherCluster(gateway, theirs, ours, failure);
        }

        return null;
    }

    /// <summary>Returns whether Orleans reports no cause, because the attempt timed out or was skipped after a recent failure.</summary>
    public static bool LacksCause(Exception failure) => failure switch
    {
        AggregateException many => many.InnerExceptions.All(LacksCause),
        { InnerException: { } inner } => LacksCause(inner),
        _ => failure is ConnectionFailedException,
    };

    /// <summary>Returns whether a gateway accepted the connection and closed it during the login or the handshake.</summary>
    private static bool HungUp(Exception failure) => failure switch
    {
        AggregateException many => many.InnerExceptions.Any(HungUp),
        { InnerException: { } inner } => HungUp(inner),
        _ => failure is InvalidOperationException or ConnectionAbortedException or IOException or InvalidDataException
            or SocketException { SocketErrorCode: SocketError.ConnectionReset },
    };

    /// <summary>Returns a gateway's cluster id, or null if the gateway does not report one.</summary>
    private async Task<string?> AskAsync(IPEndPoint gateway, string ours, CancellationToken cancellation)
    {
        Serializer<GatewayPreamble> serializer = client.GetRequiredService<Serializer<GatewayPreamble>>();
        byte[] message = new GatewayPreamble { ClusterId = ours }.ToFrame(serializer);
        byte[] answer = new byte[sizeof(int) + MaxPreambleBytes];
        using CancellationTokenSource deadline = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        deadline.CancelAfter(WaitLimit);
        for (long began = Stopwatch.GetTimestamp(); Stopwatch.GetElapsedTime(began) < WaitLimit;)
        {
            try
            {
                using Socket socket = new(gateway.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
                await socket.ConnectAsync(gateway, deadline.Token).ConfigureAwait(false);
                await socket.SendAsync(message, deadline.Token).ConfigureAwait(false);
                int length = await ReceiveAsync(socket, answer, deadline.Token).ConfigureAwait(false);
                if (length != 0)
                    return length > 0 ? serializer.Deserialize(answer.AsSpan(sizeof(int), length))?.ClusterId : EncryptedTransport.IsAlert(answer) ? Encrypted : null;
            }
            catch (SocketException hungUp) when (hungUp.SocketErrorCode is SocketError.ConnectionReset or SocketError.Shutdown)
            {
                // Treat a reset like an empty response and retry.
            }
            catch (Exception silence) when (silence is SocketException or OperationCanceledException && !cancellation.IsCancellationRequested)
            {
                return null;
            }
        }

        return null;
    }

    /// <summary>Returns the length of the received handshake, 0 if it is incomplete, or -1 if the response is not a handshake.</summary>
    private static async Task<int> ReceiveAsync(Socket socket, byte[] answer, CancellationToken cancellation)
    {
        for (int have = 0; ;)
        {
            int more = await socket.ReceiveAsync(answer.AsMemory(have), cancellation).ConfigureAwait(false);
            if (more == 0)
                return 0;
            have += more;
            if (have < sizeof(int))
                continue;
            int length = BinaryPrimitives.ReadInt32LittleEndian(answer);
            if (length is < 1 or > MaxPreambleBytes)
                return -1;
            if (have >= sizeof(int) + length)
                return length;
        }
    }
}

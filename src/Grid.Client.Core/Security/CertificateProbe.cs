using System.Net;
using System.Net.Sockets;
using System.Runtime.CompilerServices;

namespace Grid.Client.Security;

/// <summary>Finds out whether a certificate is why a client cannot connect.</summary>
/// <remarks>
/// In TLS 1.3 the client's handshake completes before the silo has validated the client's certificate, and the silo then closes the
/// connection without a reason. A silo that accepts the certificate keeps the connection open and waits for the login.
/// </remarks>
internal static class CertificateProbe
{
    /// <summary>A silo that stops also closes connections, but it does not accept a second one.</summary>
    private const int Attempts = 2;

    /// <summary>Returns a clause that describes the problem, or null if no gateway is reachable or one of them accepts the client.</summary>
    public static async Task<string?> FindProblemAsync(
        ClusterSecurity security, IEnumerable<IPEndPoint> gateways, TimeSpan timeout, CancellationToken cancellation)
    {
        using CancellationTokenSource deadline = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        deadline.CancelAfter(timeout);
        (bool IsReached, string? Problem)[] results =
            await Task.WhenAll(gateways.Select(gateway => ProbeAsync(security, gateway, deadline.Token))).ConfigureAwait(false);
        string?[] problems = [.. results.Where(static result => result.IsReached).Select(static result => result.Problem)];
        return problems.Contains(null) ? null : problems.FirstOrDefault();
    }

    private static async Task<(bool IsReached, string? Problem)> ProbeAsync(ClusterSecurity security, IPEndPoint gateway, CancellationToken cancellation)
    {
        string? problem = null;
        for (int attempt = 0; attempt < Attempts; attempt++)
        {
            using TcpClient connection = new(gateway.AddressFamily);
            try
            {
                await connection.ConnectAsync(gateway, cancellation).ConfigureAwait(false);
                problem = await HandshakeAsync(security, connection.GetStream(), gateway, cancellation).ConfigureAwait(false);
            }
            catch (Exception failure) when (failure is SocketException or OperationCanceledException)
            {
                return (false, null);
            }

            if (problem is null)
                break;
        }

        return (true, problem);
    }

    private static async Task<string?> HandshakeAsync(ClusterSecurity security, Stream open, IPEndPoint gateway, CancellationToken cancellation)
    {
        string? rejected = null;
        try
        {
            Stream encrypted = await security.ConnectAsync(open, $"{gateway}", cancellation).ConfigureAwait(false);
            await using ConfiguredAsyncDisposable closing = encrypted.ConfigureAwait(false);
            rejected = $"silo {gateway} rejects this client's certificate {security.Description}. The silo's log has the reason. " +
                "A silo port also rejects client certificates, so check that this is the gateway port";
            return await encrypted.ReadAsync(new byte[1], cancellation).ConfigureAwait(false) == 0 ? rejected : null;
        }
        catch (IOException failure)
        {
            return rejected ?? failure.Message;
        }
        catch (OperationCanceledException)
        {
            return null;
        }
    }
}

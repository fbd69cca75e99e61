using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;
using System.Runtime.CompilerServices;
using Grid.Transport.Connections;

namespace Grid.Client.Security;

/// <summary>A client and a silo disagree about TLS. It is not permanent, because certificates are reloaded.</summary>
internal sealed class CertificateProblemException(string clause) : IOException(clause);

/// <summary>Finds out whether a certificate is why a client cannot connect.</summary>
/// <remarks>
/// In TLS 1.3 the client's handshake completes before the silo has validated the client's certificate, and the silo then closes the
/// connection without a reason. A silo that accepts the certificate keeps the connection open and waits for the login. A connection that
/// closes during the handshake proves nothing, because a proxy does that while no silo runs behind it.
/// </remarks>
internal static class CertificateProbe
{
    /// <summary>A silo that stops also closes connections, but it does not accept a second one.</summary>
    private const int Attempts = 2;

    /// <summary>Returns a clause that describes the problem, or null if no silo is reachable or one of them accepts the client.</summary>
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

    private static async Task<(bool IsReached, string? Problem)> ProbeAsync(
        ClusterSecurity security, IPEndPoint gateway, CancellationToken cancellation)
    {
        string? problem = null;
        for (int attempt = 0; attempt < Attempts; attempt++)
        {
            try
            {
                problem = await TryTlsAsync(security, gateway, cancellation).ConfigureAwait(false);
            }
            catch (IOException)
            {
                return await RespondsInPlaintextAsync(gateway, cancellation).ConfigureAwait(false)
                    ? (true, $"silo {gateway} does not use TLS. Give it a certificate, or remove the one of this client")
                    : (false, null);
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

    /// <exception cref="IOException">The handshake has failed before either side has judged a certificate.</exception>
    private static async Task<string?> TryTlsAsync(ClusterSecurity security, IPEndPoint gateway, CancellationToken cancellation)
    {
        using TcpClient connection = new(gateway.AddressFamily);
        await connection.ConnectAsync(gateway, cancellation).ConfigureAwait(false);
        string? rejected = null;
        try
        {
            Stream encrypted = await security.ConnectAsync(connection.GetStream(), $"{gateway}", cancellation).ConfigureAwait(false);
            await using ConfiguredAsyncDisposable closing = encrypted.ConfigureAwait(false);
            rejected = $"silo {gateway} rejects this client's certificate {security.Description}. The silo's log has the reason. " +
                "A silo port also rejects client certificates, so check that this is the gateway port";
            return await encrypted.ReadAsync(new byte[1], cancellation).ConfigureAwait(false) == 0 ? rejected : null;
        }
        catch (IOException failure) when (rejected is not null || failure is CertificateProblemException)
        {
            return rejected ?? failure.Message;
        }
        catch (OperationCanceledException)
        {
            return null;
        }
    }

    /// <summary>Sends a handshake without credentials, which no silo accepts because of its version.</summary>
    private static async Task<bool> RespondsInPlaintextAsync(IPEndPoint gateway, CancellationToken cancellation)
    {
        using TcpClient connection = new(gateway.AddressFamily);
        byte[] request = new Handshake(Version: 0, IsRejected: false, Handshake.AnySilo).ToBytes();
        byte[] opening = new byte[sizeof(int)];
        try
        {
            await connection.ConnectAsync(gateway, cancellation).ConfigureAwait(false);
            await connection.GetStream().WriteAsync(request, cancellation).ConfigureAwait(false);
            await connection.GetStream().ReadExactlyAsync(opening, cancellation).ConfigureAwait(false);
            return request.StartsWith(opening) || BinaryPrimitives.ReadInt32LittleEndian(opening) == LoginFrame.Mark;
        }
        catch (Exception failure) when (failure is IOException or SocketException or OperationCanceledException)
        {
            return false;
        }
    }
}

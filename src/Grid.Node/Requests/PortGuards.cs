using System.Net;
using Grid.Transport.Sockets;
using Microsoft.Extensions.Logging;

namespace Grid.Node.Requests;

/// <summary>
/// Creates the <see cref="AcceptGuard"/> of each port. As file descriptors run out, clients are refused first, then health probes, and other
/// silos last, so that the silo stays in its cluster.
/// </summary>
internal sealed partial class PortGuards(ILogger<PortGuards> logger)
{
    public AcceptGuard ForClients(EndPoint port, byte[]? refusal = null) => Create(port, reserveDivisor: 8, refusal);

    public AcceptGuard ForHttp(EndPoint port) => Create(port, reserveDivisor: 12);

    public AcceptGuard ForSilos(EndPoint port) => Create(port, reserveDivisor: 16);

    private AcceptGuard Create(EndPoint port, int reserveDivisor, byte[]? refusal = null) =>
        new(reserveDivisor, reason => LogShortage(port, reason)) { Refusal = refusal ?? [] };

    [LoggerMessage(EventId = 2610, Level = LogLevel.Error,
        Message = "Not accepting connections on {Endpoint}: {Reason}. Raise the limit on open files (ulimit -n, LimitNOFILE) or close " +
        "unused connections. The port recovers by itself")]
    private partial void LogShortage(EndPoint endpoint, string reason);
}

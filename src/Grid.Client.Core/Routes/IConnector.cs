using Grid.Client.Contracts;
using Grid.Transport.Connections;

namespace Grid.Client.Routes;

/// <summary>Opens direct connections to silos.</summary>
internal interface IConnector
{
    /// <summary>Opens the connection of a lane to the silo that returned <paramref name="front"/>.</summary>
    /// <returns>The connection, or null if this client must not or cannot connect to that silo directly.</returns>
    /// <exception cref="Exception">The silo is unreachable or rejected the connection.</exception>
    Task<RequestConnection?> ConnectAsync(FrontInfo front, int lane, CancellationToken cancellation);

    /// <summary>Opens a connection to whichever silo is behind the next gateway address. The connection has the silo's name.</summary>
    /// <returns>The connection, or null if this client must not connect directly.</returns>
    /// <exception cref="Exception">The gateway is unreachable or rejected the connection.</exception>
    Task<RequestConnection?> ConnectToAnyAsync(CancellationToken cancellation);
}

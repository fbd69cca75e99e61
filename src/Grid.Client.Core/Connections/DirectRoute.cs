using Grid.Client.Routes;
using Grid.Formats.Buffers;
using Grid.Transport;
using Grid.Transport.Connections;

namespace Grid.Client.Connections;

/// <summary>The route to one silo on its connections. Immutable; the owner replaces it when a connection opens or closes.</summary>
/// <param name="connections">The connection of each lane.</param>
internal sealed class DirectRoute(RequestConnection[] connections) : ISiloRoute
{
    private readonly Lanes _lanes = new(connections.Length);

    public bool CanSendInline(int shard) => Of(shard).IsOpen;

    public IReadChannel? FindReadChannel(int shard) => FindOpenConnection(shard);

    public RequestConnection? FindOpenConnection(int shard) => Of(shard) is { IsOpen: true } open ? open : null;

    public bool TrySend(int shard, PooledBuffer request, IReplyReceiver receiver, bool inline) =>
        Of(shard).TrySend(shard, request, receiver, inline);

    private RequestConnection Of(int shard) => connections[_lanes.Of(shard)];
}

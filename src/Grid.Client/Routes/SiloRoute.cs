using Grid.Formats.Buffers;
using Grid.Transport;
using Grid.Transport.Connections;

namespace Grid.Client.Routes;

/// <summary>The route to one silo: the direct connection of a shard's lane if that is open, and Orleans calls otherwise.</summary>
/// <remarks>
/// <para>
/// Orleans calls are needed while the connection is being opened, behind a load balancer or port mapping, with custom client
/// middleware, and for silos of version 0.1.0.
/// </para>
/// <para>Thread-safe. A route that has failed stays broken, and its owner creates another one when the silo responds again.</para>
/// </remarks>
/// <param name="lanes">Divides the shards among the connections.</param>
/// <param name="findConnection">Returns the latest connection of a lane, or null.</param>
/// <param name="bundles">The Orleans calls to the silo.</param>
internal sealed class SiloRoute(Lanes lanes, Func<int, RequestConnection?> findConnection, BundleChannel bundles) : IRequestChannel
{
    private readonly RequestConnection?[] _connections = new RequestConnection?[lanes.Count];
    private bool _isUsed;

    /// <summary>Gets whether the silo has failed to respond on this route.</summary>
    public bool IsBroken => bundles.IsBroken || Array.Exists(_connections, static connection => connection is { IsClosed: true });

    public bool CanSendInline(int shard) => _connections[lanes.Of(shard)] is { IsOpen: true };

    /// <summary>Returns the direct connection for a shard if it accepts requests.</summary>
    public RequestConnection? FindOpenConnection(int shard)
    {
        // Many threads send on one route, so avoid writing to its cache line.
        if (!_isUsed)
            _isUsed = true;
        int lane = lanes.Of(shard);
        if (_connections[lane] is { IsOpen: true, IsFallback: false } current)
            return current;
        return findConnection(lane) is { IsOpen: true } opened ? _connections[lane] = opened : null;
    }

    /// <summary>Returns whether a request has used the route since the previous call.</summary>
    public bool TakeUsed() => Interlocked.Exchange(ref _isUsed, false);

    public bool TrySend(int shard, PooledBuffer request, IReplyReceiver receiver, bool inline) =>
        FindOpenConnection(shard)?.TrySend(shard, request, receiver, inline) is true
        || (!IsBroken && bundles.TrySend(shard, request, receiver, inline));

    /// <summary>Fails the Orleans calls in flight immediately, because the silo is known to be gone.</summary>
    public void Abandon(string reason) => bundles.Abandon(reason);
}

using Grid.Formats.Buffers;
using Grid.Transport;
using Grid.Transport.Connections;

namespace Grid.Client.Routes;

/// <summary>The route to one silo: its direct connection if one is open, and Orleans calls otherwise.</summary>
/// <remarks>
/// <para>
/// Orleans calls are needed while the connection is being opened, behind a load balancer or port mapping, with custom client
/// middleware, and for silos of version 0.1.0.
/// </para>
/// <para>Thread-safe. A route that has failed stays broken, and its owner creates another one when the silo responds again.</para>
/// </remarks>
/// <param name="findConnection">Returns the latest connection to the silo, or null.</param>
/// <param name="bundles">The Orleans calls to the silo.</param>
internal sealed class SiloRoute(Func<RequestConnection?> findConnection, BundleChannel bundles) : IRequestChannel
{
    private RequestConnection? _connection;
    private bool _isUsed;

    /// <summary>Gets whether the silo has failed to respond on this route.</summary>
    public bool IsBroken => bundles.IsBroken || _connection is { IsClosed: true };

    public bool CanSendInline => _connection is { IsOpen: true };

    /// <summary>Returns the direct connection if it accepts requests.</summary>
    public RequestConnection? FindOpenConnection()
    {
        // Many threads send on one route, so avoid writing to its cache line.
        if (!_isUsed)
            _isUsed = true;
        if (_connection is { IsOpen: true, IsFallback: false } current)
            return current;
        return findConnection() is { IsOpen: true } opened ? _connection = opened : null;
    }

    /// <summary>Returns whether a request has used the route since the previous call.</summary>
    public bool TakeUsed() => Interlocked.Exchange(ref _isUsed, false);

    public bool TrySend(int shard, PooledBuffer request, IReplyReceiver receiver, bool inline) =>
        FindOpenConnection()?.TrySend(shard, request, receiver, inline) is true || (!IsBroken && bundles.TrySend(shard, request, receiver, inline));

    /// <summary>Fails the Orleans calls in flight immediately, because the silo is known to be gone.</summary>
    public void Abandon(string reason) => bundles.Abandon(reason);
}

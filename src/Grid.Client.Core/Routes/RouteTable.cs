using Grid.Formats.Buffers;
using Grid.Transport;
using Grid.Transport.Connections;

namespace Grid.Client.Routes;

/// <summary>The route to another silo for each shard. It is a hint that its owner replaces from time to time. Thread-safe.</summary>
/// <param name="throughOtherSilos">
/// Whether a batch whose route is broken is sent to another silo, which forwards it. An external client gets no response to a grain call
/// that its gateway forwarded to a silo that then crashed, whereas a forwarding silo reports the failure.
/// </param>
internal sealed class RouteTable(bool throughOtherSilos = false)
{
    private volatile IRequestChannel?[] _routes = [];
    private volatile ISiloRoute?[] _primaryRoutes = [];
    private volatile ISiloRoute?[] _replicaRoutes = [];
    private volatile SiloIdentity?[] _silos = [];
    private volatile bool _wasUsed;

    /// <summary>Gets or replaces the route of each shard; null where it is unknown.</summary>
    public IReadOnlyList<IRequestChannel?> Routes
    {
        get => _routes;
        set => _routes = [.. value];
    }

    /// <summary>Gets or replaces the route to the silo of each shard's primary; null where batches must be forwarded.</summary>
    public IReadOnlyList<ISiloRoute?> PrimaryRoutes
    {
        get => _primaryRoutes;
        set => _primaryRoutes = [.. value];
    }

    /// <summary>Gets or replaces the route to a replica that is nearer than the primary; null where there is none.</summary>
    public IReadOnlyList<ISiloRoute?> ReplicaRoutes
    {
        get => _replicaRoutes;
        set => _replicaRoutes = [.. value];
    }

    /// <summary>Gets or replaces the silo of each shard's primary, even if another silo forwards to it; null where it is unknown.</summary>
    public IReadOnlyList<SiloIdentity?> Silos
    {
        get => _silos;
        set => _silos = [.. value];
    }

    /// <summary>Whether a route was requested since <see cref="ResetUse"/>. An idle client need not refresh its routes.</summary>
    public bool WasUsed => _wasUsed;

    public void ResetUse() => _wasUsed = false;

    /// <summary>Returns the silo of the shard's primary, or null if it is unknown.</summary>
    public SiloIdentity? FindSilo(int shard) => Find(_silos, shard);

    /// <summary>Returns the open connection to the silo of the shard's primary, or null if there is none.</summary>
    public RequestConnection? FindConnection(int shard) => Find(_primaryRoutes, shard)?.FindOpenConnection(shard);

    /// <summary>Returns the channel for direct reads to the silo of the shard's primary, or null if there is none.</summary>
    public IReadChannel? FindReadChannel(int shard) => Find(_primaryRoutes, shard)?.FindReadChannel(shard);

    /// <summary>Returns the channel for gets to a replica that is nearer than the primary, or null if there is none.</summary>
    public IReadChannel? FindReplicaChannel(int shard) => Find(_replicaRoutes, shard)?.FindReadChannel(shard);

    /// <inheritdoc cref="IRequestChannel.CanSendInline"/>
    public bool CanSendInline(int shard) => Find(_routes, shard)?.CanSendInline(shard) is true;

    /// <inheritdoc cref="IRequestChannel.TrySend"/>
    public bool TrySend(int shard, PooledBuffer request, IReplyReceiver receiver, bool inline)
    {
        IRequestChannel?[] routes = _routes;
        if (Find(routes, shard) is not { } own)
            return false;
        if (own.TrySend(shard, request, receiver, inline))
            return true;
        foreach (IRequestChannel? other in throughOtherSilos ? routes : [])
        {
            if (other != own && other?.TrySend(shard, request, receiver, inline: false) is true)
                return true;
        }

        return false;
    }

    private T? Find<T>(T?[] routes, int shard)
        where T : class
    {
        if (!_wasUsed)
            _wasUsed = true;
        return (uint)shard < (uint)routes.Length ? routes[shard] : null;
    }
}

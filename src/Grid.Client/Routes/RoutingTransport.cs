using Grid.Client.Pipelines;
using Grid.Formats.Buffers;
using Grid.Transport;
using Grid.Transport.Connections;

namespace Grid.Client.Routes;

/// <summary>
/// Sends each batch to the silo of its shard's primary, or calls the shard grain if that silo is unknown. The choice does not affect
/// correctness: the number of a batch decides whether it is applied, however it arrives and however often.
/// </summary>
/// <param name="grainCalls">Calls the shard grains.</param>
/// <param name="throughOtherSilos">
/// Whether a batch whose route is broken is sent to another silo, which forwards it. An external client gets no response to a grain call
/// that its gateway forwarded to a silo that then crashed, whereas a forwarding silo reports the failure.
/// </param>
internal sealed class RoutingTransport(IShardTransport grainCalls, bool throughOtherSilos = false) : IShardTransport
{
    /// <summary>The size from which a batch is sent in its own grain call, so that it does not delay small batches.</summary>
    public const int LargeBatchBytes = 128 * 1024;

    private IRequestChannel?[] _routes = [];
    private SiloRoute?[] _primaryRoutes = [];

    /// <summary>Gets or replaces the route of each shard; null where it is unknown.</summary>
    public IReadOnlyList<IRequestChannel?> Routes
    {
        get => Volatile.Read(ref _routes);
        set => Volatile.Write(ref _routes, [.. value]);
    }

    /// <summary>Gets or replaces the route to the silo of each shard's primary; null where batches must be forwarded.</summary>
    public IReadOnlyList<SiloRoute?> PrimaryRoutes
    {
        get => Volatile.Read(ref _primaryRoutes);
        set => Volatile.Write(ref _primaryRoutes, [.. value]);
    }

    public RequestConnection? FindConnection(int shard)
    {
        SiloRoute?[] routes = Volatile.Read(ref _primaryRoutes);
        return (uint)shard < (uint)routes.Length ? routes[shard]?.FindOpenConnection() : null;
    }

    public ValueTask<PooledBuffer> ExecuteAsync(int shard, PooledBuffer request)
    {
        ReplyTask reply = new();
        Send(shard, request, reply, inline: false);
        return new ValueTask<PooledBuffer>(reply.Task);
    }

    public bool CanSendInline(int shard)
    {
        IRequestChannel?[] routes = Volatile.Read(ref _routes);
        return (uint)shard < (uint)routes.Length && routes[shard] is { CanSendInline: true };
    }

    public void Send(int shard, PooledBuffer request, IReplyReceiver receiver, bool inline)
    {
        IRequestChannel?[] routes = Volatile.Read(ref _routes);
        if ((uint)shard < (uint)routes.Length && request.Length < LargeBatchBytes && routes[shard] is { } own)
        {
            if (own.TrySend(shard, request, receiver, inline))
                return;
            foreach (IRequestChannel? other in throughOtherSilos ? routes : [])
            {
                if (other != own && other?.TrySend(shard, request, receiver, inline: false) is true)
                    return;
            }
        }

        grainCalls.Send(shard, request, receiver, inline: false);
    }
}

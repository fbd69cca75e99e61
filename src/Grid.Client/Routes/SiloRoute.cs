using Grid.Formats.Buffers;
using Grid.Transport;
using Grid.Transport.Connections;

namespace Grid.Client.Routes;

/// <summary>The route to one silo: the direct connection of a shard's lane if that is open, and Orleans calls otherwise.</summary>
/// <remarks>
/// <para>
/// A silo needs Orleans calls while its connection is being opened. An Orleans client that has this route uses nothing else.
/// </para>
/// <para>Thread-safe. A route that has failed stays broken, and its owner creates another one when the silo responds again.</para>
/// </remarks>
/// <param name="lanes">Divides the shards among the connections.</param>
/// <param name="findConnection">Returns the latest connection of a lane, or null.</param>
/// <param name="bundles">The Orleans calls that carry batches, or null if Orleans has no gateway on the silo.</param>
/// <param name="reads">The Orleans calls that carry direct reads, or null to send none.</param>
internal sealed class SiloRoute(
    Lanes lanes, Func<int, RequestConnection?> findConnection, BundleChannel? bundles, BundleChannel? reads = null)
    : ISiloRoute
{
    private readonly RequestConnection?[] _connections = new RequestConnection?[lanes.Count];
    private bool _isUsed;

    /// <summary>Gets whether the silo has failed to respond on this route.</summary>
    public bool IsBroken => bundles is { IsBroken: true } || reads is { IsBroken: true }
        || Array.Exists(_connections, static connection => connection is { IsClosed: true });

    /// <inheritdoc cref="BundleChannel.MayBeUploading"/>
    public bool MayBeUploading => bundles is { MayBeUploading: true };

    public bool CanSendInline(int shard) => _connections[lanes.Of(shard)] is { IsOpen: true } || bundles?.CanSendInline(shard) is true;

    /// <summary>Returns the channel for the direct reads of a shard, or null if there is none.</summary>
    public IReadChannel? FindReadChannel(int shard) => (IReadChannel?)FindOpenConnection(shard) ?? (IsBroken ? null : reads);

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
        || (!IsBroken && bundles?.TrySend(shard, request, receiver, inline) is true);

    /// <summary>Fails the Orleans calls in flight immediately, because the silo is known to be gone.</summary>
    public void Abandon(string reason)
    {
        bundles?.Abandon(reason);
        reads?.Abandon(reason);
    }
}

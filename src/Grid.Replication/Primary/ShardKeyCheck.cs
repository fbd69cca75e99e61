using System.Text;
using Grid.Commands.Transactions;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Replication.Transactions;

namespace Grid.Replication.Primary;

/// <summary>Returns the shard of a key in a cluster with the given number of shards.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public delegate int ShardOfKey(ReadOnlySpan<byte> key, int shardCount);

/// <summary>
/// Rejects keys of other shards. A client can outlive its cluster, and with the old shard count it would write keys where no reader finds
/// them. The same holds for a client that has missed a change to a keyspace's routing.
/// </summary>
internal sealed class ShardKeyCheck(PrimaryTerm term, int shardCount, ShardOfKey shardOf, Func<KeyspaceRouting> currentRouting)
{
    /// <summary>The routing for the batch that is executing.</summary>
    private KeyspaceRouting _routing = KeyspaceRouting.Initial;

    /// <inheritdoc cref="_routing"/>
    public KeyspaceRouting Routing => _routing;

    /// <summary>Whether <see cref="Routing"/> is still that of the silo.</summary>
    public bool IsRoutingCurrent => ReferenceEquals(_routing, currentRouting());

    /// <summary>The prefixes for which a rule would save calls across shards.</summary>
    public SharedPrefixes SharedPrefixes { get; } = new();

    /// <summary>Returns whether a key belongs to this shard.</summary>
    public bool Owns(string keyspace, ReadOnlySpan<byte> key) => ShardOf(keyspace, key) == term.Copy.Shard;

    /// <summary>Returns the shard of a key, or -1 if no shard serves its keyspace.</summary>
    public int ShardOf(string keyspace, ReadOnlySpan<byte> key) =>
        _routing.IsFrozen(keyspace) ? -1
        : _routing.HomeOf(keyspace) is not KeyspaceRoute.ByKey and var home ? home
        : shardOf(_routing.RoutedPartOf(keyspace, key), shardCount);

    /// <summary>Returns the shards that serve a keyspace.</summary>
    public ShardRange ShardsOf(string keyspace) =>
        _routing.IsFrozen(keyspace) ? default
        : _routing.HomeOf(keyspace) is not KeyspaceRoute.ByKey and var home ? new(home, 1, term.Copy.Shard)
        : new(0, shardCount, term.Copy.Shard);

    /// <summary>Returns whether a client may have ordered its operations on a keyspace by a routing that no longer holds.</summary>
    public bool IsOutdated(long clientVersion, string keyspace) => clientVersion != 0 && clientVersion <= _routing.Version
        && (_routing.IsFrozen(keyspace) || _routing.HasChangedSince(clientVersion, keyspace));

    /// <summary>Fixes the routing for a request from another shard.</summary>
    public void BeginPart() => _routing = currentRouting();

    /// <summary>Fixes the routing for a batch, and returns whether its operations need a <see cref="Check"/>.</summary>
    public bool BeginBatch(in RequestHeader header)
    {
        _routing = currentRouting();
        return Math.Max(header.RoutingVersion, KeyspaceRouting.InitialVersion) != _routing.Version || _routing.Frozen.Count > 0;
    }

    /// <summary>Returns the status with which to reject a misrouted operation, or <see cref="OperationStatus.Ok"/>.</summary>
    /// <remarks>
    /// Once an operation is rejected, so are all later ones on its keyspace until the client states a newer version. None can overtake it.
    /// </remarks>
    public OperationStatus Check(long clientVersion, string keyspace, in Operation operation)
    {
        KeyspaceRouting routing = _routing;

        // While keys move, even a count would be wrong. Only the commands that move them can open them from another keyspace.
        if (routing.IsRelocating(keyspace))
        {
            return Encoding.UTF8.GetString(operation.Keyspace) != keyspace ? OperationStatus.Ok
                : clientVersion == 0 ? OperationStatus.Overloaded
                : OperationStatus.RoutingChanged;
        }

        // Other shards may have answered the same count before the keys moved.
        bool mayHaveMoved = routing.Conversions > 0 && !routing.IsFrozen(keyspace) && routing.HasChangedSince(clientVersion, keyspace);
        if (operation.Kind == OperationKind.Statistics && clientVersion != 0 && mayHaveMoved)
            return OperationStatus.RoutingChanged;

        // These go to every shard under any routing.
        if (operation.Kind == OperationKind.Statistics || (clientVersion == 0 && operation.Key.IsEmpty))
            return OperationStatus.Ok;
        if (clientVersion == 0)
        {
            return routing.IsSingleShard(keyspace) ? OperationStatus.Invalid
                : routing.IsFrozen(keyspace) ? OperationStatus.Overloaded
                : CheckRules(clientVersion, keyspace, operation);
        }

        // A client is ahead if this silo missed a canceled change, or if the client has outlived another cluster. Its clear is executed,
        // because later writes to this shard's keys are.
        bool isMisrouted = clientVersion > routing.Version
            ? operation.Kind != OperationKind.Clear
                && (operation.Kind is OperationKind.Scan or OperationKind.Changes || operation.Key.IsEmpty || !Owns(keyspace, operation.Key))
            : routing.IsFrozen(keyspace) || routing.HasChangedSince(clientVersion, keyspace);
        return isMisrouted ? OperationStatus.RoutingChanged : CheckRules(clientVersion, keyspace, operation);
    }

    /// <summary>Returns the error for an operation that <see cref="Check"/> found invalid, or null if its client cannot show one.</summary>
    public string? Explain(long clientVersion, string keyspace) => clientVersion == 0 || _routing.RulesOf(keyspace) is not { } rules
        ? null
        : $"ERR the key matches a prefix rule of its keyspace ({rules}), which this client does not apply. " +
            "Upgrade the client";

    /// <summary>
    /// Rejects a batch whose client knows how a change ended before this silo does. The client resends it under the same number, which
    /// keeps the order. Returns false if the batch may be executed.
    /// </summary>
    public bool RefuseUntilCurrent(object token, in BatchBytes request, in RequestHeader header, int operations)
    {
        KeyspaceRouting routing = currentRouting();
        if (header.RoutingVersion <= routing.Version || routing.Frozen.Count == 0)
            return false;
        OperationReader reader = new(request.Span, operations);
        while (reader.TryRead(out Operation operation))
        {
            string keyspace = Encoding.UTF8.GetString(operation.Keyspace);
            if (!routing.IsFrozen(keyspace))
                continue;
            term.Output.Reply(token, ReplyHeader.Refusal(
                BatchStatus.Overloaded, term.Epoch, $"Shard {term.Copy.Shard} has yet to load the routing of keyspace '{keyspace}'."));
            return true;
        }

        return false;
    }

    /// <summary>Rejects a batch that was routed with a different shard count. Returns false if the batch may be executed.</summary>
    public bool RefuseForeignKeys(object token, in BatchBytes request, in RequestHeader header, int operations)
    {
        if (header.ShardCount == shardCount)
            return false;
        PooledBuffer? refusal = header.ShardCount != 0
            ? ReplyHeader.Refusal(
                BatchStatus.ShardCountChanged,
                term.Epoch,
                $"The cluster has {shardCount} shards, but the client uses {header.ShardCount}: the cluster was re-created after the client connected.",
                shardCount)
            : FindForeignKey(request, header, operations);
        if (refusal is null)
            return false;
        term.Output.Reply(token, refusal);
        return true;
    }

    /// <summary>Rejects a key that matches a prefix rule if the client is too old to apply it. A scan goes to every shard anyway.</summary>
    private OperationStatus CheckRules(long clientVersion, string keyspace, in Operation operation) =>
        operation.Kind != OperationKind.Scan && _routing.IsMisplacedBy(clientVersion, keyspace, operation.Key)
            ? OperationStatus.Invalid
            : OperationStatus.Ok;

    /// <summary>
    /// Checks the keys of a batch that carries no shard count. Unnumbered batches are exempt, because their senders choose the shard.
    /// </summary>
    private PooledBuffer? FindForeignKey(in BatchBytes request, in RequestHeader header, int operations)
    {
        if (header.Number == 0)
            return null;
        OperationReader reader = new(request.Span, operations);
        while (reader.TryRead(out Operation operation))
        {
            if (operation.Key.IsEmpty || operation.Kind == OperationKind.Scan || shardOf(operation.Key, shardCount) == term.Copy.Shard)
                continue;
            return ReplyHeader.Refusal(
                BatchStatus.Malformed,
                term.Epoch,
                $"A key in the batch does not belong to shard {term.Copy.Shard} of {shardCount}: the client uses the shard count of another cluster. Restart it.");
        }

        return null;
    }
}

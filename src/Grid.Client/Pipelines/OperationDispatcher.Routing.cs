using Grid.Client.Contracts;
using Grid.Client.Operations;
using Grid.Client.Routing;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;

namespace Grid.Client.Pipelines;

/// <summary>Tracks which keyspaces are kept in one shard, and reroutes the operations that were sent with an outdated routing.</summary>
/// <remarks>
/// Every batch states the routing version. A shard that rejects an operation for its routing also rejects the later ones on that
/// keyspace, so all of them collect here. To switch, the client queues new calls, waits until nothing is outstanding, and then admits the
/// rejected operations ahead of the queue, in their <see cref="StartOrder"/>. No operation with an unknown outcome changes its shard.
/// </remarks>
internal sealed partial class OperationDispatcher
{
    /// <summary>After this long without a new version, rejected operations are resent, because their shard may have been behind.</summary>
    private const int ResendMisroutedMs = 1000;
    private const int MaxRoutingPollMs = 200;

    private readonly List<(Waiting Call, OperationScope Scope, long Number)> _misrouted = [];
    private volatile KeyspaceRouting _routing = KeyspaceRouting.Initial;
    private volatile RoutingSwitch? _switch;
    private bool _isRerouting;

    /// <summary>The routing that new operations use.</summary>
    public KeyspaceRouting Routing => _routing;

    /// <summary>Loads the cluster's routing and waits until it is in use. After a failure, the client learns it from the shards.</summary>
    public Task RefreshRoutingAsync(CancellationToken token) => ShardCount == 0 ? Task.CompletedTask : TrySwitchAsync(false).WaitAsync(token);

    /// <summary>Refreshes the routing in the background.</summary>
    public void ScheduleRoutingRefresh()
    {
        lock (_waitGate)
        {
            if (_isRerouting)
                return;
            _isRerouting = true;
        }

        Work.Queue(new Background(RerouteAsync));
    }

    /// <summary>Keeps a rejected operation until the next switch. Call this before its capacity is released.</summary>
    public void Reroute(PendingOperation operation, int index, in Operation data, ShardPipeline from)
    {
        int bytes = Batch.SizeOf(data);
        PooledBuffer blob = Batch.Encode(operation.Keyspace, data);
        Waiting call = new(operation, blob, 1, bytes) { FirstIndex = index, Shard = operation.IsShardBound ? from : null };
        bool isKept;
        lock (_waitGate)
        {
            // What was outstanding always fits. Only calls that keep arriving during a long change can exceed this.
            isKept = !IsClosed && _misrouted.Count < (long)_operationsMax + Options.OperationsWaitingMax && _bytesWaiting / 2 <= _bytesMax;
            if (isKept)
            {
                _misrouted.Add((call, data.Scope, data.Number));
                _operationsWaiting++;
                _bytesWaiting += bytes;
            }
        }

        if (isKept)
            ScheduleRoutingRefresh();
        else
            Abandon(call);
    }

    private static KeyspaceRouting RoutingOf(ClusterInfo info) => info.SingleShardKeyspaces is not { } names
        ? KeyspaceRouting.Initial
        : new(info.RoutingVersion, names.ToDictionary(name => name, name => new KeyspaceRoute(RoutingExtensions.HomeShard(name, info.ShardCount), 0)));

    private static GridUnavailableException RoutingIsChanging(PendingOperation operation) => new(
        $"{operation.Kind} on keyspace '{operation.Keyspace}' was not executed, because a keyspace is being moved into or out of a single " +
        "shard. Retry the operation.")
    {
        Keyspace = operation.Keyspace,
    };

    private ShardPipeline PipelineOf(ShardPipeline[] pipelines, PendingOperation operation, ReadOnlySpan<byte> key) =>
        pipelines[_routing.ShardOf(operation.Keyspace, key, pipelines.Length)];

    private async Task RerouteAsync()
    {
        long sentAtMs = Clock.NowMs;
        for (int attempt = 0; ; attempt++)
        {
            if (await TrySwitchAsync(resends: Clock.NowMs - sentAtMs >= ResendMisroutedMs).ConfigureAwait(false))
                sentAtMs = Clock.NowMs;
            lock (_waitGate)
            {
                _isRerouting = _misrouted.Count > 0;
                if (!_isRerouting)
                    return;
            }

            await Task.Delay(TimeSpan.FromMilliseconds(Math.Min(5 << Math.Min(attempt, 10), MaxRoutingPollMs)), Clock.Time).ConfigureAwait(false);
        }
    }

    /// <param name="resends">Whether to switch even if the version is unchanged.</param>
    /// <returns>Whether the client switched.</returns>
    private async Task<bool> TrySwitchAsync(bool resends)
    {
        if (await TryQueryAsync().ConfigureAwait(false) is not { } info)
            return false;
        if (info.ShardCount != ShardCount)
        {
            ScheduleClusterCheck(isSure: true);
            return false;
        }

        KeyspaceRouting routing = RoutingOf(info);
        RoutingSwitch pending;
        lock (_waitGate)
        {
            if (IsClosed || (routing.Version == _routing.Version && !resends))
                return false;
            _switch = pending = new RoutingSwitch(routing, info.ShardCount, _switch?.Done ?? new(TaskCreationOptions.RunContinuationsAsynchronously));
            Interlocked.Exchange(ref _lineIsClosed, 1);
        }

        Admit();
        await pending.Done.Task.ConfigureAwait(false);
        return true;
    }

    /// <summary>Completes a pending switch. Returns false while operations are outstanding. Call this under the lock.</summary>
    private bool TryCompleteSwitch(ShardPipeline[] pipelines)
    {
        if (_switch is not { } pending)
            return true;
        if (Volatile.Read(ref _outstanding) != 0)
            return false;
        if (pending.ShardCount == pipelines.Length)
        {
            _routing = pending.Routing;
            foreach (ShardPipeline pipeline in pipelines)
                pipeline.UseRouting(pending.Routing.Version);
        }

        Waiting[] calls = [.. OrderMisrouted(pipelines), .. _waiting];
        _misrouted.Clear();
        _waiting.Clear();
        foreach (Waiting call in calls)
        {
            _waiting.Enqueue(call);
            _waitingUntilMs = Math.Min(_waitingUntilMs, call.Operation.DeadlineMs);
        }

        _switch = null;
        pending.Done.TrySetResult();
        return true;
    }

    /// <summary>Returns the rejected operations in the order in which they were started, and fails those that may have been overtaken.</summary>
    private List<Waiting> OrderMisrouted(ShardPipeline[] pipelines)
    {
        ILookup<int, long> rejectedClears = _misrouted
            .Where(static one => one.Call.Operation.Kind == OperationKind.Clear)
            .ToLookup(static one => one.Call.Shard!.Address.Shard, static one => one.Call.Operation.Position);
        int queuedClears = _waiting.Count(static call => call.Operation.Kind == OperationKind.Clear);
        List<Waiting> calls = [];
        foreach ((Waiting call, OperationScope scope, _) in _misrouted
            .OrderBy(static one => (one.Call.Operation.Position, one.Scope == OperationScope.Key, one.Number)))
        {
            // A shard that had not loaded the change has executed its part of a later clear. Calls on other keyspaces were never held up.
            new OperationReader(call.Blob.Span, 1).TryRead(out Operation data);
            int shard = (call.Shard ?? PipelineOf(pipelines, call.Operation, data.Key)).Address.Shard;
            int clearsToCome = queuedClears + rejectedClears[shard].Count(position => position > call.Operation.Position);
            if (Order.ClearsAfter(call.Operation) > clearsToCome || (scope == OperationScope.Shard && Order.HasOtherKeyspaceAfter(call.Operation)))
            {
                Leave(call);
                Abandon(call);
                continue;
            }

            calls.Add(call);
        }

        return calls;
    }

    /// <summary>Fails the rejected operations that have timed out.</summary>
    private void TickMisrouted(long now)
    {
        lock (_waitGate)
        {
            if (IsClosed)
                _switch?.Done.TrySetResult();
            if (_misrouted.Count > 0)
                RemoveExpired(now);
        }
    }

    private void RemoveExpired(long now) => _misrouted.RemoveAll(one =>
    {
        if (one.Call.Operation.DeadlineMs > now && !one.Call.Operation.IsOver)
            return false;
        Leave(one.Call);
        Abandon(one.Call);
        return true;
    });

    private void Abandon(in Waiting call)
    {
        call.Blob.Release();
        Fail(call, RoutingIsChanging(call.Operation));
    }

    /// <summary>Returns the error for a call that timed out in the admission queue of an open client.</summary>
    private GridException QueueTimeout(PendingOperation operation) =>
        _switch is not null ? RoutingIsChanging(operation) : _isRaising ? NoFormatLevel(operation) : NoPlace(operation);

    private sealed record RoutingSwitch(KeyspaceRouting Routing, int ShardCount, TaskCompletionSource Done);
}

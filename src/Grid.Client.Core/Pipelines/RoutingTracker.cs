using Grid.Client.Contracts;
using Grid.Client.Operations;
using Grid.Client.Routes;
using Grid.Formats;
using Grid.Formats.Operations;

namespace Grid.Client.Pipelines;

/// <summary>Tracks the routing of keyspaces, and reroutes the operations that were sent with an outdated routing.</summary>
/// <remarks>
/// <para>
/// Every batch states the routing version. A shard that rejects an operation for its routing also rejects the later ones on that
/// keyspace, so all of them collect here. To switch, the client queues new calls, waits until nothing is outstanding, and then admits the
/// rejected operations ahead of the queue, in their <see cref="StartOrder"/>. No operation with an unknown outcome changes its shard.
/// </para>
/// <para>Thread-safe. The lock of the admission queue guards all state.</para>
/// </remarks>
internal sealed class RoutingTracker(OperationDispatcher dispatcher, AdmissionQueue admission)
{
    /// <summary>After this long without a new version, rejected operations are resent, because their shard may have been behind.</summary>
    private const int ResendMisroutedMs = 1000;

    private const int MinStoreCheckIntervalMs = 5000;

    private static readonly Backoff Polling = Backoff.FromMilliseconds(5, 200);

    private readonly List<(QueuedCall Call, OperationScope Scope, long Number, bool IsClaimed)> _misrouted = [];
    private volatile KeyspaceRouting _current = KeyspaceRouting.Initial;
    private volatile RoutingSwitch? _switch;
    private bool _isRefreshing;
    private long _nextStoreCheckMs = long.MinValue;

    /// <summary>The routing that new operations use.</summary>
    public KeyspaceRouting Current => _current;

    /// <summary>Whether a switch waits for the outstanding operations.</summary>
    public bool IsSwitching => _switch is not null;

    public static GridUnavailableException RoutingIsChanging(PendingOperation operation) => new(
        $"{operation.Kind} on keyspace '{operation.Keyspace}' was not executed, because the routing of a keyspace is changing. " +
        "Retry the operation.")
    {
        Keyspace = operation.Keyspace,
    };

    /// <summary>Adopts the routing of a cluster for which no pipelines exist yet.</summary>
    public void Reset(ClusterInfo info) => _current = info.ToRouting();

    /// <summary>Loads the cluster's routing and waits until it is in use. After a failure, the client learns it from the shards.</summary>
    public Task RefreshAsync(CancellationToken token) =>
        dispatcher.ShardCount == 0 ? Task.CompletedTask : TrySwitchAsync(resends: false).WaitAsync(token);

    /// <summary>Refreshes the routing in the background.</summary>
    public void ScheduleRefresh()
    {
        lock (admission.Lock)
        {
            if (_isRefreshing)
                return;
            _isRefreshing = true;
        }

        dispatcher.Work.Queue(new BackgroundWork(KeepRefreshingAsync));
    }

    /// <summary>Checks in the background, at a limited rate, whether a keyspace has got a backing store. This takes no lock.</summary>
    public void ScheduleStoreCheck()
    {
        long now = dispatcher.Clock.NowMs;
        long due = Volatile.Read(ref _nextStoreCheckMs);
        if (now >= due && Interlocked.CompareExchange(ref _nextStoreCheckMs, now + MinStoreCheckIntervalMs, due) == due)
            dispatcher.Work.Queue(new BackgroundWork(() => TrySwitchAsync(resends: false)));
    }

    /// <summary>Keeps a rejected operation until the next switch. Call this before its capacity is released.</summary>
    public void Reroute(PendingOperation operation, int index, in Operation data, ShardPipeline from)
    {
        QueuedCall call = QueuedCall.Of(operation, data) with { FirstIndex = index, Shard = operation.IsShardBound ? from : null };
        bool isKept;
        lock (admission.Lock)
        {
            isKept = !dispatcher.IsClosed && admission.TryHold(call, _misrouted.Count);
            if (isKept)
                _misrouted.Add((call, data.Scope, data.Number, IsClaimed: false));
        }

        if (isKept)
            ScheduleRefresh();
        else
            call.Fail(RoutingIsChanging(operation), dispatcher.Work);
    }

    /// <summary>Completes a pending switch. Returns false while operations are outstanding. Hold the lock.</summary>
    public bool TryCompleteSwitch(ShardPipeline[] pipelines)
    {
        if (_switch is not { } pending)
            return true;
        ShardSet shards = dispatcher.Cluster.Shards!;
        CrossShardOrder crossShard = shards.CrossShard;
        if (dispatcher.Capacity.Used.Operations != crossShard.HeldCount)
            return false;
        CollectClaimed(crossShard);
        FailTornClears(pending.Routing, pipelines.Length);
        if (pending.Cluster.ShardCount == pipelines.Length)
        {
            _current = pending.Routing;
            foreach (ShardPipeline pipeline in shards.AllPipelines)
                pipeline.UseRouting(pending.Routing.Version);
            if (shards.CanAddStores(pending.Cluster))
                shards.AddStores(pending.Cluster);
        }

        admission.PutFirst(OrderMisrouted(pipelines));
        _misrouted.Clear();
        _switch = null;
        pending.Done.TrySetResult();
        return true;
    }

    /// <summary>Fails the rejected operations that have timed out.</summary>
    public void Expire(long now)
    {
        lock (admission.Lock)
        {
            if (dispatcher.IsClosed)
                _switch?.Done.TrySetResult();
            if (_misrouted.Count > 0)
                RemoveExpired(now);
        }
    }

    private async Task KeepRefreshingAsync()
    {
        long sentAtMs = dispatcher.Clock.NowMs;
        for (int polls = 1; ; polls++)
        {
            if (await TrySwitchAsync(resends: dispatcher.Clock.NowMs - sentAtMs >= ResendMisroutedMs).ConfigureAwait(false))
                sentAtMs = dispatcher.Clock.NowMs;
            lock (admission.Lock)
            {
                _isRefreshing = _misrouted.Count > 0;
                if (!_isRefreshing)
                    return;
            }

            await Task.Delay(Polling.GetDelay(polls), dispatcher.Clock.Time).ConfigureAwait(false);
        }
    }

    /// <param name="resends">Whether to switch even if the version is unchanged.</param>
    /// <returns>Whether the client switched.</returns>
    private async Task<bool> TrySwitchAsync(bool resends)
    {
        if (await dispatcher.Cluster.TryQueryAsync().ConfigureAwait(false) is not { } info)
            return false;
        if (info.ShardCount != dispatcher.ShardCount)
        {
            dispatcher.Cluster.ScheduleCheck(isSure: true);
            return false;
        }

        KeyspaceRouting routing = info.ToRouting();
        TaskCompletionSource done;
        lock (admission.Lock)
        {
            bool isNeeded = resends || routing.Version != _current.Version || dispatcher.Cluster.Shards!.CanAddStores(info);
            if (dispatcher.IsClosed || !isNeeded)
                return false;
            done = _switch?.Done ?? new(TaskCreationOptions.RunContinuationsAsynchronously);
            _switch = new RoutingSwitch(routing, info, done);
            admission.Activate();
        }

        admission.Admit();
        await done.Task.ConfigureAwait(false);
        return true;
    }

    /// <summary>
    /// Ends the claims that were made under the old routing. Their operations, which no later one has passed, are admitted again with the
    /// rejected ones.
    /// </summary>
    private void CollectClaimed(CrossShardOrder crossShard)
    {
        long number = Operation.NumberMax;
        foreach (QueuedCall held in crossShard.TakeHeld())
        {
            new OperationReader(held.Request.Span, 1).TryRead(out Operation data);
            admission.Hold(held);
            _misrouted.Add((held, data.Scope, ++number, IsClaimed: held.Operation.Keys is not null));
        }

        for (int i = 0; i < _misrouted.Count; i++)
        {
            if (_misrouted[i].Call is not { Operation: CrossShardCall sent } rejected)
                continue;
            admission.Unhold(rejected);
            _misrouted[i] = (sent.Restore(rejected), OperationScope.Shard, 0, IsClaimed: true);
            admission.Hold(_misrouted[i].Call);
        }
    }

    /// <summary>Fails the rest of a clear that some shards executed before keys moved, because those shards can have keys again.</summary>
    private void FailTornClears(KeyspaceRouting next, int shardCount)
    {
        HashSet<PendingOperation> torn =
        [
            .. _misrouted.Select(static one => one.Call.Operation)
                .Where(call => call.Kind == OperationKind.Clear && next.Conversions > 0)
                .Where(call => next.RulesOf(call.Keyspace) != _current.RulesOf(call.Keyspace))
                .CountBy(static call => call)
                .Where(parts => parts.Value < shardCount)
                .Select(static parts => parts.Key),
        ];
        foreach (QueuedCall call in _misrouted.Select(static one => one.Call).Where(call => torn.Contains(call.Operation)))
            admission.Fail(call, RoutingIsChanging(call.Operation));
        _misrouted.RemoveAll(one => torn.Contains(one.Call.Operation));
    }

    /// <summary>
    /// Returns the rejected operations in the order in which they were started, and fails those that may have been overtaken.
    /// </summary>
    private List<QueuedCall> OrderMisrouted(ShardPipeline[] pipelines)
    {
        ILookup<int, long> rejectedClears = _misrouted
            .Where(static one => one.Call.Operation.Kind == OperationKind.Clear)
            .ToLookup(static one => one.Call.Shard!.Shard, static one => one.Call.Operation.Position);
        int queuedClears = admission.ClearCount;
        StartOrder order = dispatcher.Order;
        List<QueuedCall> calls = [];
        foreach ((QueuedCall call, OperationScope scope, _, bool isClaimed) in _misrouted
            .OrderBy(static one => (one.Call.Operation.Position, one.Scope == OperationScope.Key, one.Number)))
        {
            // A shard that had not loaded the change has executed its part of a later clear. Calls on other keyspaces were never held up.
            new OperationReader(call.Request.Span, 1).TryRead(out Operation data);
            int shard = (call.Shard ?? dispatcher.PipelineOf(pipelines, call.Operation, data.Key)).Shard;
            int clearsToCome = queuedClears + rejectedClears[shard].Count(position => position > call.Operation.Position);
            bool isOvertakenElsewhere = scope == OperationScope.Shard && !isClaimed && order.HasOtherKeyspaceAfter(call.Operation);
            if (order.ClearsAfter(call.Operation) > clearsToCome || isOvertakenElsewhere)
                admission.Fail(call, RoutingIsChanging(call.Operation));
            else
                calls.Add(call);
        }

        return calls;
    }

    private void RemoveExpired(long now) => _misrouted.RemoveAll(one =>
    {
        if (one.Call.Operation.DeadlineMs > now && !one.Call.Operation.IsOver)
            return false;
        admission.Fail(one.Call, RoutingIsChanging(one.Call.Operation));
        return true;
    });

    private sealed record RoutingSwitch(KeyspaceRouting Routing, ClusterInfo Cluster, TaskCompletionSource Done);
}

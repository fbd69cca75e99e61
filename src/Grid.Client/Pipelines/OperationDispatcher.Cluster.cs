using Grid.Client.Contracts;
using Grid.Client.Operations;
using Grid.Formats.Operations;

namespace Grid.Client.Pipelines;

/// <summary>Tracks the cluster description and detects when the cluster has been re-created.</summary>
/// <remarks>
/// <para>A client can outlive its cluster. It keeps the following state between calls:</para>
/// <list type="bullet">
/// <item>The shard count, which determines each key's shard. Every batch carries it, and a shard with a different count rejects the batch
/// without applying it. The client also polls the count while a shard is failing.</item>
/// <item>Each shard's epoch and batch numbers. A rejection carries the shard's lineage; see <see cref="ShardPipeline"/>.</item>
/// <item>The client id, by which shards deduplicate operations. The client takes a new id when the shard count changes.</item>
/// <item>The routing of keyspaces and the format level. Shards reject operations that rely on outdated ones.</item>
/// <item>The locations of the primaries. This hint only saves a hop and is refreshed every second while in use.</item>
/// </list>
/// </remarks>
internal sealed partial class OperationDispatcher
{
    /// <summary>The minimum interval between queries of the cluster description while shards are failing.</summary>
    private const int DoubtMs = 1000;

    private static readonly TimeSpan LookTimeout = TimeSpan.FromSeconds(2);

    private readonly TaskCompletionSource _opened = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private int _opening;
    private Exception? _openingFault;
    private int _looking;
    private long _lookedAtMs;
    private ClusterInfo? _infoToCome;

    /// <summary>The pipeline of each shard. Valid only after the cluster is known, and replaced when the shard count changes.</summary>
    public ShardPipeline[] Shards => Volatile.Read(ref _pipelines)!;

    /// <summary>Waits until the shard count is known.</summary>
    /// <exception cref="GridUnavailableException">The cluster did not respond within <paramref name="timeoutMs"/>.</exception>
    public async ValueTask OpenAsync(int timeoutMs, CancellationToken token)
    {
        if (ShardCount > 0)
            return;
        BeginOpening();
        try
        {
            await _opened.Task.WaitAsync(TimeSpan.FromMilliseconds(timeoutMs), Clock.Time, token).ConfigureAwait(false);
        }
        catch (TimeoutException)
        {
            throw ClusterUnknown(timeoutMs);
        }
    }

    /// <summary>Schedules a check of whether the cluster has been re-created.</summary>
    /// <param name="isSure">True if a shard indicated a change. Otherwise the check is rate limited.</param>
    public void ScheduleClusterCheck(bool isSure)
    {
        long now = Clock.NowMs;
        if (!isSure && now - Volatile.Read(ref _lookedAtMs) < DoubtMs)
            return;
        if (Volatile.Read(ref _infoToCome) is not null || Interlocked.Exchange(ref _looking, 1) != 0)
            return;
        Volatile.Write(ref _lookedAtMs, now);
        Work.Queue(new Look(this));
    }

    /// <summary>Reroutes an operation that reached a pipeline just after it was retired.</summary>
    public void RerouteOperation(PendingOperation operation, int index, in Operation data)
    {
        ShardPipeline[] pipelines;
        lock (_waitGate)
            pipelines = _pipelines!;
        if (ClusterErrors.HasKey(operation.Kind))
        {
            PipelineOf(pipelines, operation, data.Key).Enqueue(operation, index, data);
            return;
        }

        Release(1, Batch.SizeOf(data));
        if (!operation.Fail(index, ClusterErrors.OtherShards(operation, index, pipelines.Length)))
            return;
        CompletionRun over = CompletionRun.Rent(Work);
        over.Add(operation);
        over.StartElsewhere();
    }

    private static void Check(ClusterInfo info)
    {
        if (info.ShardCount is < 1 or > ClusterInfo.ShardCountMax)
            throw new GridException(
                $"The cluster (version {info.Version}) reports {info.ShardCount} shards; the valid range is 1 to {ClusterInfo.ShardCountMax}.");
    }

    private void BeginOpening()
    {
        if (ShardCount == 0 && Interlocked.Exchange(ref _opening, 1) == 0)
            Work.Queue(new Opening(this));
    }

    /// <summary>Queries the cluster, with backoff, until it responds or the client is disposed.</summary>
    private async Task OpenAsync()
    {
        for (int attempt = 0; !Volatile.Read(ref _closed); attempt++)
        {
            try
            {
                ClusterInfo info = await _source.GetAsync().ConfigureAwait(false);
                Check(info);
                Use(MakePipelines(info));
                Admit();
                _opened.TrySetResult();
                return;
            }
            catch (Exception fault)
            {
                // Retry. Calls that time out in the meantime report this fault.
                Volatile.Write(ref _openingFault, fault);
            }

            long pause = Math.Min((long)_settings.RetryDelayMinMs << Math.Min(attempt, 20), _settings.RetryDelayMaxMs);
            await Task.Delay(TimeSpan.FromMilliseconds(pause), Clock.Time).ConfigureAwait(false);
        }
    }

    private async Task LookAsync()
    {
        try
        {
            if (await TryQueryAsync().ConfigureAwait(false) is { } info && info.ShardCount != ShardCount)
                BeginMove(info);
        }
        finally
        {
            Volatile.Write(ref _looking, 0);
        }
    }

    /// <summary>Returns null after a failure. Callers see the errors of their own shards, and the next one triggers another query.</summary>
    private async Task<ClusterInfo?> TryQueryAsync()
    {
        try
        {
            ClusterInfo info = await _source.GetAsync().AsTask().WaitAsync(LookTimeout, Clock.Time).ConfigureAwait(false);
            Check(info);
            return info;
        }
        catch (Exception fault)
        {
            Volatile.Write(ref _openingFault, fault);
            return null;
        }
    }

    private void BeginMove(ClusterInfo info)
    {
        foreach (ShardPipeline pipeline in Shards)
            pipeline.BeginLeaving();
        Volatile.Write(ref _infoToCome, info);
        MoveWhenSettled(Clock.NowMs);
    }

    /// <summary>Switches to the new shards once the attempts to the old ones have completed.</summary>
    private void MoveWhenSettled(long now)
    {
        if (Volatile.Read(ref _infoToCome) is null || !Array.TrueForAll(Shards, pipeline => pipeline.IsSettled(now)))
            return;
        CompletionRun? over = null;
        lock (_waitGate)
        {
            if (_infoToCome is not { } info || Volatile.Read(ref _closed))
                return;
            // New calls queue behind the operations that are being moved.
            Volatile.Write(ref _lineIsClosed, 1);
            ShardPipeline[] old = Shards;
            DirectReads next = MakePipelines(info);
            foreach (ShardPipeline pipeline in old)
                pipeline.Leave(next.Pipelines, ref over);
            Use(next);
            Volatile.Write(ref _infoToCome, null);
        }

        Admit();
        over?.StartElsewhere();
    }

    /// <summary>Creates pipelines with a new client id and fresh numbers, since a new cluster has no session for this client.</summary>
    private DirectReads MakePipelines(ClusterInfo info)
    {
        ulong client;
        lock (_random)
            client = NewClientId(Clock.Time.GetUtcNow(), _random);
        (_routing, _formatLevel) = (RoutingOf(info), info.FormatLevel);
        ShardPipeline[] pipelines = new ShardPipeline[info.ShardCount];
        for (int shard = 0; shard < pipelines.Length; shard++)
        {
            pipelines[shard] = _makePipeline(this, _settings, shard);
            pipelines[shard].Address = new BatchAddress(shard, info.ShardCount, client, _routing.Version);
        }

        return new DirectReads(this, pipelines);
    }

    private void Use(DirectReads shards)
    {
        Volatile.Write(ref _reads, shards);
        Volatile.Write(ref _pipelines, shards.Pipelines);
    }

    private sealed class Opening(OperationDispatcher dispatcher) : IThreadPoolWorkItem
    {
        public void Execute() => _ = dispatcher.OpenAsync();
    }

    private sealed class Look(OperationDispatcher dispatcher) : IThreadPoolWorkItem
    {
        public void Execute() => _ = dispatcher.LookAsync();
    }
}

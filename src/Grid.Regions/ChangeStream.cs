using System.Collections.Concurrent;
using Grid.Client.Contracts.Operator;
using Grid.Following.Links;
using Grid.Formats.Vcs;
using Grid.Replication.Links;
using Grid.Replication.Regions;
using Grid.Silo.Contracts;
using Microsoft.Extensions.Logging;

namespace Grid.Regions;

/// <summary>The follower's loop: it receives deliveries, applies them in order, and syncs the shards that cannot resume.</summary>
/// <remarks>Only <see cref="WaitAsync"/> is thread-safe.</remarks>
internal sealed partial class ChangeStream(RegionPair pair, ShardWriter writer, TimeProvider time, ILogger logger) : IDisposable
{
    private const int ShardsAtATime = 8;

    /// <summary>How often shards without changes store their positions, which keeps them within the source's backlog.</summary>
    private static readonly TimeSpan SavePeriod = TimeSpan.FromSeconds(2);

    private readonly ChangeOrder _order = new(pair.Target.ShardCount);
    private readonly CommandUnpacker _unpacker = new(ShardReader.MaxItemBytes, VcsCodec.Zstd);
    private readonly Queue<Task<byte[]>> _deliveries = new();
    private readonly List<int> _lost = [];
    private readonly ConcurrentQueue<(int Shard, SourcePosition Position)> _synced = new();
    private readonly ConcurrentQueue<(ulong[] Versions, TaskCompletionSource Reached)> _waiters = new();
    private Task _syncing = Task.CompletedTask;
    private long _requested;
    private long _syncedBytes;
    private bool _isComplete = true;

    /// <summary>Runs until it is canceled or fails.</summary>
    /// <param name="positions">The stored positions.</param>
    /// <param name="branchId">This cluster's <see cref="RegionDescription.BranchId"/>.</param>
    /// <param name="cancellation">Ends the run.</param>
    public async Task RunAsync(SourcePosition[] positions, long branchId, CancellationToken cancellation)
    {
        using CancellationTokenSource stop = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        try
        {
            await StartAsync(positions, branchId, stop.Token);
            long savedAt = time.GetTimestamp();
            for (bool hasMore = false; ;)
            {
                await ReceiveAsync(waits: !hasMore, stop.Token);
                await RepairAsync(stop.Token);
                bool savesAll = time.GetElapsedTime(savedAt) >= SavePeriod;
                savedAt = savesAll ? time.GetTimestamp() : savedAt;
                List<List<ShardPart>> groups = _order.Take(savesAll);
                await Task.WhenAll(groups.Select(group => ApplyAsync(group, stop.Token)));
                hasMore = groups.Count > 0;
                await PublishAsync(branchId, stop.Token);
            }
        }
        finally
        {
            await stop.CancelAsync();
            await _syncing.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>Waits until the follower is consistent, and each shard has applied at least a version.</summary>
    public async Task WaitAsync(ulong[] versions, CancellationToken cancellation)
    {
        TaskCompletionSource reached = new(TaskCreationOptions.RunContinuationsAsynchronously);
        _waiters.Enqueue((versions, reached));
        await using (cancellation.Register(() => reached.TrySetCanceled(cancellation)))
            await reached.Task;
    }

    public void Dispose() => _unpacker.Dispose();

    private async Task StartAsync(SourcePosition[] positions, long branchId, CancellationToken cancellation)
    {
        if (!pair.Link.IsComplete || RegionState.Of(pair.Link).BranchId != branchId)
            await LoosenAsync(cancellation);
        List<LogCursor> cursors = [];
        foreach ((int shard, SourcePosition position) in positions.Index())
        {
            if (!position.IsValid)
            {
                _lost.Add(shard);
                continue;
            }

            _order.Start(shard, position);
            cursors.Add(position.ToCursor(shard));
        }

        await StreamAsync(cursors, cancellation);
    }

    private Task StreamAsync(List<LogCursor> cursors, CancellationToken cancellation) => pair.Source.WaitAsync(
        pair.Source.Grain.StreamShardsAsync(pair.Source.KeyspacesOf(pair.Link), [.. cursors.Select(RegionCalls.ToCall)]), cancellation);

    private async Task ReceiveAsync(bool waits, CancellationToken cancellation)
    {
        while (_deliveries.Count < ChangeRelay.MaxRequests)
        {
            long[] taken = [.. _order.Queues.Select(static queue => queue?.TakenBytes ?? 0)];
            Task<byte[]> request = pair.Source.Grain.NextDeliveryAsync(_requested++, taken);
            request.Ignore();
            _deliveries.Enqueue(request);
        }

        for (; _deliveries.TryPeek(out Task<byte[]>? next) && (waits || next.IsCompleted); waits = false)
        {
            byte[] delivery = await pair.Source.WaitAsync(_deliveries.Dequeue(), cancellation);
            while (_synced.TryDequeue(out (int Shard, SourcePosition Position) synced))
                _order.Start(synced.Shard, synced.Position);
            foreach (ChangeRun run in delivery.Length == 0 ? [] : ChangeRun.ReadAll(_unpacker.Unpack(delivery).ToArray()))
            {
                if (!run.IsLost)
                {
                    _order.Add(run);
                    continue;
                }

                _order.Stop(run.Shard);
                _lost.Add(run.Shard);
            }
        }
    }

    /// <summary>Starts the syncs of lost shards, and takes a cut after the last one.</summary>
    private async Task RepairAsync(CancellationToken cancellation)
    {
        if (!_syncing.IsCompleted)
            return;
        await _syncing;
        if (_lost.Count > 0)
        {
            RegionDescription source = await pair.DescribeSourceAsync(cancellation);
            await pair.Target.SaveStateAsync((RegionState.Of(pair.Link) with { OtherEpoch = source.HighestEpoch }).ToJson(), cancellation);
            await LoosenAsync(cancellation);
            int[] shards = [.. _lost];
            _lost.Clear();
            _syncing = Task.Run(() => SyncAsync(shards, source, cancellation), cancellation);
        }
        else if (_order.NeedsCut && !_order.Queues.Contains(null))
        {
            _order.SetCut(await pair.Source.TakeCutAsync(cancellation));
        }
    }

    private async Task LoosenAsync(CancellationToken cancellation)
    {
        if (_isComplete)
            await pair.Target.BeginSyncAsync(cancellation);
        _isComplete = false;
        _order.Loosen();
    }

    private async Task SyncAsync(int[] shards, RegionDescription source, CancellationToken cancellation)
    {
        (long began, long before) = (time.GetTimestamp(), _syncedBytes);
        RegionDescription own = await pair.Local.DescribeAsync(pair.Link, cancellation);
        ParallelOptions options = new() { MaxDegreeOfParallelism = ShardsAtATime, CancellationToken = cancellation };
        await Parallel.ForEachAsync(shards, options, async (shard, token) =>
        {
            using ShardSync sync = new(pair, writer, source.Heads[shard], own.Heads[shard]);
            SourcePosition position = await sync.RunAsync(token);
            Interlocked.Add(ref _syncedBytes, sync.ReceivedBytes);

            // The shard streams while others are still synced, so the source's backlog only has to outlast one shard's sync.
            _synced.Enqueue((shard, position));
            await StreamAsync([position.ToCursor(shard)], token);
        });
        double seconds = Math.Round(time.GetElapsedTime(began).TotalSeconds, 1);
        long bytes = _syncedBytes - before;
        LogSynced(logger, pair.Link.Name, shards.Length, bytes, seconds);
    }

    private async Task ApplyAsync(List<ShardPart> group, CancellationToken cancellation)
    {
        try
        {
            await writer.ApplyAsync(group, cancellation);
        }
        catch (FollowException misfit)
        {
            // A sync repairs data that has diverged, and splits changes that are too large for one call.
            LogMisfit(logger, pair.Link.Name, group[0].Shard, misfit.Message);
            await pair.Target.BeginSyncAsync(cancellation);
            await Task.WhenAll(group.Select(part => writer.InvalidateAsync(part.Shard, cancellation)));
            throw new InvalidOperationException($"Shard {group[0].Shard} needs a new sync: {misfit.Message}");
        }
    }

    /// <summary>Makes the keyspaces readable after a sync, releases waiters, and reports the progress.</summary>
    private async Task PublishAsync(long branchId, CancellationToken cancellation)
    {
        if (!_isComplete && _order.IsConsistent)
        {
            await pair.Target.SaveStateAsync((RegionState.Of(pair.Link) with { BranchId = branchId }).ToJson(), cancellation);
            await pair.Target.CompleteSyncAsync(cancellation);
            _isComplete = true;
        }

        for (int waiting = _waiters.Count; waiting > 0 && _waiters.TryDequeue(out (ulong[] Versions, TaskCompletionSource Reached) waiter); waiting--)
        {
            if (_isComplete && _order.HasReached(waiter.Versions))
                waiter.Reached.TrySetResult();
            else if (!waiter.Reached.Task.IsCompleted)
                _waiters.Enqueue(waiter);
        }

        ShardQueue[] started = [.. _order.Queues.OfType<ShardQueue>()];
        long lagMs = started.Length == 0 ? 0 : time.GetUtcNow().ToUnixTimeMilliseconds() - started.Min(static queue => queue.CompleteAtMs);
        pair.Target.Report(new FollowProgress(_isComplete ? FollowState.Streaming : FollowState.Syncing)
        {
            Lag = _isComplete ? TimeSpan.FromMilliseconds(Math.Max(0, lagMs)) : null,
            LagBytes = _isComplete ? started.Sum(static queue => queue.LagBytes) : null,
            Detail = _isComplete ? "" : $"{started.Length} of {_order.Queues.Count} shards, {Interlocked.Read(ref _syncedBytes) >> 20} MiB received",
        });
    }

    [LoggerMessage(EventId = 4850, Level = LogLevel.Information,
        Message = "Link '{Link}' synced {Shards} shards with {Bytes} bytes of entries in {Seconds} s")]
    private static partial void LogSynced(ILogger logger, string link, int shards, long bytes, double seconds);

    [LoggerMessage(EventId = 4851, Level = LogLevel.Warning,
        Message = "Link '{Link}' cannot apply a change to shard {Shard}, and will sync it again: {Reason}")]
    private static partial void LogMisfit(ILogger logger, string link, int shard, string reason);
}

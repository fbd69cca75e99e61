using System.Collections.Concurrent;
using System.Text;
using Grid.Client;
using Grid.Client.Commands;
using Grid.Client.Contracts.Operator;
using Grid.Formats.Buffers;
using Grid.Formats.Commands;
using Grid.Formats.Following;

namespace Grid.Following.Links;

/// <summary>The stored links, as a run uses them.</summary>
internal interface IRunLinks
{
    /// <summary>Changes a link on behalf of its run.</summary>
    /// <param name="run">The link as the run knows it.</param>
    /// <param name="change">Returns the new link, the same instance for no change, or null to remove it.</param>
    /// <exception cref="GridException">The run is no longer the link's latest one.</exception>
    Task<FollowLink?> ChangeInRunAsync(FollowLink run, Func<FollowLink, FollowLink?> change);

    /// <summary>Waits until every silo that can host a copy has loaded the stored links.</summary>
    /// <exception cref="GridUnavailableException">A silo did not.</exception>
    Task ConfirmAsync(CancellationToken cancellation);
}

/// <summary>The steps of one run on the shards and the stored link. Their order is what makes a failure at any point safe.</summary>
/// <param name="started">The link with the run's number.</param>
/// <param name="links">The links.</param>
/// <param name="shards">Sends the commands.</param>
/// <param name="report">Receives the progress.</param>
internal sealed class FollowTarget(FollowLink started, IRunLinks links, IShardCaller shards, Action<FollowProgress> report) : IFollowTarget
{
    /// <summary>After a load, a disk can be behind by many timeouts of a persisted write.</summary>
    private const int MaxFlushAttempts = 120;

    private readonly FollowFence _fence = new(started.Name, started.Token, started.Run);
    private readonly ConcurrentDictionary<string, FollowGaps> _gaps = new(StringComparer.Ordinal);
    private volatile FollowLink _link = started;

    public FollowLink Link => _link;

    /// <summary>Whether the session has drained its source, which may take no writes until the run ends.</summary>
    public bool HasDrained { get; private set; }

    public int ShardCount => shards.ShardCount;

    private bool HasPendingKeys => _gaps.Values.Any(static gaps => gaps.Pending > 0);

    public int ShardOf(string keyspace, ReadOnlySpan<byte> key) => shards.ShardOf(keyspace, key);

    /// <remarks>It also makes every shard reject earlier runs.</remarks>
    public Task<FollowRecord[]> ReadPositionsAsync(CancellationToken cancellation) =>
        Task.WhenAll(AllShards(shard => FenceAsync(shard, resetsPositions: false, Durability.Replicated, cancellation)));

    public async Task ApplyAsync(FollowBatch batch, CancellationToken cancellation)
    {
        PooledBuffer command = PooledBuffer.Rent(batch.Bytes + 1024);
        batch.Write(command, _fence);
        await CallAsync(batch.Home, command, Durability.Replicated, cancellation).ConfigureAwait(false);
    }

    public Task BeginSyncAsync(CancellationToken cancellation) => RejectReadsAsync(keepsEntries: true, cancellation);

    public async Task ResetAsync(CancellationToken cancellation)
    {
        await RejectReadsAsync(keepsEntries: false, cancellation).ConfigureAwait(false);
        await ClearAsync(Link.Keyspaces, cancellation).ConfigureAwait(false);
    }

    /// <summary>Fences earlier runs, and removes all positions and the entries of some keyspaces. Reads must already be rejected.</summary>
    public async Task ClearAsync(IReadOnlyList<string> keyspaces, CancellationToken cancellation)
    {
        // The positions go first, so that no failure leaves a shard with a position but without its entries.
        await Task.WhenAll(AllShards(shard => FenceAsync(shard, resetsPositions: true, Durability.Replicated, cancellation))).ConfigureAwait(false);
        await Task.WhenAll(AllShards(shard => ApplyAsync(
            keyspaces.Aggregate(new FollowBatch().Advance(shard, [], []), static (batch, keyspace) => batch.Clear(keyspace)),
            cancellation))).ConfigureAwait(false);
    }

    public async Task CompleteSyncAsync(CancellationToken cancellation)
    {
        // A failed disk must not keep the keyspaces unreadable. If a restart then loses a position, the next run syncs again.
        await FlushAsync(MaxFlushAttempts, cancellation).ConfigureAwait(false);
        await ChangeAsync(static link => link.IsComplete ? link : link with { IsComplete = true, IsRepairing = false }).ConfigureAwait(false);
    }

    public Task SaveStateAsync(string state, CancellationToken cancellation) =>
        ChangeAsync(link => link.SourceState == state ? link : link with { SourceState = state }).WaitAsync(cancellation);

    public void Report(FollowProgress progress) =>
        report(DescribeOmitted() is { } omitted ? progress with { Detail = $"{progress.Detail}. {omitted}" } : progress);

    public void ReportGaps(string stream, FollowGaps gaps) => _gaps[stream] = gaps;

    /// <summary>Applies the source's last changes so that they survive a restart. A planned promotion can then be decided.</summary>
    public async Task<string[]> DrainAsync(IFollowSession session, PromoteRequest request, CancellationToken cancellation)
    {
        if (!HasPendingKeys)
            DemandNoOmittedKeys();
        string[] notes = await session.DrainAsync(request, cancellation).ConfigureAwait(false);
        HasDrained = true;
        while (HasPendingKeys)
            await shards.PauseAsync(cancellation).ConfigureAwait(false);
        DemandNoOmittedKeys();
        return await FlushAsync(MaxFlushAttempts, cancellation).ConfigureAwait(false)
            ? notes
            : throw new GridException("A silo has not written the source's last changes to its disk. See 'grid doctor'.");
    }

    /// <summary>Makes the keyspaces writable, and returns the source's notes.</summary>
    public async Task<string[]> PromoteAsync(IFollowSource source, CancellationToken cancellation)
    {
        // No batch of an earlier run may arrive after a client's first write.
        bool isOnDisk = await FlushAsync(maxAttempts: 1, cancellation).ConfigureAwait(false);
        string[] notes = await source.PreparePromotionAsync(this, cancellation).ConfigureAwait(false);
        await ChangeAsync(static link => link with { Phase = FollowPhase.Promoted }).ConfigureAwait(false);
        return isOnDisk || !Link.IsForced ? notes : [.. notes, "A silo's disk is behind or has failed, so a restart of all silos can lose more."];
    }

    /// <summary>Removes the link of a restore when all its batches are on disk.</summary>
    /// <exception cref="GridException">A shard is not at its expected position, or its disk has failed.</exception>
    public async Task CompleteRestoreAsync(byte[][] positions, CancellationToken cancellation)
    {
        if (!await FlushAsync(MaxFlushAttempts, cancellation).ConfigureAwait(false))
            throw new GridException("A silo has not written the restored entries to its disk. See 'grid doctor'.");
        FollowRecord[] records = await ReadPositionsAsync(cancellation).ConfigureAwait(false);
        if (AllShards(shard => records[shard].PositionOf("").AsSpan().SequenceEqual(positions[shard])).Contains(false))
            throw new GridException("A shard has restarted and lost restored entries.");
        await links.ChangeInRunAsync(Link, static _ => null).ConfigureAwait(false);
    }

    /// <summary>Removes the link. If its keyspaces are not writable yet, it fences earlier runs first.</summary>
    public async Task RemoveAsync(CancellationToken cancellation)
    {
        if (Link.Phase != FollowPhase.Promoted)
            await FlushAsync(maxAttempts: 1, cancellation).ConfigureAwait(false);
        await links.ChangeInRunAsync(Link, static _ => null).ConfigureAwait(false);
    }

    /// <summary>Stops the link until an operator acts, unless the run has been superseded.</summary>
    public Task FailAsync(string reason) => ChangeAsync(link => link with { Phase = FollowPhase.Failed, Error = reason });

    private string? DescribeOmitted()
    {
        FollowGaps[] gaps = [.. _gaps.Values.Where(static one => one.Omitted > 0)];
        return gaps.Sum(static one => one.Omitted) switch
        {
            0 => null,
            1 => $"Grid cannot store the key {gaps[0].Example}. Delete or change it at the source.",
            var count => $"Grid cannot store {count} keys, such as {gaps[0].Example}. Delete or change them at the source.",
        };
    }

    private void DemandNoOmittedKeys()
    {
        if (DescribeOmitted() is { } omitted)
            throw new GridException(omitted);
    }

    private async Task ChangeAsync(Func<FollowLink, FollowLink> change) => _link = (await links.ChangeInRunAsync(_link, change).ConfigureAwait(false))!;

    private async Task RejectReadsAsync(bool keepsEntries, CancellationToken cancellation)
    {
        await ChangeAsync(link => link with
        {
            IsComplete = false,
            IsRepairing = keepsEntries && (link.IsComplete || link.IsRepairing),
            SyncNumber = Math.Max(link.SyncNumber + 1, link.Run),
        }).ConfigureAwait(false);
        await links.ConfirmAsync(cancellation).ConfigureAwait(false);
    }

    /// <summary>Fences every shard, and waits until that and all earlier changes are on its disks, if it has any.</summary>
    /// <returns>False if a disk did not confirm that.</returns>
    private async Task<bool> FlushAsync(int maxAttempts, CancellationToken cancellation) =>
        !(await Task.WhenAll(AllShards(shard => FlushShardAsync(shard, maxAttempts, cancellation))).ConfigureAwait(false)).Contains(false);

    private IEnumerable<T> AllShards<T>(Func<int, T> call) => Enumerable.Range(0, ShardCount).Select(call);

    private async Task<bool> FlushShardAsync(int shard, int maxAttempts, CancellationToken cancellation)
    {
        for (int attempt = 0; attempt < maxAttempts && shards.HasDisks; attempt++)
        {
            try
            {
                await FenceAsync(shard, resetsPositions: false, Durability.Persisted, cancellation).ConfigureAwait(false);
                return true;
            }
            catch (GridException failure) when (failure is GridNotPersistedException or GridIndeterminateException or GridOverloadedException)
            {
                // A disk that is behind gives the same errors as one that has failed, and a replica that is behind delays the write too.
                await shards.PauseAsync(cancellation).ConfigureAwait(false);
            }
        }

        await FenceAsync(shard, resetsPositions: false, Durability.Replicated, cancellation).ConfigureAwait(false);
        return !shards.HasDisks;
    }

    private async Task<FollowRecord> FenceAsync(int shard, bool resetsPositions, Durability durability, CancellationToken cancellation)
    {
        PooledBuffer command = PooledBuffer.Rent(256);
        FollowBatch.WriteFence(command, _fence, shard, resetsPositions);
        byte[] reply = await CallAsync(shard, command, durability, cancellation).ConfigureAwait(false);
        return FollowRecord.Read(new RespReader(reply).Read().Text);
    }

    /// <summary>Sends a command and releases its buffer.</summary>
    private async Task<byte[]> CallAsync(int shard, PooledBuffer command, Durability durability, CancellationToken cancellation)
    {
        Task<byte[]> call;
        try
        {
            call = command.Length <= GridLimits.ValueBytesMax
                ? shards.CallAsync(shard, command.Span, durability, cancellation)
                : throw new FollowException($"A transaction of the source has {command.Length >> 20} MiB, but a call can have at most 64 MiB.");
        }
        finally
        {
            command.Release();
        }

        byte[] reply = await call.ConfigureAwait(false);
        if (reply[0] != (byte)RespType.Error)
            return reply;
        string[] error = Encoding.UTF8.GetString(new RespReader(reply).Read().Text).Split(' ', 2);
        throw error[0] is "FENCED" or "TRYAGAIN" or "OOM" or "CROSSSLOT"
            ? new GridUnavailableException($"{error[^1]}.")
            : new FollowException($"A change of the source cannot be applied: {error[^1].TrimEnd('.')}.");
    }
}

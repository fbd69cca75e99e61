using Grid.Client.Contracts.Operator;
using Grid.Node.Copies;
using Grid.Node.Primaries;
using Grid.Node.Time;
using Grid.Silo.Cuts;
using Grid.Silo.Shards;
using Grid.Silo.Snapshots;
using Grid.Transport;
using Orleans.Placement;

namespace Grid.Silo.Operators;

/// <summary>One silo's part in a <see cref="CausalCut"/>. Only silos can call it.</summary>
[Alias("Grid.ICommitHoldGrain")]
internal interface ICommitHoldGrain : IGrainWithStringKey
{
    /// <inheritdoc cref="CommitReader"/>
    [Alias("ReadCommitted")]
    Task<Dictionary<int, BackupCursor>> ReadCommittedAsync(int holdMs);
}

/// <inheritdoc cref="ICommitHoldGrain"/>
[SiloBoundPlacement, Immovable, GrainType("grid-commit-hold")]
internal sealed class CommitHoldGrain(CopyHost host, LocalShards shards, GridSettings settings, TimeProvider time) : Grain, ICommitHoldGrain
{
    /// <remarks>A release completes the calls of writers, which must not continue in this grain's context.</remarks>
    public Task<Dictionary<int, BackupCursor>> ReadCommittedAsync(int holdMs) =>
        holdMs > 0 ? Task.FromResult(Read(holdMs)) : Task.Run(ReadAndRelease);

    private Dictionary<int, BackupCursor> ReadAndRelease()
    {
        Dictionary<int, BackupCursor> positions = Read(holdMs: 0);
        using FlushScope scope = FlushScope.Begin();
        foreach (int shard in shards.Shards())
            shards.Find(shard)?.ReleaseCommits();
        return positions;
    }

    private Dictionary<int, BackupCursor> Read(int holdMs)
    {
        Dictionary<int, BackupCursor> positions = [];
        foreach (int shard in shards.Shards())
        {
            if (host.Find(shard) is not { } hosted)
                continue;
            using HostedCopy.Scope locked = hosted.Enter();
            if (LogHead.OfPrimary(hosted, time) is not { } head)
                continue;
            positions[shard] = head.Committed;
            if (holdMs > 0)
                hosted.Primary!.Committer.Hold(holdMs, time.Now);
        }

        // The routing is read last, so it includes every conversion or restore that has a mutation before these positions.
        return settings.Current.Routing is { Relocation: null, IsRestoring: false } ? positions : [];
    }
}

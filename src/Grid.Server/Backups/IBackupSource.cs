using Grid.Client.Contracts.Operator;
using Grid.Server.Clusters;
using Grid.Server.Transfer;
using Grid.Silo.Cuts;
using Grid.Silo.Operators;
using Microsoft.Extensions.DependencyInjection;

namespace Grid.Server.Backups;

/// <summary>The source from which a backup reads shards.</summary>
internal interface IBackupSource
{
    /// <summary>The number of shards.</summary>
    int Shards { get; }

    /// <summary>Makes the shards consistent with each other, or null to capture each at its own point in time.</summary>
    ICutSource? Cut { get; }

    /// <summary>Opens the most suitable copy of a shard.</summary>
    /// <param name="shard">The shard.</param>
    /// <param name="again">Whether this is a retry, in which case the cached cluster status may be stale.</param>
    /// <param name="cancellation">Cancels the operation.</param>
    /// <exception cref="InvalidOperationException">No copy of the shard is currently readable.</exception>
    Task<IBackupGrain> OpenAsync(int shard, bool again, CancellationToken cancellation);
}

/// <summary>Reads each shard from an in-sync replica, or from the primary if there is none.</summary>
internal sealed class ClusterSource(IGridOperatorGrain grid, IGrainFactory grains, ClusterStatus known) : IBackupSource
{
    private const int MaxStatusAttempts = 5;

    private ClusterStatus _status = known;

    public int Shards { get; } = known.Shards.Count;

    public ICutSource? Cut { get; init; }

    /// <summary>Returns the source for one backup, and its <see cref="BackupSettings.ConfirmAsync"/>.</summary>
    /// <exception cref="CommandException">A keyspace is being rewritten.</exception>
    public static async Task<(IBackupSource Source, Func<Task> ConfirmAsync)> BeginAsync(
        ClusterConnection cluster, ClusterStatus status, ICutSource? cut, bool allowsIncomplete, Action<string> note,
        CancellationToken cancellation)
    {
        CaptureGuard guard = new(() => CaptureGuard.ReadStateAsync(cluster, cut is not null, cancellation), [], allowsIncomplete, note);
        await guard.BeginAsync();
        IGrainFactory factory = cluster.Services.GetRequiredService<IGrainFactory>();
        return (new ClusterSource(cluster.Operator, factory, status) { Cut = cut }, guard.ConfirmAsync);
    }

    public async Task<IBackupGrain> OpenAsync(int shard, bool again, CancellationToken cancellation)
    {
        if (again)
            _status = await grid.AskStatusAsync(cancellation);

        // The status omits a silo that takes over a second to respond. Ask again to avoid reading from the primary unnecessarily.
        for (int poll = 1; poll < MaxStatusAttempts && HasUnreportedReplica(_status.Shards[shard]); poll++)
            _status = await grid.AskStatusAsync(cancellation);
        string silo = StatusReport.BestToRead(_status.Shards[shard]) ?? throw new InvalidOperationException(
            $"Shard {shard} has no complete, readable copy. Check 'grid status' and retry when the shard has a primary.");
        return grains.GetGrain<IBackupGrain>(BackupGrain.NewKey(shard, silo));
    }

    private static bool HasUnreportedReplica(ShardStatus shard) => shard.InSync.Any(silo => shard.Copies.All(copy => copy.Silo != silo));
}

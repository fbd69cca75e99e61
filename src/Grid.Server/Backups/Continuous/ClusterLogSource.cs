using Grid.Client.Contracts.Operator;
using Grid.Formats;
using Grid.Formats.Snapshots;
using Grid.Server.Clusters;
using Grid.Server.Transfer;
using Grid.Silo.Cuts;
using Grid.Silo.Operators;
using Microsoft.Extensions.DependencyInjection;

namespace Grid.Server.Backups.Continuous;

/// <summary>Reads a cluster's logs with one call to each silo, and follows its primaries as they move.</summary>
internal sealed class ClusterLogSource(ClusterConnection cluster, int shards, BackupMonitor monitor, Action<string> note) : ILogSource
{
    /// <summary>A stalled silo must not delay the others for long, but a large reply on a slow network must eventually arrive.</summary>
    private static readonly Backoff CallTimeout = new(TimeSpan.FromSeconds(4), TimeSpan.FromMinutes(1));

    private readonly IGrainFactory _grains = cluster.Services.GetRequiredService<IGrainFactory>();
    private Dictionary<string, SiloReader> _silos = [];
    private bool _hasAllPrimaries;
    private (long Version, UserRecord[]? Records)? _users;

    public int Shards { get; private set; } = shards;

    public SnapshotCodec Codec { get; init; } = SnapshotCodec.Lz4;

    public bool IncludesUsers { get; init; }

    /// <summary>Whether a missing permission to read the users is a failure instead of a warning.</summary>
    public bool RequiresUsers { get; init; }

    /// <summary>Whether a link's sync causes a warning instead of delaying a full backup.</summary>
    public bool AllowsIncomplete { get; init; }

    public async Task<BackupCursor[]?> FindCutAsync(CancellationToken cancellation)
    {
        if (_silos.Count == 0)
            await RefreshPrimariesAsync(cancellation);
        if (_silos.Count == 0 || _silos.Any(static silo => silo.Value.Failures > 0))
            return null;
        IBackupLogGrain coordinator = _grains.GetGrain<IBackupLogGrain>(_silos.Values.First().Key);
        BackupCursor[]? cut = null;
        await monitor.TryAsync("capture the shards together", CallAsync, cancellation);
        return cut;

        async Task CallAsync() =>
            cut = await coordinator.FindCutAsync([.. _silos.Keys], Shards).WaitAsync(CallTimeout.GetDelay(1), cancellation);
    }

    public async Task<IReadOnlyList<BackupLogReply>> ReadLogsAsync(
        BackupCursor?[] cursors, BackupCursor[]? cut, CancellationToken cancellation)
    {
        if (!_hasAllPrimaries && cut is null)
            await RefreshPrimariesAsync(cancellation);
        BackupLogReply[] replies = await ReadAllAsync(gaps: null);
        int answered = replies.SelectMany(static reply => reply.Runs).DistinctBy(static run => run.Shard).Count();

        // A silo without primaries must leave the list, because its failure would prevent cuts.
        _hasAllPrimaries = replies.Count(static reply => reply.Runs.Length > 0) == _silos.Count && answered == Shards;
        return await LogGaps.FillAsync(replies, ReadAllAsync);

        async Task<BackupLogReply[]> ReadAllAsync(BackupLogRun[]? gaps)
        {
            IEnumerable<Task<BackupLogReply?>> calls =
                _silos.Select(silo => ReadAsync(silo.Key, silo.Value, grain => grain.NextAsync(cursors, gaps, cut), cancellation));
            return [.. (await Task.WhenAll(calls)).OfType<BackupLogReply>()];
        }
    }

    public async Task<BackupMetadata> ReadMetadataAsync(CancellationToken cancellation)
    {
        FollowStatus[] links = await FollowCalls.GetLinksAsync(cluster, cancellation);
        if (IncludesUsers)
        {
            long version = await BackupUsers.ReadVersionAsync(cluster, cancellation);
            if (version != _users?.Version)
                _users = (version, await BackupUsers.ReadAsync(cluster, RequiresUsers, note, cancellation));
        }

        // No time during a restore is restorable, so its keyspaces need no warning.
        IEnumerable<FollowStatus> syncing =
            links.Where(static link => link is { IsReadable: false, IsRestore: false, State: not FollowState.Promoted });
        return new BackupMetadata(
            await KeyspaceDefinition.ReadAllAsync(cluster.Grid, cluster.Operator, cancellation),
            _users?.Records,
            [.. syncing.SelectMany(static link => link.Keyspaces)]);
    }

    public async Task<(IBackupSource Source, Func<Task> ConfirmAsync)> BeginBackupAsync(CancellationToken cancellation)
    {
        ClusterStatus status = await cluster.Operator.AskStatusAsync(cancellation);
        ICutSource cut = new OperatorCutSource(cluster.Operator);
        return await ClusterSource.BeginAsync(cluster, status, cut, AllowsIncomplete, note, cancellation);
    }

    private Task<bool> RefreshPrimariesAsync(CancellationToken cancellation) =>
        monitor.TryAsync("find the primaries", () => FindPrimariesAsync(cancellation), cancellation);

    private async Task FindPrimariesAsync(CancellationToken cancellation)
    {
        ClusterStatus status = await cluster.Operator.AskStatusAsync(cancellation).WaitAsync(cluster.Plan.Timeout, cancellation);
        Shards = status.Shards.Count;
        _silos = status.Shards.Select(static shard => shard.Primary).OfType<string>().Distinct()
            .ToDictionary(static silo => silo, silo => _silos.GetValueOrDefault(silo) ?? new SiloReader(BackupLogGrain.NewKey(silo)));
    }

    private async Task<BackupLogReply?> ReadAsync(
        string silo, SiloReader reader, Func<IBackupLogGrain, Task<BackupLogReply>> next, CancellationToken cancellation)
    {
        BackupLogReply? reply = null;
        reader.HasBegun = await monitor.TryAsync($"read the logs of silo {silo}", CallAsync, cancellation);
        reader.Failures = reader.HasBegun ? 0 : reader.Failures + 1;
        return reply;

        async Task CallAsync()
        {
            TimeSpan timeout = CallTimeout.GetDelay(reader.Failures + 1);
            IBackupLogGrain grain = _grains.GetGrain<IBackupLogGrain>(reader.Key);
            if (!reader.HasBegun)
                await grain.BeginAsync((int)Codec).WaitAsync(CallTimeout.GetDelay(1), cancellation);
            reply = await next(grain).WaitAsync(timeout, cancellation);
        }
    }

    private sealed class SiloReader(string key)
    {
        public string Key => key;

        public bool HasBegun { get; set; }

        public int Failures { get; set; }
    }
}

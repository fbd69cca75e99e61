using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Client.Keyspaces;
using Grid.Server.Clusters;
using Grid.Server.Transfer;

namespace Grid.Server.Restores;

/// <summary>Reads the state of the cluster that a <see cref="RestorePlan"/> depends on. It changes nothing.</summary>
internal sealed class RestoreSurvey(
    ClusterConnection cluster, RestoreSettings settings, RestoreRun run, IReadOnlyList<KeyspaceDefinition> definitions)
{
    /// <summary>Why the keyspaces cannot be closed, or null. Available after <see cref="ReadAsync"/>.</summary>
    public string? Obstacle { get; private set; }

    /// <summary>The memory for the described keyspaces, or null if it is unlimited or unknown.</summary>
    public RestoreCapacity? Capacity { get; private set; }

    /// <exception cref="GridUnavailableException">The list would be incomplete.</exception>
    public static async Task<IReadOnlyList<KeyspaceReport>> ListKeyspacesAsync(ClusterConnection cluster, CancellationToken cancellation)
    {
        // A shard that gets its primary after the list is made would be missing from it.
        ClusterStatus before = await cluster.Operator.AskStatusAsync(cancellation);
        KeyspacePage page = await cluster.Operator.GetKeyspacesAsync(null).WaitAsync(cancellation);
        ClusterStatus after = await cluster.Operator.AskStatusAsync(cancellation);
        return page.Silent.Count > 0 || before.Shards.Concat(after.Shards).Any(static shard => shard.Primary is null)
            ? throw new GridUnavailableException("A silo or a shard did not list its keyspaces.")
            : page.Keyspaces;
    }

    /// <summary>Describes the keyspaces that the restore would change.</summary>
    /// <param name="written">The target keyspaces for which the backup has entries.</param>
    /// <param name="cancellation">Cancels the calls.</param>
    public async Task<IReadOnlyList<TargetKeyspace>> ReadAsync(IEnumerable<string> written, CancellationToken cancellation)
    {
        try
        {
            return await RestoreRetry.RunAsync(_ => ReadOnceAsync(written, cancellation), cancellation);
        }
        catch (ArgumentException outside)
        {
            throw CommandException.Usage(outside);
        }
        catch (GridException failure) when (failure is not GridAccessDeniedException)
        {
            throw new CommandException(ExitCode.Failed,
                $"nothing was written, because the cluster's entry counts are unavailable: {failure.Message} Try again when " +
                "'grid status' shows the shards online.", failure);
        }
    }

    private async Task<List<TargetKeyspace>> ReadOnceAsync(IEnumerable<string> written, CancellationToken cancellation)
    {
        ClusterStatus? status = await TryReadStatusAsync(cancellation);
        Obstacle = await FindObstacleAsync(status, cancellation);
        FollowStatus[] links = status is null ? [] : await FollowCalls.GetLinksAsync(cluster, cancellation);
        string[] unfinished = [.. links.Where(static link => link.IsRestore).SelectMany(static link => link.Keyspaces)];
        IEnumerable<string> emptied = settings.Mode == RestoreMode.Exact ? unfinished.Concat(await ListAsync(cancellation)) : [];
        IReadOnlyList<KeyspaceReport> present =
            Obstacle is null ? (await cluster.Operator.GetKeyspacesAsync(null).WaitAsync(cancellation)).Keyspaces : [];
        List<TargetKeyspace> found = [];
        foreach (string name in written.Union(emptied.Select(settings.NameOf).OfType<string>()))
        {
            Keyspace keyspace = Keyspace.Of(cluster.Grid.GetKeyspace(name));
            found.Add(new TargetKeyspace(name, (await keyspace.GetStatisticsAsync(default, cancellation)).Entries)
            {
                HasBackingStore = status?.BackingStores?.Any(store => store.Keyspace == name) is true,
                HasUniqueIndex = Obstacle is null
                    && (await keyspace.Indexes!.GetIndexesAsync(name, cancellation)).Any(static index => index.Unique is not null),
                PresentBytes = present.FirstOrDefault(one => one.Name == name)?.DataBytes ?? 0,
                Saved = run.SizesOf(name),
                Evicts = Obstacle is null && await EvictsAsync(name, cancellation),
                GetsSplitString = run.WithSplitStrings.Contains(name),
                IsUnfinished = unfinished.Contains(name),
            });
        }

        if (Obstacle is null && RestoreCapacity.Of(status!) is { } whole)
            Capacity = whole with { Bytes = whole.Bytes - await MeasureOthersAsync(present, found, cancellation) };
        return found;
    }

    /// <summary>The backup's limits apply to a keyspace that has none.</summary>
    private async Task<bool> EvictsAsync(string keyspace, CancellationToken cancellation)
    {
        KeyspaceSettings? limits = KeyspaceDefinition.LimitsOf(await cluster.Grid.GetKeyspaceSettingsAsync(keyspace, cancellation))
            ?? definitions.FirstOrDefault(one => one.Name == keyspace)?.Limits;
        return limits is { Eviction: not KeyspaceEviction.None };
    }

    /// <summary>Returns the size of the other keyspaces that cannot make room.</summary>
    private async Task<long> MeasureOthersAsync(
        IReadOnlyList<KeyspaceReport> present, List<TargetKeyspace> targets, CancellationToken cancellation)
    {
        long bytes = 0;
        foreach (KeyspaceReport other in present.ExceptBy(targets.Select(static one => one.Name), static one => one.Name))
            bytes += await EvictsAsync(other.Name, cancellation) ? 0 : other.DataBytes;
        return bytes;
    }

    /// <summary>A user who may only write some keyspaces can still overwrite them.</summary>
    private async Task<ClusterStatus?> TryReadStatusAsync(CancellationToken cancellation)
    {
        try
        {
            return await cluster.Operator.AskStatusAsync(cancellation);
        }
        catch (GridAccessDeniedException) when (settings.Mode == RestoreMode.Overwrite)
        {
            return null;
        }
    }

    private async Task<string?> FindObstacleAsync(ClusterStatus? status, CancellationToken cancellation)
    {
        const string Denied = "the permissions *=administer,write,delete";
        if (status is null)
            return Denied;
        try
        {
            await RestoreSession.GrainOf(cluster).AuthorizeRestoreAsync().WaitAsync(cancellation);
            return null;
        }
        catch (GridAccessDeniedException)
        {
            return Denied;
        }
    }

    /// <summary>Lists the keyspaces that may have been filled since the backup, by their names before any mapping.</summary>
    private async Task<IEnumerable<string>> ListAsync(CancellationToken cancellation) => settings.Keyspaces.Count > 0
        ? settings.Keyspaces
        : (await ListKeyspacesAsync(cluster, cancellation)).Select(static keyspace => keyspace.Name);
}

using System.Text.Json;
using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Server.Clusters;
using Grid.Server.Transfer;
using Microsoft.Extensions.DependencyInjection;

namespace Grid.Server.Restores;

/// <summary>The work that remains of a cluster's first restore.</summary>
internal enum RemainingRestore
{
    Everything,

    /// <summary>The keyspaces have opened, so only their definitions and the users may still be written.</summary>
    Definitions,

    Nothing,
}

/// <summary>The data that an unfinished first restore has selected. Persisted as JSON.</summary>
internal sealed record StartedRestore(string Source, int Backup, DateTimeOffset? At)
{
    /// <summary>Returns null for any other state.</summary>
    public static StartedRestore? Parse(string? state) =>
        state is ['{', ..] ? JsonSerializer.Deserialize<StartedRestore>(state, JsonSerializerOptions.Web) : null;

    public string ToJson() => JsonSerializer.Serialize(this, JsonSerializerOptions.Web);
}

/// <summary>Makes <c>grid restore --once</c> safe to repeat for the life of a cluster. See src/docs/internals/backup.md.</summary>
internal sealed class InitialRestore
{
    private readonly IInitialRestoreGrain _grain;
    private readonly string? _state;

    private InitialRestore(ClusterConnection cluster, IInitialRestoreGrain grain, string? state, RemainingRestore remaining)
    {
        Cluster = cluster;
        _grain = grain;
        _state = state;
        Remaining = remaining;
    }

    public ClusterConnection Cluster { get; }

    public RemainingRestore Remaining { get; }

    /// <summary>Why <see cref="Remaining"/> is <see cref="RemainingRestore.Nothing"/>.</summary>
    public string SkipReason => _state is null
        ? "the cluster has entries, and may have been restored before it kept a record of that"
        : "the cluster has already been restored";

    /// <summary>Reads the state without the backup, which may no longer exist.</summary>
    public static Task<InitialRestore> ReadAsync(
        ClusterConnection cluster, string location, Action<string> note, CancellationToken cancellation) =>
        RestoreRetry.RunAsync(_ => ReadOnceAsync(cluster, location, note, cancellation), cancellation);

    /// <param name="state">The cluster's state.</param>
    /// <param name="isClosed">Whether an unfinished restore from the location keeps keyspaces closed.</param>
    /// <param name="hasEntries">Whether the cluster has entries. It matters only if the state is unknown.</param>
    public static RemainingRestore Decide(string? state, bool isClosed, bool hasEntries) => state switch
    {
        InitialRestoreStates.Pending => RemainingRestore.Everything,
        null => isClosed || !hasEntries ? RemainingRestore.Everything : RemainingRestore.Nothing,
        _ when StartedRestore.Parse(state) is null => RemainingRestore.Nothing,
        _ => isClosed ? RemainingRestore.Everything : RemainingRestore.Definitions,
    };

    /// <summary>Returns the data that an interrupted run selected from a location, which may have newer data by now.</summary>
    public StartedRestore? FindStarted(string location) =>
        StartedRestore.Parse(_state) is { } started && started.Source == location ? started : null;

    /// <summary>Checks the state again, because verifying a backup can take long.</summary>
    /// <exception cref="CommandException">Another restore has run in the meantime.</exception>
    public async Task DemandUnchangedAsync(CancellationToken cancellation)
    {
        if (await RestoreRetry.RunAsync(_ => _grain.GetInitialRestoreAsync(), cancellation) != _state)
            throw new CommandException(ExitCode.Failed, "nothing was written, because another restore has run. Run the command again.");
    }

    /// <summary>Records that all entries count as written whenever no keyspace is closed.</summary>
    public Task StartAsync(StartedRestore started, CancellationToken cancellation) =>
        RestoreRetry.RunAsync(() => _grain.StartInitialRestoreAsync(started.ToJson()), cancellation);

    /// <summary>Adds users and records the end.</summary>
    public Task CompleteAsync(UserRecord[] missingUsers, CancellationToken cancellation) =>
        RestoreRetry.RunAsync(() => _grain.CompleteInitialRestoreAsync(missingUsers), cancellation);

    private static async Task<InitialRestore> ReadOnceAsync(
        ClusterConnection cluster, string location, Action<string> note, CancellationToken cancellation)
    {
        IInitialRestoreGrain grain = cluster.Services.GetRequiredService<IGrainFactory>().GetGrain<IInitialRestoreGrain>(0);
        string? state = await grain.GetInitialRestoreAsync();
        string?[] sources = [location, StartedRestore.Parse(state)?.Source];
        FollowStatus[] links = await FollowCalls.GetLinksAsync(cluster, cancellation);
        bool isClosed = Array.Exists(links, link => link.IsRestore && sources.Contains(link.Source));
        bool hasEntries = state is null && (await RestoreSurvey.ListKeyspacesAsync(cluster, cancellation))
            .Any(static keyspace => keyspace.Entries > 0);
        RemainingRestore remaining = Decide(state, isClosed, hasEntries);
        if (remaining == RemainingRestore.Nothing && state is null)
            await TryRecordAsync(grain, note);
        return new InitialRestore(cluster, grain, state, remaining);
    }

    /// <summary>Without a record, the cluster would be restored if it ever became empty.</summary>
    private static async Task TryRecordAsync(IInitialRestoreGrain grain, Action<string> note)
    {
        try
        {
            await grain.CompleteInitialRestoreAsync([]);
        }
        catch (GridAccessDeniedException denied)
        {
            note($"warning: failed to record that the cluster needs no restore: {denied.Message}");
        }
    }
}

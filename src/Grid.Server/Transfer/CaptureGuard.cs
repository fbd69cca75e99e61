using Grid.Client.Contracts;
using Grid.Client.Contracts.Operator;
using Grid.Server.Clusters;

namespace Grid.Server.Transfer;

/// <summary>The state of the operations that rewrite whole keyspaces.</summary>
/// <param name="Links">The cluster's links.</param>
/// <param name="Conversions">The number of conversions that have begun.</param>
/// <param name="MovingKeyspace">The keyspace whose entries are moving to other shards, if any.</param>
internal sealed record RewriteState(FollowStatus[] Links, long Conversions = 0, string? MovingKeyspace = null);

/// <summary>Keeps a backup or an export, which read the copies directly, from saving keyspaces that are only partly written.</summary>
/// <param name="readState">Reads the cluster's state.</param>
/// <param name="keyspaces">The keyspaces that are saved, or none for all.</param>
/// <param name="allowsIncomplete">Whether a link's sync causes a warning instead of a failure.</param>
/// <param name="note">Receives that warning.</param>
internal sealed class CaptureGuard(
    Func<Task<RewriteState>> readState, IReadOnlyCollection<string> keyspaces, bool allowsIncomplete, Action<string> note)
{
    public const string OptionName = "--allow-incomplete";

    private RewriteState _before = new([]);

    /// <summary>Reads a cluster's state. Conversions matter only without a consistent cut, which detects them itself.</summary>
    public static async Task<RewriteState> ReadStateAsync(ClusterConnection cluster, bool hasCut, CancellationToken cancellation)
    {
        FollowStatus[] links = await FollowCalls.GetLinksAsync(cluster, cancellation);
        if (hasCut)
            return new RewriteState(links);
        ClusterInfo info = await cluster.DescribeAsync(cancellation);
        IReadOnlyList<ShardMark> marks = info.Conversions == 0 ? [] : await cluster.Operator.GetMarksAsync().WaitAsync(cancellation);
        string? moving = marks.Select(static mark => mark.MovingKeyspace).FirstOrDefault(static name => name is not null);
        return new RewriteState(links, info.Conversions, moving);
    }

    /// <summary>Call it before the first shard is captured.</summary>
    /// <exception cref="CommandException">A keyspace is being rewritten.</exception>
    public async Task BeginAsync()
    {
        _before = await readState();
        foreach (FollowStatus link in SavedLinksOf(_before).Where(static link => !link.IsReadable))
            Reject(link, link.IsRestore ? "a restore is unfinished" : $"link '{link.Name}' is still copying its source");
        if (_before.MovingKeyspace is { } keyspace)
            throw Moving($"the entries of keyspace '{keyspace}' are moving to other shards");
    }

    /// <summary>Call it after the last shard is captured, and before the result replaces anything.</summary>
    /// <exception cref="CommandException">A keyspace may have been rewritten since <see cref="BeginAsync"/>.</exception>
    public async Task ConfirmAsync()
    {
        RewriteState after = await readState();
        foreach (FollowStatus link in SavedLinksOf(_before).Concat(SavedLinksOf(after)).DistinctBy(static link => link.Name))
        {
            if (SyncOf(_before, link.Name) != SyncOf(after, link.Name))
                Reject(link, $"link '{link.Name}' began a sync, started or ended while the data was read");
        }

        if (after.Conversions != _before.Conversions || after.MovingKeyspace is not null)
            throw Moving("entries began to move to other shards while the data was read");
    }

    private static CommandException Moving(string reason) =>
        new(ExitCode.Failed, $"{reason}, so some could be missed. Try again when 'grid keyspace route' has finished.");

    private (long Number, bool IsReadable)? SyncOf(RewriteState state, string name) =>
        SavedLinksOf(state).FirstOrDefault(link => link.Name == name) is { } found ? (found.SyncNumber, found.IsReadable) : null;

    /// <summary>A promoted link remains only to notify its former source.</summary>
    private IEnumerable<FollowStatus> SavedLinksOf(RewriteState state) =>
        state.Links.Where(link => link.State != FollowState.Promoted && SavedOf(link).Length > 0);

    private string[] SavedOf(FollowStatus link) => [.. link.Keyspaces.Where(name => keyspaces.Count == 0 || keyspaces.Contains(name))];

    private void Reject(FollowStatus link, string reason)
    {
        string problem = $"{reason}, so {FollowCalls.NamesOf(SavedOf(link))} may be incomplete.";
        string remedy = link.IsRestore
            ? $"Wait for the restore, resume it as 'grid follow status' shows, or add {OptionName}."
            : $"Try again when the sync has ended ('grid follow status'), or add {OptionName}.";
        if (!allowsIncomplete)
            throw new CommandException(ExitCode.Failed, $"{problem} {remedy}");
        note($"warning: {problem}");
    }
}

using System.CommandLine;
using Grid.Client.Contracts.Operator;
using Grid.Server.Terminals;

namespace Grid.Server.Commands.Following;

/// <summary>Keeps a backup or an export, which read the copies directly, from saving keyspaces that a link has only partly copied.</summary>
/// <param name="readLinks">Returns the cluster's links.</param>
/// <param name="keyspaces">The keyspaces that are saved, or none for all.</param>
/// <param name="allowsIncomplete">Whether to warn instead of failing.</param>
internal sealed class SyncGuard(Func<Task<FollowStatus[]>> readLinks, IReadOnlyCollection<string> keyspaces, bool allowsIncomplete)
{
    private const string OptionName = "--allow-incomplete";

    private FollowStatus[] _before = [];

    public static Option<bool> CreateOption() => new(OptionName)
    {
        Description = "Continue with a warning if a link ('grid follow') is still copying a keyspace, so that its data is incomplete.",
    };

    /// <summary>Call it before the first shard is captured.</summary>
    /// <exception cref="CommandException">A keyspace is incomplete.</exception>
    public async Task BeginAsync()
    {
        _before = await ReadAsync();
        foreach (FollowStatus link in _before.Where(static link => !link.IsReadable))
            Reject(link, $"link '{link.Name}' is still copying its source");
    }

    /// <summary>Call it after the last shard is captured, and before the result replaces anything.</summary>
    /// <exception cref="CommandException">A sync may have run since <see cref="BeginAsync"/>.</exception>
    public async Task ConfirmAsync()
    {
        FollowStatus[] after = await ReadAsync();
        foreach (FollowStatus link in _before.Concat(after).DistinctBy(static link => link.Name))
        {
            if (StateOf(_before, link.Name) != StateOf(after, link.Name))
                Reject(link, $"link '{link.Name}' began a sync, started or ended while the data was read");
        }

        static (long, bool)? StateOf(FollowStatus[] links, string name) =>
            Array.Find(links, link => link.Name == name) is { } found ? (found.SyncNumber, found.IsReadable) : null;
    }

    /// <summary>A promoted link remains only to notify its former source.</summary>
    private async Task<FollowStatus[]> ReadAsync() =>
        Array.FindAll(await readLinks(), link => link.State != FollowState.Promoted && SavedOf(link).Length > 0);

    private string[] SavedOf(FollowStatus link) => [.. link.Keyspaces.Where(name => keyspaces.Count == 0 || keyspaces.Contains(name))];

    private void Reject(FollowStatus link, string reason)
    {
        string problem = $"{reason}, so {FollowCalls.NamesOf(SavedOf(link))} may be incomplete.";
        if (!allowsIncomplete)
            throw new CommandException(ExitCode.Failed, $"{problem} Try again when the sync has ended ('grid follow status'), or add {OptionName}.");
        Terminal.Note($"warning: {problem}");
    }
}

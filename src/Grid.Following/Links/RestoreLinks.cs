using System.Text.Json;
using Grid.Client;
using Grid.Client.Commands;
using Grid.Client.Contracts.Operator;
using Grid.Formats.Following;
using Grid.Formats.Operations;

namespace Grid.Following.Links;

/// <summary>Starts the runs of links whose runner is <c>grid restore</c>. See src/docs/internals/backup.md. Thread-safe.</summary>
/// <remarks>Such a link is incomplete and has the phase Failed, so no silo of any version runs it or serves its keyspaces.</remarks>
internal sealed class RestoreLinks(FollowLinks links, IShardCaller shards)
{
    private const int NameDigits = 6;

    /// <summary>Closes the keyspaces on every silo, and clears those whose entries the restore does not keep.</summary>
    /// <returns>The new run, and the keyspaces that are now empty.</returns>
    /// <exception cref="GridException">The restore cannot begin.</exception>
    public async Task<(FollowTarget Target, string[] Empty)> BeginAsync(RestoreRequest request, CancellationToken cancellation)
    {
        await links.RefreshAsync().ConfigureAwait(false);
        FollowLink? unfinished = links.All.FirstOrDefault(
            link => RestoreLinkName.Matches(link.Name) && link.Keyspaces.Intersect(request.Keyspaces).Any());
        FollowLink known = unfinished ?? await links.AddAsync(Describe(NewLink(request), request)).ConfigureAwait(false);
        FollowLink run = (await links.InterruptAsync(known, stored => TakeOver(stored, request)).ConfigureAwait(false))!;
        await links.ConfirmAsync(cancellation).ConfigureAwait(false);

        string[] used = request.Mode == RestoreMode.Exact ? [] : await links.FindUsedKeyspacesAsync(run).ConfigureAwait(false);
        string[] kept = [.. used.Except(JsonSerializer.Deserialize<RestoreState>(run.SourceState)!.Replaced)];
        if (request.Mode == RestoreMode.IntoEmpty && kept.Length > 0)
        {
            if (unfinished is null)
                await links.ChangeInRunAsync(run, static _ => null).ConfigureAwait(false);
            throw new GridException($"These keyspaces have entries: {string.Join(", ", kept)}. Add --exact or --missing.");
        }

        string[] replaced = [.. run.Keyspaces.Except(kept)];
        FollowTarget target = TargetOf(run);
        await target.SaveStateAsync(JsonSerializer.Serialize(new RestoreState(replaced)), cancellation).ConfigureAwait(false);
        await target.ClearAsync(replaced, cancellation).ConfigureAwait(false);

        // From here on, a shard that restarts from its disk and has lost the clear has also lost its position.
        await Task.WhenAll(Enumerable.Range(0, target.ShardCount).Select(shard =>
            target.ApplyAsync(new FollowBatch().Advance(shard, [], RestorePosition.After(0)), cancellation))).ConfigureAwait(false);
        return (target, replaced);
    }

    /// <summary>Makes every silo reject reads of the entries that are newer than the given version of their shard.</summary>
    public async Task HideNewEntriesAsync(FollowLink run, ulong[] lastVersions, CancellationToken cancellation)
    {
        await links.ChangeInRunAsync(run, link => link with { Options = UnchangedEntries.WithVersions(link.Options, lastVersions) })
            .ConfigureAwait(false);
        await links.ConfirmAsync(cancellation).ConfigureAwait(false);
    }

    /// <summary>Returns the target of a run, or null if its link has ended.</summary>
    /// <exception cref="GridException">A later run has taken over the link.</exception>
    public async Task<FollowTarget?> FindAsync(RestoreRunInfo run)
    {
        await links.RefreshAsync().ConfigureAwait(false);
        if (links.Find(run.Link) is not { } link || link.Token != run.Token)
            return null;
        return link.Run == run.Run ? TargetOf(link) : throw new GridCommandException("FENCED", "The run has ended.");
    }

    private static FollowLink NewLink(RestoreRequest request) => new()
    {
        Name = RestoreLinkName.Prefix + FollowLinks.NewToken()[..NameDigits],
        Options = UnchangedEntries.CreateOptions(request.Readable ?? []),
        SourceState = JsonSerializer.Serialize(new RestoreState([])),
    };

    private static FollowLink Describe(FollowLink link, RestoreRequest request) => link with
    {
        Source = request.Source,
        Keyspaces = [.. request.Keyspaces],
        Phase = FollowPhase.Failed,
        Error = $"The restore has not finished. If its command is no longer running, resume it: {request.Command}",
    };

    private FollowLink TakeOver(FollowLink stored, RestoreRequest request)
    {
        if (stored.Keyspaces.Except(request.Keyspaces).ToArray() is { Length: > 0 } omitted)
            throw new GridException($"An unfinished restore also includes {string.Join(", ", omitted)}. {stored.Error}");
        FollowLink additions = new() { Keyspaces = [.. request.Keyspaces.Except(stored.Keyspaces)] };
        if (additions.Keyspaces.Count > 0 && links.FindConflict(additions) is { } conflict)
            throw new GridException(conflict);
        return Describe(stored, request) with { Options = UnchangedEntries.Restrict(stored.Options, request.Readable ?? []) };
    }

    private FollowTarget TargetOf(FollowLink run) => new(run, links, shards, static _ => { });

    /// <param name="Replaced">The keyspaces that have nothing to keep, so that every later run clears them.</param>
    private sealed record RestoreState(string[] Replaced);
}

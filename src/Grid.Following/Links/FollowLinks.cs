using Grid.Client;
using Grid.Client.Contracts.Operator;

namespace Grid.Following.Links;

/// <summary>Reads and changes the links in the metadata store. Thread-safe.</summary>
/// <remarks>Only the links that it returns to a run have their secrets in plain text.</remarks>
internal sealed class FollowLinks(ILinkHost host, LinkEncryption encryption, TimeProvider time) : IRunLinks
{
    private const int MaxLinks = 16;
    private static readonly TimeSpan ConfirmationTimeout = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan ConfirmationInterval = TimeSpan.FromMilliseconds(200);

    /// <summary>The links as known to this silo.</summary>
    public IReadOnlyList<FollowLink> All => host.Current.Links;

    /// <summary>Completes when the links may have changed. Get it before reading them.</summary>
    public Task NextChange => host.NextChange;

    public static string NewToken() => Guid.NewGuid().ToString("N");

    public FollowLink? Find(string name) => host.Current.FindLink(name);

    /// <summary>Loads the links from the store.</summary>
    public Task RefreshAsync() => host.RefreshAsync();

    /// <summary>Returns the silo that should run a link: its last one if that is active, and otherwise one on which all silos agree.</summary>
    public string SiloOf(FollowLink link) => host.ActiveSilos switch
    {
        var active when active.Contains(link.Silo) => link.Silo,
        [] => "",
        var active => active[link.Token.Sum(static letter => letter) % active.Count],
    };

    public bool RunsHere(FollowLink link) => SiloOf(link) == host.LocalSilo;

    /// <summary>Returns why a link cannot be added to those that this silo knows, or null. A pending link with its name is no obstacle.</summary>
    public string? FindConflict(FollowLink link) => FindConflict(host.Current, link);

    /// <inheritdoc cref="LinkEncryption.EncryptAsync"/>
    public Task<FollowLink> EncryptAsync(FollowLink link) => encryption.EncryptAsync(link);

    /// <summary>Adds a link with a new token, and returns when every silo rejects writes to its keyspaces.</summary>
    /// <exception cref="GridIndeterminateException">The link may have been added, or a silo did not confirm it.</exception>
    /// <exception cref="GridException">The link was not added.</exception>
    public async Task<FollowLink> AddAsync(FollowLink link)
    {
        FollowLink added = await EncryptAsync(link).ConfigureAwait(false) with { Token = NewToken(), Run = 0, Silo = "" };

        // A write whose outcome was unknown can come back as a conflict with itself.
        await DecideAsync(link.Name, state => state.FindLink(link.Name) is { } stored && stored.Token == added.Token ? stored
            : FindConflict(state, added) is { } conflict ? throw new GridException(conflict)
            : added).ConfigureAwait(false);
        try
        {
            await ConfirmAsync(CancellationToken.None).ConfigureAwait(false);
        }
        catch (GridUnavailableException silence)
        {
            throw new GridIndeterminateException(silence.Message, silence);
        }

        return added;
    }

    /// <summary>Changes a link, and returns it when every silo has loaded it. A change of its phase ends its current run.</summary>
    /// <param name="name">The link's name.</param>
    /// <param name="change">Returns the new link, or null for no change. It is called again after a conflict.</param>
    /// <returns>Null if there is no such link.</returns>
    public async Task<FollowLink?> UpdateAsync(string name, Func<FollowLink, FollowLink?> change)
    {
        FollowLink? link = await host.ChangeAsync(name, state => state.FindLink(name) is not { } stored ? null
            : change(stored) is not { } next ? stored
            : next.Phase == stored.Phase ? next
            : next with { Run = state.Version }).ConfigureAwait(false);
        await ConfirmAsync(CancellationToken.None).ConfigureAwait(false);
        return link;
    }

    /// <summary>Removes a link at once. It does not fence the link's runner, so it is for links that have applied nothing.</summary>
    public Task RemoveAsync(string name) => host.ChangeAsync(name, static _ => null);

    /// <summary>Ends a link's current run, so that a new one starts at once.</summary>
    public Task RestartAsync(string name) =>
        host.ChangeAsync(name, state => state.FindLink(name) is { } link ? link with { Run = state.Version } : null);

    /// <summary>Changes a link and gives it a new run number, which ends its current run.</summary>
    /// <param name="known">The link, in any version.</param>
    /// <param name="change">Returns the new link or null to remove it, or throws. It is called again after a conflict.</param>
    /// <exception cref="GridIndeterminateException">The change may have been stored.</exception>
    /// <exception cref="GridException">The link has been removed or replaced.</exception>
    public Task<FollowLink?> InterruptAsync(FollowLink known, Func<FollowLink, FollowLink?> change) =>
        DecideAsync(known.Name, state => state.FindLink(known.Name) is { } stored && stored.Token == known.Token
            ? change(stored) is { } next ? next with { Run = state.Version } : null
            : throw new GridException($"Link '{known.Name}' has ended."));

    /// <summary>Starts a run on this silo, and returns the link with its number.</summary>
    /// <exception cref="GridException">The link has ended, belongs to another silo, or waits for an operator.</exception>
    public async Task<FollowLink> BeginRunAsync(FollowLink known)
    {
        FollowLink? run = await InterruptAsync(known, stored => RunsHere(stored) && stored.NeedsRunner
            ? stored with { Silo = host.LocalSilo }
            : throw Superseded(known)).ConfigureAwait(false);
        return await encryption.DecryptAsync(run!).ConfigureAwait(false);
    }

    public async Task<FollowLink?> ChangeInRunAsync(FollowLink run, Func<FollowLink, FollowLink?> change)
    {
        FollowLink? changed = await host.ChangeAsync(run.Name, state =>
            state.FindLink(run.Name) is { } stored && (stored.Token, stored.Run) == (run.Token, run.Run)
                ? change(stored)
                : throw Superseded(run)).ConfigureAwait(false);
        return changed is null ? null : await encryption.DecryptAsync(changed).ConfigureAwait(false);
    }

    public async Task ConfirmAsync(CancellationToken cancellation)
    {
        long began = time.GetTimestamp();
        while (await host.ReloadEverywhereAsync().WaitAsync(cancellation).ConfigureAwait(false) is { Length: > 0 } silent)
        {
            if (time.GetElapsedTime(began) > ConfirmationTimeout)
                throw new GridUnavailableException($"These silos did not confirm a change of the links: {string.Join(", ", silent)}.");
            await Task.Delay(ConfirmationInterval, time, cancellation).ConfigureAwait(false);
        }
    }

    /// <summary>Returns the keyspaces of a link that have entries.</summary>
    public async Task<string[]> FindUsedKeyspacesAsync(FollowLink link)
    {
        long[] counts = await Task.WhenAll(link.Keyspaces.Select(host.CountAsync)).ConfigureAwait(false);
        return [.. link.Keyspaces.Where((_, index) => counts[index] > 0)];
    }

    /// <summary>Changes a link, and throws <see cref="GridIndeterminateException"/> for every failure that follows a write.</summary>
    /// <remarks>A write can time out and still be applied, or be applied and come back as a conflict with itself.</remarks>
    private async Task<FollowLink?> DecideAsync(string name, Func<StoredLinks, FollowLink?> change)
    {
        bool hasWritten = false;
        try
        {
            return await host.ChangeAsync(name, state =>
            {
                FollowLink? next = change(state);
                hasWritten = true;
                return next;
            }).ConfigureAwait(false);
        }
        catch (Exception failure) when (hasWritten)
        {
            throw new GridIndeterminateException($"The metadata store did not confirm a change of link '{name}': {failure.Message}");
        }
    }

    private static GridException Superseded(FollowLink run) => new($"Link '{run.Name}' has ended, or another run has taken it over.");

    private static string? FindConflict(StoredLinks state, FollowLink link)
    {
        FollowLink[] others = [.. state.Links.Where(other => other.Name != link.Name || other.Phase != FollowPhase.Pending)];
        if (others.Length >= MaxLinks)
            return $"A cluster can have at most {MaxLinks} links.";
        if (Array.Exists(others, other => other.Name == link.Name))
            return $"Link '{link.Name}' exists. Choose another name, or stop that link first.";
        foreach (string keyspace in link.Keyspaces)
        {
            if (Array.Find(others, other => other.Phase != FollowPhase.Promoted && other.Keyspaces.Contains(keyspace)) is { } other)
                return $"Keyspace '{keyspace}' already follows link '{other.Name}'.";
            if (state.FindObstacle(keyspace) is { } obstacle)
                return obstacle;
        }

        return null;
    }
}

using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Client.Keyspaces;

namespace Grid.Following.Links;

/// <summary>Checks a request to follow a source, and creates or updates its link. Thread-safe.</summary>
internal sealed class FollowSetup(FollowLinks links, FollowSources sources, TimeProvider time)
{
    private const int MaxKeyspaces = 1024;

    /// <summary>All links share one record of the metadata store.</summary>
    private const int MaxSettingsLength = 32 << 10;

    private static readonly TimeSpan CheckTimeout = TimeSpan.FromSeconds(45);

    public async Task<FollowCheck> FollowAsync(FollowRequest request)
    {
        FollowLink link = Parse(request);
        FollowCheck check = await CheckSourceAsync(link).ConfigureAwait(false);
        if (check.Problems.Length > 0)
            return check;
        link = link with { Keyspaces = [.. check.Keyspaces.Distinct()], Options = new(check.Options ?? link.Options) };
        if (link.Keyspaces.Count is 0 or > MaxKeyspaces)
            return check with { Problems = [$"A link must follow 1 to {MaxKeyspaces} keyspaces. Name them with --keyspace."] };
        link.Keyspaces.ForEach(static keyspace => DemandName(keyspace, "keyspace"));
        await links.RefreshAsync().ConfigureAwait(false);
        string? problem = links.Find(link.Name) is { Phase: FollowPhase.Following or FollowPhase.Failed } existing
            ? await UpdateAsync(existing, link, request).ConfigureAwait(false)
            : await CreateAsync(link, request).ConfigureAwait(false);
        return problem is null ? check : check with { Problems = [problem] };
    }

    private static FollowLink Parse(FollowRequest request)
    {
        DemandName(request.Name, "link");
        if (request.Options.Keys.Any(static option => option.Contains("password", StringComparison.OrdinalIgnoreCase)))
            throw FollowSources.MisplacedPassword();
        long settingsLength = request.Secrets.Concat(request.Options).Sum(static pair => (long)pair.Value.Length);
        if (request.Source.Length + request.Id.Length + settingsLength > MaxSettingsLength)
            throw new GridException($"A link's URL, options and certificates can have at most {MaxSettingsLength >> 10} KiB.");
        Dictionary<string, string> secrets = new(request.Secrets);
        return new FollowLink
        {
            Name = request.Name,
            Source = FollowSources.RemoveCredentials(request.Source, secrets),
            Keyspaces = [.. request.Keyspaces],
            Options = new(request.Options),
            Secrets = secrets,
        };
    }

    private static void DemandName(string name, string kind)
    {
        try
        {
            Checks.KeyspaceName(name);
        }
        catch (ArgumentException)
        {
            throw new GridException($"'{name}' is not a valid name for a {kind}. Use ASCII letters, digits and . _ - :");
        }
    }

    private async Task<FollowCheck> CheckSourceAsync(FollowLink link)
    {
        IFollowSource source = sources.Of(link.Source);
        using CancellationTokenSource overdue = new(CheckTimeout, time);
        try
        {
            FollowCheck check = await source.CheckAsync(link, overdue.Token).ConfigureAwait(false);
            return check with
            {
                Problems = [.. check.Problems.Select(problem => FollowSources.Redact(problem, link))],
                Warnings = [.. check.Warnings.Select(warning => FollowSources.Redact(warning, link))],
            };
        }
        catch (Exception failure)
        {
            string reason = overdue.IsCancellationRequested ? $"no response in {CheckTimeout.TotalSeconds} s." : FollowSources.Describe(failure, link);
            return new FollowCheck { Problems = [$"The silo could not check {link.Source}: {reason}"] };
        }
    }

    /// <summary>Keeps the positions, so that the link can resume, unless options other than addresses change.</summary>
    private async Task<string?> UpdateAsync(FollowLink existing, FollowLink link, FollowRequest request)
    {
        IFollowSource source = sources.Of(link.Source);
        if (sources.Of(existing.Source) != source || !existing.Keyspaces.ToHashSet().SetEquals(link.Keyspaces))
            return $"Link '{link.Name}' exists with other keyspaces or another kind of source. Choose another --name, or stop that link first.";
        KeyValuePair<string, string>[] changed = [.. existing.Options.Except(link.Options), .. link.Options.Except(existing.Options)];
        bool keepsPositions = Array.TrueForAll(changed, option => source.AddressOptions.Contains(option.Key));
        if ((existing.Source != link.Source || changed.Length > 0) && !request.Replace)
            return $"Link '{link.Name}' follows {existing.Source}. Another source or other options can replace its contents. To allow that, add --replace.";
        if (!request.IsDryRun)
        {
            FollowLink encrypted = await links.EncryptAsync(link).ConfigureAwait(false);
            await links.InterruptAsync(existing, stored => stored.Phase is FollowPhase.Following or FollowPhase.Failed
                ? encrypted with
                {
                    RequestId = request.Id,
                    Token = keepsPositions ? stored.Token : FollowLinks.NewToken(),
                    SourceState = keepsPositions ? stored.SourceState : "",
                    IsComplete = stored.IsComplete,
                    IsRepairing = stored.IsRepairing,
                    SyncNumber = stored.SyncNumber,
                }
                : throw new GridException($"Link '{link.Name}' is ending.")).ConfigureAwait(false);
        }

        return null;
    }

    private async Task<string?> CreateAsync(FollowLink link, FollowRequest request)
    {
        if ((links.FindConflict(link) ?? await FindUnconsentedLossAsync(link, request).ConfigureAwait(false)) is { } problem)
            return problem;
        if (request.IsDryRun)
            return null;

        // A client may have written since the count, so the keyspaces are counted again when they are read-only.
        FollowLink pending = await links.AddAsync(link with { Phase = FollowPhase.Pending, IsComplete = true }).ConfigureAwait(false);
        string? loss = await FindUnconsentedLossAsync(link, request).ConfigureAwait(false);
        await links.InterruptAsync(pending, stored => stored.Phase != FollowPhase.Pending ? stored
            : loss is null ? stored with { Phase = FollowPhase.Following, IsComplete = false, RequestId = request.Id }
            : null).ConfigureAwait(false);
        return loss;
    }

    private async Task<string?> FindUnconsentedLossAsync(FollowLink link, FollowRequest request) =>
        !request.Replace && await links.FindUsedKeyspacesAsync(link).ConfigureAwait(false) is { Length: > 0 } used
            ? $"Following deletes the entries that these keyspaces have: {string.Join(", ", used)}. To allow that, add --replace."
            : null;
}

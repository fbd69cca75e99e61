using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Following.Links;
using Grid.Formats.Commands;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;

namespace Grid.Following.Psync;

/// <summary>Redis and Valkey as the source of a link.</summary>
internal sealed class RedisSource(IServiceProvider services, ILinkHost host, IOptions<GridSecurityOptions> security, TimeProvider time)
    : IFollowSource
{
    public IReadOnlyCollection<string> Schemes { get; } = ["redis", "rediss", "valkey", "valkeys"];

    public IReadOnlyCollection<string> AddressOptions { get; } = [SourceSettings.NodesOption];

    public async Task<FollowCheck> CheckAsync(FollowLink link, CancellationToken cancellation)
    {
        string? mode = link.Options.GetValueOrDefault(SourceSettings.ModeOption);
        if (link.Options.Keys.FirstOrDefault(static name => name is not (SourceSettings.ModeOption or SourceSettings.NodesOption)) is { } unknown)
            return new FollowCheck { Problems = [$"A Redis or Valkey source has no option '{unknown}'. Its options are mode and nodes."] };
        if (mode is not (null or SourceSettings.PsyncMode or SourceSettings.ScanMode))
            return new FollowCheck { Problems = [$"The mode must be psync or scan, but is '{mode}'."] };

        // Without a selection, the link has everything that a client of the Redis port sees.
        SortedDictionary<int, string> databases = SourceSettings.ParseDatabases(link.Keyspaces.Count > 0
            ? link.Keyspaces
            : host.RedisKeyspaces.Select(static (name, database) => $"{database}={Uri.EscapeDataString(name)}"));
        link = link with
        {
            Keyspaces = link.Keyspaces.Count > 0 ? [.. databases.Values] : [.. databases.Values, FunctionEntry.Keyspace],
            Options = new(link.Options) { [SourceSettings.DatabasesOption] = SourceSettings.Format(databases) },
        };
        SourceSettings source = new(link, security.Value.CredentialsDirectory);
        SourceLayout layout = await SourceLayout.FindAsync(source, [], static _ => false, cancellation).ConfigureAwait(false);
        SourceCheck check = new(layout, mode);
        FollowCheck result = await check.RunAsync(cancellation).ConfigureAwait(false);
        return result with { Keyspaces = [.. link.Keyspaces], Options = new(link.Options) { [SourceSettings.ModeOption] = check.Mode } };
    }

    public IFollowSession Open(IFollowTarget target) => target.Link.Options[SourceSettings.ModeOption] == SourceSettings.ScanMode
        ? new ScanSession(target, services.GetRequiredService<IGrid>(), security.Value.CredentialsDirectory, time)
        : new PsyncSession(target, services.GetRequiredService<IGrid>(), security.Value.CredentialsDirectory, time);
}

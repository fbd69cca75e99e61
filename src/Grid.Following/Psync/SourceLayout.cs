namespace Grid.Following.Psync;

/// <summary>The servers that hold the source's data at one moment. Immutable.</summary>
/// <param name="Settings">The link's settings.</param>
/// <param name="Primaries">One server, or the primaries of a cluster.</param>
/// <param name="Nodes">The nodes of a cluster, through which it can be found again.</param>
/// <param name="Version">The version of the server that was asked.</param>
internal sealed record SourceLayout(SourceSettings Settings, SourcePrimary[] Primaries, SourceAddress[] Nodes, Version Version)
{
    /// <summary>The servers that are not followed, but can be promoted: the other listed addresses, or a cluster's replicas.</summary>
    public SourceAddress[] Others { get; init; } = [];

    /// <summary>Asks the link's servers where the data is.</summary>
    /// <param name="settings">The link's settings.</param>
    /// <param name="knownNodes">The nodes of an earlier layout.</param>
    /// <param name="hasHistory">Returns whether a server continues what has been applied. It decides between several primaries.</param>
    /// <param name="cancellation">Ends the search.</param>
    /// <exception cref="IOException">No server responded, or the source has no single primary.</exception>
    /// <exception cref="ResyncException">The source is moving slots.</exception>
    public static async Task<SourceLayout> FindAsync(
        SourceSettings settings, IEnumerable<SourceAddress> knownNodes, Func<SourceInfo, bool> hasHistory, CancellationToken cancellation)
    {
        List<Server> servers = [];
        IOException? firstFailure = null;
        foreach (SourceAddress address in settings.Seeds.Union(knownNodes))
        {
            try
            {
                using SourceConnection connection = await SourceConnection.OpenAsync(settings, address, cancellation).ConfigureAwait(false);
                SourceInfo info = await SourceInfo.ReadAsync(connection, "default", cancellation).ConfigureAwait(false);
                connection.DemandDataServer(info);
                if (info.IsCluster)
                    return Of(settings, info, await ClusterMap.ReadAsync(connection, settings.UsesTls, cancellation).ConfigureAwait(false));
                if (!servers.Exists(known => known.Info.IsSameServer(info)))
                    servers.Add(new Server(address, info));
            }
            catch (IOException failure)
            {
                firstFailure ??= failure;
            }
        }

        Server followed = Choose(servers.FindAll(server => server.Info.IsPrimary || settings.Seeds.Count == 1), hasHistory)
            ?? throw firstFailure ?? new IOException($"None of {string.Join(", ", settings.Seeds)} is a primary.");
        foreach (Server other in servers)
        {
            if (SourcePeers.FindConflict(followed.Address, followed.Info, other.Address, other.Info) is { } conflict)
                throw new IOException(conflict);
        }

        return new SourceLayout(settings, [new SourcePrimary(followed.Address, Slots: "")], [], followed.Info.Version)
        {
            Others = [.. settings.Seeds.Except([followed.Address])],
        };
    }

    public Task<SourceConnection> ConnectAsync(SourcePrimary primary, CancellationToken cancellation) =>
        SourceConnection.OpenAsync(Settings, primary.Address, cancellation);

    /// <summary>Checks that a primary of a cluster still sees this layout.</summary>
    /// <exception cref="IOException">A primary has changed, or slots have moved.</exception>
    /// <exception cref="ResyncException">The source is moving slots.</exception>
    public async Task ConfirmAsync(SourceConnection connection, CancellationToken cancellation)
    {
        if (Primaries[0].IsInCluster
            && !Stable(await ClusterMap.ReadAsync(connection, Settings.UsesTls, cancellation).ConfigureAwait(false)).SequenceEqual(Primaries))
        {
            throw new IOException($"{connection.Address} reports that the primaries or slots of the source have changed.");
        }
    }

    private static Server? Choose(List<Server> candidates, Func<SourceInfo, bool> hasHistory)
    {
        if (candidates.Count <= 1)
            return candidates.FirstOrDefault();
        return candidates.FindAll(candidate => hasHistory(candidate.Info)) is [var continuing]
            ? continuing
            : throw new IOException($"{string.Join(" and ", candidates.Select(static one => one.Address))} are all primaries. " +
                "Make those that clients no longer use replicas of the other, or shut them down.");
    }

    private static SourceLayout Of(SourceSettings settings, SourceInfo info, ClusterMap map) =>
        new(settings, Stable(map), map.Nodes, info.Version) { Others = map.Standbys };

    private static SourcePrimary[] Stable(ClusterMap map) => map switch
    {
        { IsResharding: true } => throw new ResyncException("The source is moving slots"),
        { Primaries: [] } => throw new IOException("No node of the source has slots."),
        _ => map.Primaries,
    };

    private sealed record Server(SourceAddress Address, SourceInfo Info);
}

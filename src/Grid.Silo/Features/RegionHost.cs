using Grid.Formats.Queries;
using Grid.Regions;
using Grid.Silo.Contracts;
using Grid.Silo.Keyspaces;
using Grid.Silo.Membership;

namespace Grid.Silo.Features;

/// <summary>Provides the cluster's silos and the definitions of its keyspaces to the links between clusters.</summary>
internal sealed class RegionHost(SiloMembership membership, GridSettings settings, ClusterKeyspaces definitions) : IRegionHost
{
    public IReadOnlyList<string> ReachableSilos => membership.Current.Reachable;

    public KeyspaceFacts FactsOf(RoutedKeyspace keyspace)
    {
        KeyspacesState state = definitions.State;
        IndexDefinition[] indexes = IndexRules.Decode(state).GetValueOrDefault(keyspace.Name, []);

        // A source's unverified index can still become a plain one. A follower's is unverified for as long as it follows.
        bool isFollowed = state.LinkOf(keyspace.Name) is not null;
        IEnumerable<IndexDefinition> unique = indexes.Where(index => index.Unique is not null && (index.Unique.IsVerified || isFollowed));
        return new KeyspaceFacts(
            keyspace.Name,
            definitions.SettingsOf(keyspace.Name).WithoutRouting() with { Version = null },
            [.. indexes.Select(static index => Convert.ToBase64String(index.Plain.Encode()))])
        {
            UniqueIndexes = [.. unique.Select(static index => index.Name)],
            PrefixRules = settings.Current.Routing.RulesOf(keyspace.Name)?.Text,
        };
    }
}

using Grid.Formats.Queries;
using Grid.Silo.Contracts;
using Grid.Silo.Following;
using Grid.Silo.Keyspaces;

namespace Grid.Silo.Regions;

/// <summary>Decides whether this cluster can be the source of keyspaces. The messages are shown on the follower. Thread-safe.</summary>
internal sealed class SourceRules(GridSettings settings, FollowLinks links, ClusterKeyspaces definitions)
{
    public KeyspaceFacts FactsOf(RoutedKeyspace keyspace)
    {
        KeyspacesState state = definitions.State;
        IndexDefinition[] indexes = IndexRules.Decode(state).GetValueOrDefault(keyspace.Name, []);

        // A source's unverified index can still become a plain one. A follower's is unverified for as long as it follows.
        bool isFollowed = state.LinkOf(keyspace.Name) is not null;
        IEnumerable<IndexDefinition> unique = indexes.Where(index => index.Unique is not null && (index.Unique.IsVerified || isFollowed));
        return new KeyspaceFacts(
            keyspace.Name,
            definitions.SettingsOf(keyspace.Name) with { Version = null, SingleShard = null },
            [.. indexes.Select(static index => Convert.ToBase64String(index.Plain.Encode()))])
        {
            UniqueIndexes = [.. unique.Select(static index => index.Name)],
        };
    }

    /// <summary>Returns why a key would not be in the same shard on both sides, or null.</summary>
    public string? FindRoutingProblem(RoutedKeyspace[] keyspaces)
    {
        foreach ((string name, bool isSingleShard) in keyspaces)
        {
            if (settings.Current.Routing.IsSingleShard(name) != isSingleShard)
            {
                return $"Keyspace '{name}' is in a single shard only on the {(isSingleShard ? "follower" : "source")}. Give it the same " +
                    "setting on the follower with 'grid keyspace set'.";
            }
        }

        return null;
    }

    /// <summary>
    /// Returns why the keyspaces cannot be followed from here, or null. A follower's log has the intermediate states of its syncs, so it
    /// cannot be a source. This also prevents cycles.
    /// </summary>
    public string? FindLinkProblem(RoutedKeyspace[] keyspaces)
    {
        foreach (FollowLink link in links.All)
        {
            if (link.Phase is not (FollowPhase.Promoted or FollowPhase.Stopping)
                && Array.Find(keyspaces, keyspace => link.Keyspaces.Contains(keyspace.Name)).Name is { } name
                && !RegionState.Of(link).IsFrozen)
            {
                return $"Keyspace '{name}' is read-only on the source, because of its link '{link.Name}'. " +
                    "Follow the cluster that accepts its writes.";
            }
        }

        return null;
    }
}

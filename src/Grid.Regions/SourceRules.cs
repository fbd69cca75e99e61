using Grid.Client.Contracts.Operator;
using Grid.Following.Links;
using Grid.Formats.Operations;
using Grid.Node.Settings;
using Grid.Silo.Contracts;

namespace Grid.Regions;

/// <summary>Decides whether this cluster can be the source of keyspaces. The messages are shown on the follower. Thread-safe.</summary>
internal sealed class SourceRules(INodeSettings settings, FollowLinks links)
{
    /// <summary>Returns an error if a follower's keyspace has other prefix rules than the source's, and otherwise null.</summary>
    public static string? FindRuleProblem(RoutedKeyspace follower, string? sourceRules)
    {
        if (follower.PrefixRules == sourceRules)
            return null;
        string[] wanted = PrefixRules.Split(sourceRules);
        string[] present = PrefixRules.Split(follower.PrefixRules);
        IEnumerable<string> options = present.Except(wanted).Select(static rule => $"--remove '{rule}'")
            .Concat(wanted.Except(present).Select(static rule => $"--add '{rule}'"));
        return $"Keyspace '{follower.Name}' has other prefix rules on the source than on the follower. On the follower, stop any link " +
            $"that follows it, and run: grid keyspace route {follower.Name} {string.Join(' ', options)}";
    }

    /// <summary>Returns why a key would not be in the same shard on both sides, or null.</summary>
    public string? FindRoutingProblem(RoutedKeyspace[] keyspaces)
    {
        KeyspaceRouting routing = settings.Current.Routing;
        foreach (RoutedKeyspace keyspace in keyspaces)
        {
            (string name, bool isSingleShard) = keyspace;
            if (routing.IsSingleShard(name) != isSingleShard)
            {
                return $"Keyspace '{name}' is in a single shard only on the {(isSingleShard ? "follower" : "source")}. Give it the same " +
                    "setting on the follower with 'grid keyspace set'.";
            }

            if (routing.FindBacked(name) is not null)
                return $"Keyspace '{name}' has a backing store on the source, so a follower would get only the entries that are in memory.";
            if (routing.IsRelocating(name))
                return $"The source is changing the prefix rules of keyspace '{name}'.";
            if (FindRuleProblem(keyspace, routing.RulesOf(name)?.Text) is { } problem)
                return problem;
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

using Grid.Commands.Transactions;
using Grid.Formats.Commands;
using Grid.Resp.Hosting;

namespace Grid.Resp.Sessions;

/// <summary>The kind of Redis server that a port presents. Clients detect it and change their behavior, so each has its own port.</summary>
internal enum PortRole
{
    Standalone,
    Cluster,
    Sentinel,
}

/// <summary>The rules that differ between the roles.</summary>
internal static class PortRoles
{
    /// <summary>Returns the name in HELLO and INFO.</summary>
    public static string ToMode(this PortRole role) => role.ToString().ToLowerInvariant();

    /// <summary>
    /// Returns whether a connection lists and counts the keys. Cluster clients add up the answers of all nodes, so only one node does.
    /// </summary>
    public static bool ReportsKeys(this RespSession session) =>
        session.State.Role != PortRole.Cluster || (session.Server.Cluster.Topology is var topology && topology.SlotOwners[0] == topology.Local);

    /// <summary>
    /// Returns whether a connection's commands cover the connections, subscriptions and statistics of all silos. A cluster client asks
    /// each node, and would get everything once from each.
    /// </summary>
    public static bool CoversAllSilos(this RespSession session) => session.State.Role != PortRole.Cluster;

    /// <summary>
    /// Returns the primary that a connection should move to, or null if it can stay. Sentinel clients check the role after a switch, so a
    /// silo that is leaving presents itself as a replica, although it still accepts writes.
    /// </summary>
    public static RespNode? Successor(this RespSession session) =>
        session.State.Role == PortRole.Standalone && session.Server.Cluster.Topology is { Local: { IsLeaving: true, SentinelPort: not 0 } } topology
        && topology.Primary != topology.Local
            ? topology.Primary
            : null;

    /// <summary>Returns the primary of which ROLE and INFO report this silo as a replica, or null if they report it as a primary.</summary>
    /// <remarks>Sentinel clients check that a server has the role under which the Sentinels list it.</remarks>
    public static RespNode? ReportedPrimary(this RespSession session)
    {
        if (session.State.Role != PortRole.Standalone)
            return null;
        Topology topology = session.Server.Cluster.Topology;
        bool isListedAsReplica = session.Server.Options.RespSentinelReplicas
            && topology.Primary != topology.Local
            && topology.Nodes.Any(static node => node.SentinelPort != 0);
        return isListedAsReplica && !RefusesReplicas(session.State) ? topology.Primary : session.Successor();
    }

    /// <summary>Returns whether a port has a command, which must not be a subcommand.</summary>
    public static bool Offers(this PortRole role, RespCommand command) => role == PortRole.Sentinel
        ? command.Name is "SENTINEL" or "PING" or "ECHO" or "AUTH" or "HELLO" or "QUIT" or "RESET" or "CLIENT" or "COMMAND" or "INFO"
            or "ROLE" or "SUBSCRIBE" or "UNSUBSCRIBE" or "PSUBSCRIBE" or "PUNSUBSCRIBE"
        : command.Name != "SENTINEL";

    /// <summary>Checks a command on the cluster port.</summary>
    /// <exception cref="CommandException">The client must leave this silo.</exception>
    public static void RedirectUnlessPreferred(ClientState state, Topology topology, RespCommand command, CommandArguments arguments)
    {
        if (!topology.Local.IsPreferred && state is { Transaction: null, Watched: null } && command.Spec is { } spec
            && ShardCommands.FindKeys(spec, arguments) is [int key, ..])
        {
            int slot = ClusterSlots.Of(arguments[key]);
            if (topology.OwnerOf(slot) is var owner && owner != topology.Local)
                throw new CommandException(FormattableString.Invariant($"MOVED {slot} {owner.Host}:{owner.ClusterPort}"));
        }
    }

    /// <summary>
    /// StackExchange.Redis and Valkey GLIDE check the role even without Sentinels, and don't write to a replica. They must be able to
    /// use any silo behind a load balancer. Older versions of StackExchange.Redis send no name, but try a Sentinel's command first.
    /// </summary>
    private static bool RefusesReplicas(ClientState state) => state.DetectsServerKind
        || state.LibraryName.StartsWith("SE.Redis", StringComparison.Ordinal)
        || state.LibraryName.StartsWith("Glide", StringComparison.Ordinal);
}

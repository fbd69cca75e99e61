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
    /// Returns the primary that a connection should move to, or null if it can stay. Sentinel clients check the role after a switch, so a
    /// silo that is leaving presents itself as a replica, although it still accepts writes.
    /// </summary>
    public static RespNode? Successor(this RespSession session) =>
        session.State.Role == PortRole.Standalone && session.Server.Cluster.Topology is { Local: { IsLeaving: true, SentinelPort: not 0 } } topology
        && topology.Primary != topology.Local
            ? topology.Primary
            : null;

    /// <summary>Checks a command on a port that isn't standalone.</summary>
    /// <exception cref="CommandException">A Sentinel doesn't have the command, or a cluster client must leave this silo.</exception>
    public static void Admit(ClientState state, Topology topology, RespCommand command, CommandArguments arguments)
    {
        if (state.Role == PortRole.Sentinel)
        {
            if (command.Name.Split(' ')[0] is not ("SENTINEL" or "PING" or "ECHO" or "AUTH" or "HELLO" or "QUIT" or "RESET" or "CLIENT"
                or "COMMAND" or "INFO" or "ROLE" or "SUBSCRIBE" or "UNSUBSCRIBE" or "PSUBSCRIBE" or "PUNSUBSCRIBE"))
            {
                throw new CommandException($"ERR unknown command '{command.FullName}' on a Sentinel. Connect to the primary that it names.");
            }
        }
        else if (topology.Local.IsLeaving && state is { Transaction: null, Watched: null } && command.Spec is { } spec
            && ShardCommands.FindKeys(spec, arguments) is [int key, ..])
        {
            int slot = Topology.SlotOf(arguments[key]);
            if (topology.OwnerOf(slot) is var owner && owner != topology.Local)
                throw new CommandException(FormattableString.Invariant($"MOVED {slot} {owner.Host}:{owner.ClusterPort}"));
        }
    }
}

using Grid.Commands.Transactions;
using Grid.Formats.Commands;
using Grid.Resp.Hosting;
using Grid.Resp.Sessions;
using static System.FormattableString;

namespace Grid.Resp.Commands;

/// <summary>The commands with which Redis Cluster clients discover the silos. Every silo is a primary without replicas.</summary>
internal static class ClusterCommands
{
    public static RespCommand[] All =>
    [
        Create("CLUSTER INFO", 2, Info),
        Create("CLUSTER NODES", 2, Nodes),
        Create("CLUSTER SLOTS", 2, Slots),
        Create("CLUSTER SHARDS", 2, Shards),
        Create("CLUSTER MYID", 2, static (topology, _, reply) => reply.Bulk(topology.Local.Id)),
        Create("CLUSTER MYSHARDID", 2, static (topology, _, reply) => reply.Bulk(topology.Local.Id)),
        Create("CLUSTER KEYSLOT", 3, static (_, arguments, reply) => reply.Integer(ClusterSlots.Of(arguments[2]))),
        Create("CLUSTER REPLICAS", 3, static (_, _, reply) => reply.Array(0)),

        // These only permit what every silo does anyway.
        Create("ASKING", 1, static (_, _, reply) => reply.Ok()),
        Create("READONLY", 1, static (_, _, reply) => reply.Ok()),
        Create("READWRITE", 1, static (_, _, reply) => reply.Ok()),
    ];

    /// <summary>Creates the error for a command of the cluster port on another port.</summary>
    public static CommandException Disabled() => new("ERR This instance has cluster support disabled");

    private static RespCommand Create(string name, int arity, Action<Topology, CommandArguments, RespWriter> run) => new(name, arity)
    {
        Handler = (session, arguments, reply) =>
            run(session.State.Role == PortRole.Cluster ? session.Server.Cluster.Topology : throw Disabled(), arguments, reply),
    };

    private static void Info(Topology topology, CommandArguments arguments, RespWriter reply) => reply.Verbatim(Invariant(
        $"""
        cluster_state:ok
        cluster_slots_assigned:{ClusterSlots.Count}
        cluster_slots_ok:{ClusterSlots.Count}
        cluster_slots_pfail:0
        cluster_slots_fail:0
        cluster_known_nodes:{topology.SlotOwners.Append(topology.Local).Distinct().Count()}
        cluster_size:{topology.SlotOwners.Count}
        cluster_current_epoch:0
        cluster_my_epoch:0
        cluster_stats_messages_sent:0
        cluster_stats_messages_received:0
        total_cluster_links_buffer_limit_exceeded:0

        """).ReplaceLineEndings("\r\n"));

    /// <summary>A silo that is leaving lists itself without slots.</summary>
    private static void Nodes(Topology topology, CommandArguments arguments, RespWriter reply) =>
        reply.Verbatim(string.Concat(topology.SlotOwners.Append(topology.Local).Distinct().Select((node, index) =>
        {
            string slots = index < topology.SlotOwners.Count ? Invariant($" {topology.SlotsOf(index).First}-{topology.SlotsOf(index).Last}") : "";
            return Invariant($"{node.Id} {node.Host}:{node.ClusterPort}@0 {(node == topology.Local ? "myself," : "")}master - 0 0 0 connected{slots}\n");
        })));

    private static void Slots(Topology topology, CommandArguments arguments, RespWriter reply)
    {
        reply.Array(topology.SlotOwners.Count);
        foreach ((int index, RespNode node) in topology.SlotOwners.Index())
        {
            reply.Array(3);
            WriteSlots(topology, index, reply);
            reply.Array(4);
            reply.Bulk(node.Host);
            reply.Integer(node.ClusterPort);
            reply.Bulk(node.Id);
            reply.Map(0);
        }
    }

    private static void Shards(Topology topology, CommandArguments arguments, RespWriter reply)
    {
        reply.Array(topology.SlotOwners.Count);
        foreach ((int index, RespNode node) in topology.SlotOwners.Index())
        {
            reply.Map(2);
            reply.Field("slots").Array(2);
            WriteSlots(topology, index, reply);
            reply.Field("nodes").Array(1);
            reply.Map(7);
            reply.Field("id").Bulk(node.Id);
            reply.Field("port").Integer(node.ClusterPort);
            reply.Field("ip").Bulk(node.Host);
            reply.Field("endpoint").Bulk(node.Host);
            reply.Field("role").Bulk("master");
            reply.Field("replication-offset").Integer(0);
            reply.Field("health").Bulk("online");
        }
    }

    private static void WriteSlots(Topology topology, int owner, RespWriter reply)
    {
        reply.Integer(topology.SlotsOf(owner).First);
        reply.Integer(topology.SlotsOf(owner).Last);
    }
}

using System.Text;
using Grid.Commands.Transactions;
using Grid.Formats.Commands;
using Grid.Resp.Hosting;
using Grid.Resp.Sessions;

namespace Grid.Resp.Commands;

/// <summary>The commands with which Sentinel clients find a silo. The Sentinels monitor one primary.</summary>
/// <remarks>
/// The other silos are listed as its replicas, although they accept writes too. StackExchange.Redis then keeps connections to all, and
/// switches without asking the Sentinels, which takes it seconds once one of them is down.
/// </remarks>
internal static class SentinelCommands
{
    public static RespCommand[] All =>
    [
        Create("GET-MASTER-ADDR-BY-NAME", 3, Address),
        Create("GET-PRIMARY-ADDR-BY-NAME", 3, Address),
        Create("MASTERS", 2, Primaries),
        Create("PRIMARIES", 2, Primaries),
        Create("MASTER", 3, Primary),
        Create("PRIMARY", 3, Primary),
        Create("REPLICAS", 3, Replicas),
        Create("SLAVES", 3, Replicas),
        Create("SENTINELS", 3, Sentinels),
        Create("MYID", 2, static (server, _, reply) => reply.Bulk(server.Cluster.Topology.Local.Id)),
    ];

    /// <summary>Notifies the subscribers of this silo's Sentinel that the primary has changed.</summary>
    public static void AnnounceSwitch(RespServer server, RespNode from, RespNode to)
    {
        byte[] message = Encoding.UTF8.GetBytes(
            FormattableString.Invariant($"{server.Options.RespSentinelName} {from.Host} {from.Port} {to.Host} {to.Port}"));
        foreach (RespSession session in server.Clients.All.Where(static session => session.State.Role == PortRole.Sentinel))
            session.State.Subscriptions?.Notify("+switch-master"u8.ToArray(), message);
    }

    /// <summary>Returns the fields of INFO's section Sentinel.</summary>
    public static (string, object)[] Summarize(RespServer server)
    {
        Topology topology = server.Cluster.Topology;
        string primary = FormattableString.Invariant(
            $"name={server.Options.RespSentinelName},status=ok,address={topology.Primary.Host}:{topology.Primary.Port}");
        string counts = FormattableString.Invariant($"slaves={ReplicasOf(server).Length},sentinels={OtherSentinels(topology).Length + 1}");
        return [.. FixedFields.Sentinel, ("master0", $"{primary},{counts}")];
    }

    private static RespCommand Create(string name, int arity, Action<RespServer, CommandArguments, RespWriter> run) =>
        new($"SENTINEL {name}", arity) { Handler = (session, arguments, reply) => run(session.Server, arguments, reply) };

    private static bool IsMonitored(RespServer server, CommandArguments arguments) =>
        Encoding.UTF8.GetString(arguments[2]) == server.Options.RespSentinelName;

    private static void CheckName(RespServer server, CommandArguments arguments)
    {
        if (!IsMonitored(server, arguments))
            throw new CommandException("ERR No such master with that name");
    }

    private static void Address(RespServer server, CommandArguments arguments, RespWriter reply)
    {
        RespNode primary = server.Cluster.Topology.Primary;
        if (IsMonitored(server, arguments))
            reply.Strings([primary.Host, FormattableString.Invariant($"{primary.Port}")]);
        else
            reply.NullArray();
    }

    private static void Primaries(RespServer server, CommandArguments arguments, RespWriter reply)
    {
        reply.Array(1);
        DescribePrimary(server, reply);
    }

    private static void Primary(RespServer server, CommandArguments arguments, RespWriter reply)
    {
        CheckName(server, arguments);
        DescribePrimary(server, reply);
    }

    private static void Replicas(RespServer server, CommandArguments arguments, RespWriter reply)
    {
        CheckName(server, arguments);
        RespNode primary = server.Cluster.Topology.Primary;
        (string, object)[] fields = [.. FixedFields.SentinelReplica, ("master-host", primary.Host), ("master-port", primary.Port)];
        RespNode[] replicas = ReplicasOf(server);
        reply.Array(replicas.Length);
        foreach (RespNode node in replicas)
            Describe(FormattableString.Invariant($"{node.Host}:{node.Port}"), node, node.Port, "slave", fields, reply);
    }

    private static void Sentinels(RespServer server, CommandArguments arguments, RespWriter reply)
    {
        CheckName(server, arguments);
        RespNode[] others = OtherSentinels(server.Cluster.Topology);
        reply.Array(others.Length);
        foreach (RespNode node in others)
            Describe(node.Id, node, node.SentinelPort, "sentinel", FixedFields.SentinelPeer, reply);
    }

    private static RespNode[] ReplicasOf(RespServer server)
    {
        Topology topology = server.Cluster.Topology;
        return server.Options.RespSentinelReplicas ? [.. topology.Nodes.Where(node => node.IsPreferred && node != topology.Primary)] : [];
    }

    private static RespNode[] OtherSentinels(Topology topology) =>
        [.. topology.Nodes.Where(node => node is { SentinelPort: not 0, IsLeaving: false } && node != topology.Local)];

    private static void DescribePrimary(RespServer server, RespWriter reply)
    {
        Topology topology = server.Cluster.Topology;
        (string, object)[] fields =
        [
            .. FixedFields.SentinelPrimary,
            ("num-slaves", ReplicasOf(server).Length),
            ("num-other-sentinels", OtherSentinels(topology).Length),
        ];
        Describe(server.Options.RespSentinelName, topology.Primary, topology.Primary.Port, "master", fields, reply);
    }

    private static void Describe(string name, RespNode node, int port, string flags, (string, object)[] more, RespWriter reply)
    {
        (string Name, object Value)[] fields =
            [("name", name), ("ip", node.Host), ("port", port), ("runid", node.Id), ("flags", flags), .. FixedFields.SentinelLink, .. more];
        reply.Map(fields.Length);
        foreach ((string field, object value) in fields)
            reply.Field(field).Bulk(FormattableString.Invariant($"{value}"));
    }
}

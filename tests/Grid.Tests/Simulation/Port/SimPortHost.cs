using System.Net;
using Grid.Client.Security;
using Grid.Client.Topics;
using Grid.Node.Settings;
using Grid.Resp.Hosting;
using Grid.Security.Users;
using Grid.Storage;

namespace Grid.Tests.Simulation.Port;

/// <summary>The silo's services for a simulated Redis port. It has no users, topics or requests to other ports.</summary>
internal sealed class SimPortHost(SimSilo silo, SimPortSettings settings) : IRespHost, IRespCluster, IAuditLog
{
    private readonly RespNode _node = new(silo.Name, "localhost", settings.RespPort, ClusterPort: 0, SentinelPort: 0, IsLeaving: false);

    public IRespSettings Settings => settings;

    public UserTable Users => UserTable.Empty;

    public IAuditLog Audit => this;

    public IClusterTopics Topics => null!;

    public Topology Topology => new([_node], _node);

    public bool HasSuspendedSilos => false;

    public ITopicBus CreateLocalTopics() => null!;

    public SiloUsage GetUsage() => throw new NotSupportedException();

    public Task<(string Silo, byte[]? Reply)[]> AskOthersAsync(byte[] request, TimeSpan timeout) => throw new NotSupportedException();

    public Task<byte[]?> AskOneAsync(string silo, byte[] request, TimeSpan timeout) => throw new NotSupportedException();

    public void Refused(string user, EndPoint? from, string why) => silo.World.Fail($"The port of {silo.Name} refuses a client: {why}");

    public void Denied(string user, string what) => throw new NotSupportedException();

    public void Administers(string user, string what) => throw new NotSupportedException();

    public void Destroys(string user, EndPoint? from, string what)
    {
    }

    public void Exports(string user, string what) => throw new NotSupportedException();
}

/// <summary>The settings of a simulated Redis port.</summary>
internal sealed record SimPortSettings : IRespSettings
{
    public bool RespOrderedWrites { get; init; }

    public int ClientRequestsMax { get; init; }

    public int MaxScriptMs => 200;

    public long MaxScriptBytes => 64 << 20;

    public string[] RespKeyspaces => [SimPort.Keyspace];

    public string RespDatabases => "";

    public int RespPort => 6379;

    public bool RespPersistedWrites => false;

    public string RespKeyspaceEvents => "";

    public string RespSentinelName => "";

    public bool RespSentinelReplicas => false;

    public int MaxRespConnections => 100;

    public long ClientBytesMax => 0;

    public long MemoryBytesMax => 0;

    public string DataDirectory => "";

    public EvictionPolicy EvictionOf(string keyspace) => default;
}

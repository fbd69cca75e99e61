using System.Net;
using Grid.Node.Settings;
using Grid.Silo.Cuts;
using Grid.Storage;

namespace Grid.Silo;

/// <content>The port for Redis clients.</content>
public sealed partial class GridOptions : IRespSettings
{
    private const string ReadAtStart = "it is read when the silo starts";

    /// <summary>The TCP port for Redis clients (RESP), such as 6379. 0 = off.</summary>
    [Setting(Least = 1, Most = 65535, OrZero = true, FixedBecause = ReadAtStart)]
    public int RespPort { get; set; }

    /// <summary>The IP address on which the RESP port listens. Use 0.0.0.0 to accept clients from other machines.</summary>
    [Setting(FixedBecause = ReadAtStart)]
    public string RespAddress { get; set; } = "127.0.0.1";

    /// <summary>
    /// Whether a Redis client that uses TLS must present a certificate. If false, it can log in with a password alone, but is refused
    /// while the cluster has no users.
    /// </summary>
    [Setting(FixedBecause = ReadAtStart)]
    public bool RespRequireClientCertificate { get; set; } = true;

    /// <summary>The TCP port on which the silo answers as a node of a Redis Cluster, such as 7000. It requires RespPort. 0 = off.</summary>
    [Setting(Least = 1, Most = 65535, OrZero = true, FixedBecause = ReadAtStart)]
    public int RespClusterPort { get; set; }

    /// <summary>The TCP port on which the silo answers as a Redis Sentinel, such as 26379. It requires RespPort. 0 = off.</summary>
    [Setting(Least = 1, Most = 65535, OrZero = true, FixedBecause = ReadAtStart)]
    public int RespSentinelPort { get; set; }

    /// <summary>The name of the primary that Sentinel clients ask for. Use the same value on all silos.</summary>
    [Setting(FixedBecause = ReadAtStart)]
    public string RespSentinelName { get; set; } = "mymaster";

    /// <summary>Whether Sentinels list the other silos as replicas, which then report that role. Use the same value on all silos.</summary>
    [Setting(FixedBecause = ReadAtStart)]
    public bool RespSentinelReplicas { get; set; } = true;

    /// <summary>
    /// The host name or IP address at which Sentinel and cluster clients reach this silo. Empty = RespAddress, or the silo's address if that
    /// is 0.0.0.0.
    /// </summary>
    [Setting(FixedBecause = ReadAtStart)]
    public string RespAdvertisedHost { get; set; } = "";

    /// <summary>The number to add to each Redis port that this silo advertises, for ports that a container or a firewall maps.</summary>
    [Setting(Least = -65535, Most = 65535, FixedBecause = ReadAtStart)]
    public int RespAdvertisedPortOffset { get; set; }

    /// <summary>
    /// The keyspaces of Redis databases, as in 0=cache,1=sessions. Unless it is listed, database 0 is the keyspace default, and database
    /// N is dbN. There are 16 databases, or more if a higher number (up to 255) is listed. Use the same value on all silos.
    /// </summary>
    [Setting(FixedBecause = ReadAtStart)]
    public string RespDatabases { get; set; } = "";

    /// <summary>
    /// Whether to keep the keyspace of every Redis database in one shard, so that its transactions need no other shard. A keyspace must
    /// be empty for the change, and stays in one shard if this is turned off again.
    /// </summary>
    [Setting(FixedBecause = ReadAtStart)]
    public bool RespSingleShard { get; set; }

    /// <summary>
    /// Whether the RESP port acknowledges a write only when every in-sync copy has it on disk, like appendfsync always. Writes and
    /// transactions then survive a power failure. Requires a data directory on every silo.
    /// </summary>
    [Setting(FixedBecause = ReadAtStart)]
    public bool RespPersistedWrites { get; set; }

    /// <summary>
    /// Whether all pipelined writes of a Redis connection take effect in its order, also across silos. A write then waits until the earlier
    /// ones in other shards are acknowledged, so a pipeline of writes is little faster than single commands.
    /// </summary>
    [Setting]
    public bool RespOrderedWrites { get; set; }

    /// <summary>The keyspace notifications for Redis clients, in the letters of notify-keyspace-events, such as Ex. Empty = none.</summary>
    [Setting(FixedBecause = ReadAtStart)]
    public string RespKeyspaceEvents { get; set; } = "";

    /// <summary>The maximum number of connections to the RESP port. Further clients receive an error.</summary>
    [Setting(Least = 1, Most = 1_000_000)]
    public int MaxRespConnections { get; set; } = 20_000;

    /// <summary>The address of the RESP port, or null if it is off or invalid.</summary>
    internal IPEndPoint? RespEndpoint =>
        RespPort is > 0 and <= IPEndPoint.MaxPort && IPAddress.TryParse(RespAddress, out IPAddress? address) ? new IPEndPoint(address, RespPort) : null;

    /// <summary>The Redis ports that are on and valid, each with the name of its setting.</summary>
    internal IEnumerable<(string Setting, IPEndPoint Endpoint)> RespEndpoints =>
        new (string Name, int Port)[]
            { (nameof(RespPort), RespPort), (nameof(RespClusterPort), RespClusterPort), (nameof(RespSentinelPort), RespSentinelPort) }
            .Where(port => RespEndpoint is not null && port.Port is > 0 and <= IPEndPoint.MaxPort)
            .Select(port => ($"Grid:{port.Name}", new IPEndPoint(RespEndpoint!.Address, port.Port)));

    /// <summary>The keyspace of each database. It is empty if <see cref="RespDatabases"/> cannot be parsed.</summary>
    internal string[] RespKeyspaces => DatabaseNumbers.KeyspacesOf(RespDatabases);

    string[] IRespSettings.RespKeyspaces => RespKeyspaces;

    long IRespSettings.MemoryBytesMax => MemoryBytesMax;

    EvictionPolicy IRespSettings.EvictionOf(string keyspace) => EvictionOf(keyspace);
}

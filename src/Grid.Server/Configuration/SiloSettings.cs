using Grid.Silo;

namespace Grid.Server.Configuration;

/// <summary>The silo's identity and addresses (section <c>Silo</c>).</summary>
internal sealed class SiloSettings
{
    public const string Section = "Silo";

    /// <summary>The silo's name in status output and logs. If empty, `silo-PORT`, or `HOST-PORT` for a non-loopback address.</summary>
    [Setting]
    public string Name { get; set; } = "";

    /// <summary>The cluster ID. Silos and clients with a different ID cannot connect.</summary>
    [Setting(Required = true, Remedy = "Specify a cluster ID.")]
    public string ClusterId { get; set; } = "grid";

    /// <summary>The service ID. It must not change for the lifetime of the cluster's stored data.</summary>
    [Setting(Required = true, Remedy = "Specify a service ID, for example the cluster ID.")]
    public string ServiceId { get; set; } = "grid";

    /// <summary>The IP address or host name on which the silo listens and at which other silos and clients reach it.</summary>
    [Setting]
    public string Address { get; set; } = "127.0.0.1";

    /// <summary>The port for connections from other silos.</summary>
    [Setting(Least = 1, Most = 65535)]
    public int SiloPort { get; set; } = 11111;

    /// <summary>The port for client connections.</summary>
    [Setting(Least = 1, Most = 65535)]
    public int GatewayPort { get; set; } = 30000;

    /// <summary>
    /// The silo's failure domain, such as a rack or an availability zone. The copies of a shard are spread across zones. If empty, the silo
    /// is its own zone.
    /// </summary>
    [Setting]
    public string Zone { get; set; } = "";

    /// <summary>
    /// The HTTP port for health probes, metrics and the admin page. 0 disables it. If the key is omitted, the silo listens only on
    /// 127.0.0.1 unless Silo:HttpAddress is set, and runs without HTTP if the port is in use.
    /// </summary>
    [Setting(Least = 1, Most = 65535, OrZero = true)]
    public int HttpPort { get; set; } = 8080;

    /// <summary>
    /// The IP address or host name of the HTTP listener. If empty, Silo:Address. The silo also listens on 127.0.0.1 to support port
    /// forwarding, unless the port is in use there.
    /// </summary>
    [Setting]
    public string HttpAddress { get; set; } = "";

    /// <summary>
    /// The time in seconds that the process supervisor waits after SIGTERM before it kills the silo (<c>terminationGracePeriodSeconds</c>,
    /// <c>TimeoutStopSec</c>), or 0 if unknown. Used only for a warning, at startup and in <c>grid doctor</c>, when the silo may need
    /// longer to stop.
    /// </summary>
    [Setting(Least = 1, Most = 86_400, OrZero = true)]
    public int StopGraceSeconds { get; set; }

    /// <summary>
    /// Whether to run Orleans' reminder service, with its table in the grid. Orleans spreads reminders over all silos, so set it if
    /// applications that use Grid's reminders join the cluster.
    /// </summary>
    [Setting]
    public bool Reminders { get; set; }

    /// <summary>
    /// Whether an idle silo compacts its heap to return free memory to the operating system. A compaction pauses the process for some tens
    /// of milliseconds, after the start and after a load or a removal of data.
    /// </summary>
    [Setting]
    public bool CompactHeapWhenIdle { get; set; }

    /// <summary>Retired. The setting is accepted, and has no effect.</summary>
    [Setting]
    public bool ReleaseUnusedCode { get; set; }

    /// <summary>Whether the silo asks Linux for transparent huge pages for the memory of its data.</summary>
    [Setting]
    public bool UseHugePages { get; set; } = true;

    /// <summary>
    /// The longest time in microseconds for which a busy silo on Linux polls its sockets before it sleeps. A value of 200 lowers the
    /// latency of writes, but keeps a CPU busy for each lane from some thousand requests per second.
    /// </summary>
    [Setting(Least = 0, Most = 1000)]
    public int MaxSpinMicroseconds { get; set; }

    /// <summary>
    /// The number of lanes. Each has a share of the shards, a thread, and a connection to each silo and .NET client. With 0, it is half
    /// of the CPUs that the silo may use, rounded down to 1, 2, 4 or 8. The silos of a cluster can have different numbers.
    /// </summary>
    [Setting(Least = 0, Most = Transport.Lanes.MaxCount)]
    public int Lanes { get; set; }
}

using Grid.Silo;
using Grid.Silo.Hosting;

namespace Grid.Server.Configuration;

/// <summary>The <c>Silo</c> section of <c>grid serve</c>.</summary>
internal sealed class SiloSettings : SiloSection
{
    /// <summary>The cluster ID. Silos and clients with a different ID cannot connect.</summary>
    [Setting(Required = true, Remedy = "Specify a cluster ID.")]
    public override string ClusterId { get; set; } = "grid";

    /// <summary>The service ID. It must not change for the lifetime of the cluster's stored data.</summary>
    [Setting(Required = true, Remedy = "Specify a service ID, for example the cluster ID.")]
    public override string ServiceId { get; set; } = "grid";

    /// <summary>The IP address or host name on which the silo listens and at which other silos and clients reach it.</summary>
    [Setting]
    public override string Address { get; set; } = "127.0.0.1";

    /// <summary>The port for connections from other silos.</summary>
    [Setting(Least = 1, Most = 65535)]
    public override int SiloPort { get; set; } = 11111;

    /// <summary>The port for client connections.</summary>
    [Setting(Least = 1, Most = 65535)]
    public override int GatewayPort { get; set; } = 30000;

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
    /// Whether to run Orleans' reminder service, with its table in the grid. Orleans spreads reminders over all silos, so set it if
    /// applications that use Grid's reminders join the cluster.
    /// </summary>
    [Setting]
    public bool Reminders { get; set; }
}

using System.Globalization;
using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;
using Grid.Server.Configuration;
using Grid.Silo;
using Grid.Silo.Hosting;

namespace Grid.Server.Commands.Doctor;

/// <summary>Checks of a configuration that need no running silo. They run on the machine where the silo will run.</summary>
internal static class ConfigurationChecks
{
    /// <summary>Reads and validates the configuration as a starting silo does.</summary>
    /// <returns>The settings, or null if they are invalid.</returns>
    public static ServerSettings? Check(ServerConfiguration configuration, Findings findings, bool startsSilo = true)
    {
        ServerSettings? settings = ServerSettings.TryRead(configuration, out List<string> errors, out List<SettingWarning> warnings, startsSilo);
        foreach (string error in errors)
            findings.Error("configuration.invalid", error,
                "Correct the setting. See 'grid config reference' or src/Grid.Server/Configuration/REFERENCE.md.");

        // The other kinds have findings of their own.
        foreach (SettingWarning warning in warnings.Where(static warning => warning.Kind == SettingWarningKind.General))
            findings.Warn("configuration.unknown", warning.Text, "Correct or remove the setting.");
        if (settings is { IsClient: false })
            CheckSettings(settings.Grid, settings.Clustering.Provider, settings.Silo.StopGraceSeconds, "", findings);
        return settings;
    }

    /// <summary>Reports settings that weaken durability or availability, from a configuration file or a running silo.</summary>
    /// <param name="grid">The <c>Grid</c> section.</param>
    /// <param name="provider">The provider of the metadata store.</param>
    /// <param name="graceSeconds">The time allowed for shutdown, or 0 if unknown.</param>
    /// <param name="who">A message prefix that names the silo and ends with a space, or an empty string for the local
    /// configuration.</param>
    /// <param name="findings">Receives the findings.</param>
    public static void CheckSettings(GridOptions grid, ClusteringProvider provider, int graceSeconds, string who, Findings findings)
    {
        if (provider == ClusteringProvider.Development)
            findings.Warn("store.development",
                $"{who}Clustering:Provider is Development: the cluster metadata is stored in the first silo's memory and is lost if that silo stops.",
                "Outside of development, set Clustering:Provider to Embedded.");
        if (grid.Replicas == 0)
            findings.Warn("replicas.none",
                $"{who}Grid:Replicas is 0: if a silo fails, its shards are lost.", "Set Grid:Replicas to 1, or to 2 in production.");
        else if (grid.MinInSync == 0 && grid.Profile != GridProfile.Cache)
            findings.Warn("replicas.mininsync",
                $"{who}Grid:MinInSync is 0: while a primary has no in-sync replica, its failure loses acknowledged writes.",
                $"Set Grid:MinInSync to 1{(grid.Replicas == 1 ? " and Grid:Replicas to 2, so that writes continue while a silo is down" : "")}.");
        else if (grid.MinInSync == grid.Replicas)
            findings.Warn("replicas.mininsync",
                $"{who}Grid:MinInSync is {grid.MinInSync}, the same as Grid:Replicas: writes are rejected as soon as one copy is unavailable.",
                $"Raise Grid:Replicas to {Math.Min(6, grid.Replicas + 1)}, or lower Grid:MinInSync.");
        double need = HostSettings.StopTime(grid).TotalSeconds;
        if (graceSeconds == 0)
            findings.Note("drain.grace",
                $"{who}The shutdown grace period is unknown (Silo:StopGraceSeconds is 0). The silo may take {need:0} s to stop.",
                $"Allow it {need:0} s (terminationGracePeriodSeconds, TimeoutStopSec) and set Silo:StopGraceSeconds to match.");
        else if (graceSeconds < need)
            findings.Error("drain.grace",
                $"{who}The silo may take {need:0} s to stop (Grid:DrainMs {grid.DrainMs} plus {HostSettings.ShutdownTimeAfterDrain.TotalSeconds:0} s), " +
                $"but is killed after {graceSeconds} s (Silo:StopGraceSeconds), possibly before it has handed over its data.",
                $"Allow it {need:0} s{(graceSeconds > HostSettings.ShutdownTimeAfterDrain.TotalSeconds ? $", or lower Grid:DrainMs to {(graceSeconds - (int)HostSettings.ShutdownTimeAfterDrain.TotalSeconds) * 1000}" : "")}.");
    }

    /// <summary>Checks whether the silo's ports are available on this machine.</summary>
    public static void CheckPorts(ServerSettings settings, Findings findings)
    {
        if (!IsOfThisMachine(settings.Address))
        {
            findings.Note("ports.address", $"Silo:Address {settings.Address} does not belong to this machine, so its ports cannot be checked.",
                "Run 'grid doctor' on the silo's machine, or correct Silo:Address.");
            return;
        }

        (string Key, int Port)[] ports =
        [
            ("Silo:SiloPort", settings.Silo.SiloPort),
            ("Silo:GatewayPort", settings.Silo.GatewayPort),
            ("Silo:HttpPort", settings.Silo.HttpPort),
        ];
        foreach ((string key, int port) in ports.Where(static one => one.Port != 0))
        {
            try
            {
                using TcpListener probe = new(settings.Address, port);
                probe.Start();
            }
            catch (SocketException refused)
            {
                findings.Error("ports.taken",
                    string.Create(CultureInfo.InvariantCulture, $"No silo responds, but port {port} of {settings.Address} ({key}) is unavailable: {refused.Message}."),
                    $"Stop the process that uses the port, or choose another {key}.");
            }
        }
    }

    private static bool IsOfThisMachine(IPAddress address) => IPAddress.IsLoopback(address)
        || NetworkInterface.GetAllNetworkInterfaces().SelectMany(static one => one.GetIPProperties().UnicastAddresses).Any(one => one.Address.Equals(address));
}

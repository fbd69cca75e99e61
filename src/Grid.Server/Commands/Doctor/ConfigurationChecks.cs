using System.Globalization;
using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;
using Grid.Client.Contracts.Operator;
using Grid.Server.Configuration;
using Grid.Silo;
using Grid.Silo.Hosting;
using Microsoft.Extensions.Configuration;

namespace Grid.Server.Commands.Doctor;

/// <summary>Checks of the local configuration, and of the settings that running silos report.</summary>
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
        if (settings is { IsClient: false, Clustering.Provider: ClusteringProvider.Development })
            findings.Warn("store.development",
                "Clustering:Provider is Development: the cluster metadata is stored in the first silo's memory and is lost if that silo stops.",
                "Outside of development, set Clustering:Provider to Embedded.");
        return settings;
    }

    /// <summary>Reports local settings that weaken durability or availability.</summary>
    /// <param name="grid">The <c>Grid</c> section.</param>
    /// <param name="graceSeconds">The time allowed for shutdown, or 0 if unknown.</param>
    /// <param name="findings">Receives the findings.</param>
    public static void CheckSettings(GridOptions grid, int graceSeconds, Findings findings)
    {
        CheckReplicas(grid, "", findings);
        CheckGrace(grid, graceSeconds, "", findings);
    }

    /// <summary>Checks the replica settings of running silos. Silos with the same values share one finding.</summary>
    public static void CheckReplicas(IEnumerable<SiloExamination> silos, Func<string, string> nameOf, Findings findings)
    {
        IEnumerable<(GridOptions Grid, string Names)> variants =
            from silo in silos
            where silo.Problem is null
            let grid = OptionsOf(silo)
            group silo by (grid.Profile, grid.Replicas, grid.MinInSync) into same
            select (OptionsOf(same.First()), string.Join(", ", same.Select(one => nameOf(one.Silo))));
        foreach ((GridOptions grid, string names) in variants)
            CheckReplicas(grid, $"{names}: ", findings);
    }

    /// <summary>Checks the grace period of each running silo that knows it.</summary>
    public static void CheckGrace(IEnumerable<SiloExamination> silos, Func<string, string> nameOf, Findings findings)
    {
        foreach (SiloExamination silo in silos.Where(static silo => silo is { Problem: null, StopGraceSeconds: > 0 }))
            CheckGrace(OptionsOf(silo), silo.StopGraceSeconds, $"{nameOf(silo.Silo)}: ", findings);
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

    /// <summary>Parses the settings that a silo reports. Keys and values that this version does not know are ignored.</summary>
    private static GridOptions OptionsOf(SiloExamination silo)
    {
        const string Section = GridConstants.ConfigurationSection;
        IConfiguration reported = new ConfigurationBuilder()
            .AddInMemoryCollection(silo.Settings.Select(static pair => new KeyValuePair<string, string?>($"{Section}:{pair.Key}", pair.Value)))
            .Build();
        return new SectionReader(reported).Read(Section, new GridOptions());
    }

    private static void CheckReplicas(GridOptions grid, string who, Findings findings)
    {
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
    }

    private static void CheckGrace(GridOptions grid, int graceSeconds, string who, Findings findings)
    {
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

    private static bool IsOfThisMachine(IPAddress address) => IPAddress.IsLoopback(address)
        || NetworkInterface.GetAllNetworkInterfaces().SelectMany(static one => one.GetIPProperties().UnicastAddresses).Any(one => one.Address.Equals(address));
}

using Grid.Server.Installation.Programs;

namespace Grid.Server.Installation.Hosts;

/// <summary>Creates the hosts of one command, which share its packed builds and sudo passwords.</summary>
/// <param name="runner">Runs ssh, docker and local silos.</param>
/// <param name="clusterRoot">The cluster's directory.</param>
/// <param name="note">Receives remarks about slow or unexpected steps.</param>
/// <param name="askPassword">Prompts for a sudo password, or null if the input is not interactive.</param>
internal sealed class HostFactory(ProgramRunner runner, string clusterRoot, Action<string> note, Func<string, string>? askPassword)
{
    private readonly Installer _installer = new(runner, askPassword);
    private readonly BuildCatalog _builds = new(clusterRoot, LocalRuntime.Platform);

    public Docker Docker { get; } = new(runner, note);

    public ISiloHost Create(ClusterDirectory cluster, PlannedSilo silo) => cluster.Runner switch
    {
        SiloRunner.Systemd => new SystemdHost(_installer, _builds, cluster, silo, note),
        SiloRunner.Compose => new ComposeHost(Docker, cluster, silo),
        _ => new ProcessHost(runner, cluster, silo),
    };
}

using Grid.Server.Installation.Programs;

namespace Grid.Server.Installation.Hosts;

/// <summary>Creates the hosts of one command, which share its packed builds and sudo passwords.</summary>
internal sealed class HostFactory(ProgramRunner runner, string clusterRoot)
{
    private readonly Installer _installer = new(runner);
    private readonly BuildCatalog _builds = new(clusterRoot, LocalRuntime.Platform);

    public Docker Docker { get; } = new(runner);

    public ISiloHost Create(ClusterDirectory cluster, PlannedSilo silo) => cluster.Runner switch
    {
        SiloRunner.Systemd => new SystemdHost(_installer, _builds, cluster, silo),
        SiloRunner.Compose => new ComposeHost(Docker, cluster, silo),
        _ => new ProcessHost(runner, cluster, silo),
    };
}

using Grid.Server.Installation.Programs;

namespace Grid.Server.Installation.Hosts;

/// <summary>A silo that runs as a Compose service, which mounts its part of the cluster's directory.</summary>
internal sealed class ComposeHost(Docker docker, ClusterDirectory cluster, PlannedSilo silo) : LocalHost(cluster, silo), ISiloHost
{
    public Task PrepareAsync(PlannedSilo? model)
    {
        BackupService.CreateMountedDirectory(Cluster);
        return docker.EnsureImageAsync(Cluster.Manifest.Program);
    }

    public Task StartAsync()
    {
        if (!File.Exists(PathOf(HostFiles.Applied)))
            RecordSettings();
        return docker.ComposeAsync($"start {Silo.Host}", "up", "--detach", "--no-recreate", Silo.Host);
    }

    public Task RestartAsync(bool usesStagedProgram) => RecreateAsync(Silo.Host);

    public async Task StopAsync()
    {
        if (HasBackup)
            await docker.ComposeAsync("stop the backup", "stop", BackupService.Name);
        await docker.ComposeAsync($"stop {Silo.Host}", "stop", Silo.Host);
    }

    public Task<ServiceLog> ReadLogAsync() => docker.ReadLogAsync(Silo.Host);

    /// <summary>Removes the container with its volume of temporary files. The data is in a mounted directory, which stays.</summary>
    public Task UninstallAsync() => docker.ComposeAsync($"remove {Silo.Host}", "rm", "--stop", "--force", "--volumes", Silo.Host);

    public async Task<Func<Task<ServiceLog>>> RestartBackupAsync(PlannedBackup backup)
    {
        await RecreateAsync(BackupService.Name);
        return () => docker.ReadLogAsync(BackupService.Name);
    }

    /// <summary>The name of a stopped service does not resolve, so the check gets a placeholder address, which it never contacts.</summary>
    protected override Task<ProgramResult> RunCheckAsync(string program, string file) =>
        docker.RunGridAsync(Silo.Host, ["config", "check", "--config", $"/etc/grid/{file}", "--Silo:Address=192.0.2.1"], program);

    private Task<string> RecreateAsync(string service) =>
        docker.ComposeAsync($"restart {service}", "up", "--detach", "--force-recreate", service);
}

using Grid.Server.Installation.Programs;

namespace Grid.Server.Installation.Hosts;

/// <summary>A silo that runs as a background process on this machine.</summary>
internal sealed class ProcessHost(ProgramRunner runner, ClusterDirectory cluster, PlannedSilo silo) : LocalHost(cluster, silo), ISiloHost
{
    private BackgroundProcess SiloProcess => new(runner, Cluster.Root, Silo.Folder);

    private BackgroundProcess BackupProcess => new(runner, Cluster.Root, Cluster.PathOf(BackupService.Name));

    private string[] Command => ProgramBuild.CommandOf(Cluster.Manifest.Program);

    public Task PrepareAsync(PlannedSilo? model) => OperatingSystem.IsWindows()
        ? throw new CommandException(ExitCode.Usage,
            "background silos need Linux or macOS. Use 'grid init --compose', or run 'grid serve' in each folder of " +
            $"{Cluster.PathOf(ClusterDirectory.SilosFolder)}.")
        : Task.CompletedTask;

    public async Task StartAsync()
    {
        if (await SiloProcess.FindAsync() is not null)
            return;
        RecordSettings();
        await SiloProcess.StartAsync([.. Command, "serve"]);
    }

    public async Task RestartAsync(bool usesStagedProgram)
    {
        // This fails if the program has been deleted, which must not leave the silo stopped.
        _ = Command;
        await SiloProcess.StopAsync();
        await StartAsync();
    }

    public async Task StopAsync()
    {
        if (HasBackup)
            await BackupProcess.StopAsync();
        await SiloProcess.StopAsync();
    }

    public Task<ServiceLog> ReadLogAsync() => SiloProcess.ReadLogAsync(offset: 0);

    public Task UninstallAsync() => SiloProcess.StopAsync();

    public async Task<Func<Task<ServiceLog>>> RestartBackupAsync(PlannedBackup backup)
    {
        string[] command = [.. Command, .. BackupService.Arguments(backup, backup.Location, "127.0.0.1")];
        await BackupProcess.StopAsync();
        long offset = await BackupProcess.StartAsync(command);
        return () => BackupProcess.ReadLogAsync(offset);
    }

    protected override Task<ProgramResult> RunCheckAsync(string program, string file)
    {
        string[] command = ProgramBuild.CommandOf(program);
        return runner.RunAsync(new ProgramCall(command[0], [.. command[1..], "config", "check", "--config", PathOf(file)]));
    }
}

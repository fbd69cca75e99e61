using Grid.Server.Configuration;
using Grid.Server.Installation.Programs;

namespace Grid.Server.Installation.Hosts;

/// <summary>A silo on this machine, which reads its files directly from the cluster's directory.</summary>
internal abstract class LocalHost(ClusterDirectory cluster, PlannedSilo silo)
{
    protected ClusterDirectory Cluster => cluster;

    protected PlannedSilo Silo => silo;

    /// <summary>Whether stopping this silo also stops the backup service.</summary>
    protected bool HasBackup => cluster.Manifest.Backup is not null && cluster.BackupSilo.Host == silo.Host;

    public async Task<string?> ReadAsync(string file) => File.Exists(PathOf(file)) ? await File.ReadAllTextAsync(PathOf(file)) : null;

    public Task WriteAsync(string file, string? text)
    {
        if (text is null)
            File.Delete(PathOf(file));
        else
            NewFiles.Replace(PathOf(file), text);
        return Task.CompletedTask;
    }

    public async Task CheckAsync(string settings)
    {
        try
        {
            await WriteAsync(HostFiles.Candidate, settings);
            await ValidateAsync(cluster.Manifest.Program, HostFiles.Candidate);
        }
        finally
        {
            await WriteAsync(HostFiles.Candidate, null);
        }
    }

    public Task StageAsync(string program) => ValidateAsync(program, ServerConfiguration.FileName);

    protected string PathOf(string file) => Path.Combine(silo.Folder, file);

    /// <summary>Records the settings with which the silo is about to start.</summary>
    protected void RecordSettings() => NewFiles.Replace(PathOf(HostFiles.Applied), File.ReadAllText(silo.SettingsFile));

    /// <summary>Runs <c>grid config check</c> on a file in the silo's directory.</summary>
    protected abstract Task<ProgramResult> RunCheckAsync(string program, string file);

    private async Task ValidateAsync(string program, string file)
    {
        ProgramResult result = await RunCheckAsync(program, file);
        bool hasOnlyWarnings = result.Code == ExitCode.No;
        if (!hasOnlyWarnings)
            result.Expect($"validate the settings on {silo.Host}");
    }
}

using Grid.Server.Configuration;
using Grid.Server.Formatting;
using Grid.Server.Installation.Programs;

namespace Grid.Server.Installation.Hosts;

/// <summary>A machine that runs its silo as a systemd service, and is changed by the <see cref="Installer"/>.</summary>
internal sealed class SystemdHost(Installer installer, BuildCatalog builds, ClusterDirectory cluster, PlannedSilo silo, Action<string> note)
    : ISiloHost
{
    public async Task<string?> ReadAsync(string file) =>
        await RunAsync($"read {file}", $"read {file}") is { Length: > 0 } text ? text.TrimStart('\uFEFF') : null;

    public Task WriteAsync(string file, string? text) => text is null
        ? RunAsync($"delete {file}", $"delete {file}")
        : RunAsync($"write {file}", $"write {file}", TarArchive.OfTexts((file, text)));

    public Task CheckAsync(string settings) =>
        RunAsync("validate the settings", "check_settings", TarArchive.OfTexts((HostFiles.Candidate, settings)));

    public async Task PrepareAsync(PlannedSilo? model)
    {
        HostFacts facts = await ProbeAsync();
        if (!facts.HasProgram)
            await UploadAsync(facts, builds.Select(facts, cluster.Manifest.Program, model is null ? null : await DownloadAsync(model)));
        await RunAsync("validate the installation", "check_installation", PackSiloFiles());
    }

    public Task StartAsync() => RunAsync("install the silo", "install", PackSiloFiles());

    public async Task StageAsync(string program)
    {
        HostFacts facts = await ProbeAsync();
        await UploadAsync(facts, builds.Select(facts, program));
        await RunAsync("validate the new program", "check_program");
    }

    public Task RestartAsync(bool usesStagedProgram) => RunAsync("restart the silo", usesStagedProgram ? "upgrade" : "restart");

    public Task StopAsync() => RunAsync("stop the silo", "stop");

    public Task<ServiceLog> ReadLogAsync() => ReadLogAsync("grid", since: "1");

    public Task UninstallAsync() => RunAsync("uninstall the silo", "uninstall");

    public async Task<Func<Task<ServiceLog>>> RestartBackupAsync(PlannedBackup backup)
    {
        string folder = cluster.PathOf(BackupService.Name);
        byte[] files = TarArchive.OfFiles(".", folder, Directory.GetFiles(folder, "*", SearchOption.AllDirectories));
        string directory = backup.IsDirectory ? UserShell.Posix.Quote(backup.Location) : "";
        string began = await RunAsync("restart the backup service", $"install_backup {directory}", files);
        return () => ReadLogAsync("grid-backup", began.Trim());
    }

    private async Task<HostFacts> ProbeAsync() => HostFacts.Parse(silo.Host, await RunAsync("detect the platform", "probe"));

    private async Task<ProgramBuild> DownloadAsync(PlannedSilo model)
    {
        ProgramResult exported = await installer.RunAsync(model.Host, "read the program", "export_program");
        return ProgramBuild.FromArchive($"the program of {model.Host}", exported.Output.ToArray());
    }

    private async Task UploadAsync(HostFacts facts, ProgramBuild build)
    {
        await RunAsync("store the program", "stage_program", build.Archive);
        if (facts.CanRun(build))
            return;
        note($"{silo.Host} has no ASP.NET Core runtime, so it gets a copy of this machine's, version {Environment.Version}.");
        await RunAsync("store the runtime", "stage_runtime", LocalRuntime.Archive);
    }

    private byte[] PackSiloFiles()
    {
        string[] names = [ServerConfiguration.FileName, "silo.crt", "silo.key", "ca.crt"];
        string unit = ServiceFiles.WithCurrentProgram(NewFiles.Normalize(Read(ServiceFiles.UnitName)));
        return TarArchive.OfTexts(names.Select(name => (name, Read(name))).Append((ServiceFiles.UnitName, unit)));

        string Read(string name) => File.ReadAllText(Path.Combine(silo.Folder, name));
    }

    private async Task<ServiceLog> ReadLogAsync(string unit, string since)
    {
        string[] parts = (await RunAsync($"read the log of {unit}", $"log {unit} {since}")).Split('\n', 2);
        return new ServiceLog(parts[^1], HasExited: parts[0] != "0");
    }

    private async Task<string> RunAsync(string purpose, string operation, ReadOnlyMemory<byte> archive = default) =>
        (await installer.RunAsync(silo.Host, purpose, operation, archive)).Text;
}

using System.Net;
using System.Text.Json;
using Grid.Client.Hosting;
using Grid.Server.Configuration;

namespace Grid.Server.Installation;

/// <summary>A silo in the directory of a cluster.</summary>
/// <param name="Host">The name of its machine or Compose service. It is safe to use in scripts without escaping.</param>
/// <param name="Folder">The full path of the directory with its settings and certificate.</param>
/// <param name="Settings">The settings in that directory, when it was read.</param>
internal sealed record PlannedSilo(string Host, string Folder, SettingsText Settings)
{
    public string Name => Settings["Silo:Name"] ?? Host;

    public string SettingsFile => Path.Combine(Folder, ServerConfiguration.FileName);

    public ClusterPorts Ports => new(
        Settings.NumberOf("Silo:SiloPort"),
        Settings.NumberOf("Silo:GatewayPort"),
        Settings.NumberOf("Silo:HttpPort"),
        Settings.NumberOf("Grid:RespPort"));
}

/// <summary>The directory that <c>grid init</c> wrote. Its silos' settings are the source of truth, and the other files follow them.</summary>
/// <param name="Root">The full path.</param>
/// <param name="Manifest">The facts that the settings do not contain.</param>
/// <param name="Silos">The silos, ordered by host.</param>
internal sealed record ClusterDirectory(string Root, ClusterManifest Manifest, IReadOnlyList<PlannedSilo> Silos)
{
    public const string SilosFolder = "silos";

    private const string ConnectionKey = "ConnectionStrings:grid";

    public SiloRunner Runner => Manifest.Runner;

    /// <summary>The silo whose host runs the backup service.</summary>
    public PlannedSilo BackupSilo => Manifest.Backup?.Host is { } host
        ? Silos.FirstOrDefault(silo => silo.Host == host)
            ?? throw new CommandException(ExitCode.Usage, $"the backup's host in {PathOf(ClusterManifest.FileName)}, {host}, has no silo.")
        : Silos[0];

    public string Gateways => string.Join(',', Silos.Select(static silo => new HostPort(silo.Host, silo.Ports.Gateway)));

    /// <exception cref="CommandException">The path is not the directory of a cluster, or a file is not valid.</exception>
    public static ClusterDirectory Read(string root)
    {
        if (Directory.Exists(Path.Combine(root, ClusterFiles.ApplicationCertificates)))
            return new ClusterDirectory(root, new ClusterManifest(SiloRunner.Application, "", 0), []);
        PlannedSilo[] silos = ReadSilos(root);
        try
        {
            return new ClusterDirectory(root, ClusterManifest.Read(root, silos), silos);
        }
        catch (JsonException invalid)
        {
            throw new CommandException(ExitCode.Usage, $"{Path.Combine(root, ClusterManifest.FileName)} is not valid: {invalid.Message}");
        }
    }

    /// <inheritdoc cref="Read"/>
    public static PlannedSilo[] ReadSilos(string root)
    {
        string folder = Path.Combine(root, SilosFolder);
        string[] folders = Directory.Exists(folder) ? Directory.GetDirectories(folder) : [];
        if (folders.Length == 0)
            throw new CommandException(ExitCode.Usage, $"{root} is not a directory that 'grid init' wrote. Specify one with --directory.");
        PlannedSilo[] silos = [.. folders.Order(StringComparer.Ordinal).Select(ReadSilo)];
        if (silos.CountBy(static silo => silo.Name).FirstOrDefault(static name => name.Value > 1).Key is { } shared)
            throw new CommandException(ExitCode.Usage, $"two silos in {folder} have the Silo:Name '{shared}'. Remove the copy.");
        return silos;
    }

    public ClusterDirectory With(PlannedBackup backup) => this with { Manifest = Manifest with { Backup = backup } };

    public ClusterDirectory WithProgram(string program) => this with { Manifest = Manifest with { Program = program } };

    public string PathOf(params string[] names) => Path.Combine([Root, .. names]);

    /// <summary>Returns the port of this machine at which Compose publishes one of a silo's ports.</summary>
    public int PublishedPortOf(PlannedSilo silo, int port) => port + silo.Ports.Http - Manifest.FirstHttpPort;

    /// <summary>Returns the files that are derived from the manifest and the silos' settings.</summary>
    public IEnumerable<GeneratedFile> GenerateFiles()
    {
        string[] scripts = Runner == SiloRunner.Script ? ["start", "stop"] : ["start"];
        foreach (GeneratedFile script in scripts.SelectMany(static name => StartScripts.Generate(name, command: name)))
            yield return script;
        if (Runner == SiloRunner.Compose)
        {
            yield return new GeneratedFile("files/README", "The admin container has this directory as /files.", NewFiles.Public);
            yield return new GeneratedFile("compose.yaml", ServiceFiles.Compose(this), NewFiles.Public);
        }

        foreach (GeneratedFile file in PrometheusFiles.Generate(this).Concat(BackupService.Generate(this)))
            yield return file;
    }

    /// <summary>Saves the manifest, and updates the derived files. The last version of a changed one remains as NAME.previous.</summary>
    public void Save()
    {
        NewFiles.Replace(PathOf(ClusterManifest.FileName), Manifest.ToJson());
        foreach (GeneratedFile file in GenerateFiles())
        {
            string path = PathOf(file.Name);
            string text = NewFiles.Normalize(file.Text);
            string? existing = File.Exists(path) ? File.ReadAllText(path) : null;
            if (existing == text)
                continue;
            if (existing is not null)
                NewFiles.Replace($"{path}.previous", existing);
            NewFiles.Replace(path, text, file.Mode);
        }
    }

    /// <summary>Writes the silos' gateways into the settings of the administrator and the backup service.</summary>
    public void UpdateClients()
    {
        string[] clients = [ClusterFiles.Administrator, BackupService.Name];
        foreach (string file in clients.Select(client => PathOf(client, ServerConfiguration.FileName)).Where(File.Exists))
            NewFiles.Replace(file, SettingsText.Read(file).With(ConnectionKey, $"gateways={Gateways}").Text);
    }

    private static PlannedSilo ReadSilo(string folder)
    {
        string name = Path.GetFileName(folder);
        string address = name.Replace('_', ':');
        string host = ClusterPlan.Normalize(IPAddress.TryParse(address, out _) ? address : name);
        return new PlannedSilo(host, folder, SettingsText.Read(Path.Combine(folder, ServerConfiguration.FileName)));
    }
}

/// <summary>A derived file, with its path in the cluster's directory.</summary>
internal sealed record GeneratedFile(string Name, string Text, UnixFileMode Mode);

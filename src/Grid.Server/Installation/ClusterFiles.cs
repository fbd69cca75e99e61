using System.Net;
using System.Security.Cryptography;
using System.Text.Json.Nodes;
using Grid.Client.Hosting;
using Grid.Security.Users;
using Grid.Server.Certificates;
using Grid.Server.Configuration;
using Grid.Silo;

namespace Grid.Server.Installation;

/// <summary>Writes the directory of a new cluster: settings, certificates, credentials and the files that start the silos.</summary>
internal sealed class ClusterFiles(ClusterPlan plan, string root, NewFiles files)
{
    public const string DefaultName = "grid-cluster";
    public const string ApplicationFile = "appsettings.Production.json";

    /// <summary>The name of the first user, and of the directory with that user's credentials.</summary>
    public const string Administrator = "admin";

    /// <summary>The directory with the certificate authority.</summary>
    public const string Certificates = "certificates";

    /// <summary>The directory with the certificate that all instances of an application share.</summary>
    public const string ApplicationCertificates = "silo";

    /// <summary>The data directory on a host or in a container.</summary>
    public const string DataPath = "/var/lib/grid";

    /// <summary>The time that a silo may take to stop: the default drain and the shutdown after it, rounded up.</summary>
    public const int StopSeconds = 60;

    public const int CertificateDays = 365;

    private const int SecretLength = 32;

    /// <summary>The percentage of the memory for all silos on one machine.</summary>
    private const int SharedMemoryPercent = 75;

    /// <summary>The share of the heap for the data of a silo that shares it with an application.</summary>
    private const int ApplicationMemoryPercent = 30;

    private readonly string _installation = $"grid-{RandomNumberGenerator.GetHexString(8, lowercase: true)}";

    private string Authority => Path.Combine(root, Certificates);

    private string Gateways => $"gateways={plan.ListWith(plan.Ports.Gateway)}";

    /// <summary>Writes all files or none.</summary>
    /// <param name="plan">The cluster.</param>
    /// <param name="output">The full path of the cluster's directory, or of the application's.</param>
    /// <param name="authority">The directory of the CA to keep, or null to create one.</param>
    /// <returns>The cluster's directory.</returns>
    /// <exception cref="CommandException">A file exists or cannot be written.</exception>
    public static string Write(ClusterPlan plan, string output, string? authority = null)
    {
        output = Path.TrimEndingDirectorySeparator(output);
        bool isApplication = plan.Runner == SiloRunner.Application;
        string root = isApplication ? Path.Combine(output, DefaultName) : output;
        try
        {
            if (isApplication && Path.Combine(output, ApplicationFile) is var settings && Path.Exists(settings))
                throw Exists(settings, "Write to another directory with --output, and merge the new settings into your file.");
            if (Path.Exists(root) && (!Directory.Exists(root) || Directory.EnumerateFileSystemEntries(root).Any()))
                throw Exists(root, "It may hold the keys and data of a cluster. Choose another directory with --output.");
            using NewFiles files = new();
            CertificateDirectory? existing = authority is null ? null : new(authority, TimeProvider.System);
            new ClusterFiles(plan, root, files).WriteAll(existing);
            files.Commit();
            return root;
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            throw new CommandException(ExitCode.Failed, $"cannot create {root}: {failure.Message}", failure);
        }
    }

    private static CommandException Exists(string path, string advice) =>
        new(ExitCode.Failed, $"{path} already exists, so nothing was written. {advice}");

    private static JsonObject SecurityWith(string certificate) =>
        new() { ["Certificate"] = certificate, ["Name"] = CertificateDirectory.SiloName };

    private void WriteAll(CertificateDirectory? existing)
    {
        // This comes first, so that a concurrent command fails before it has written anything else.
        files.Write(root, ".gitignore", "# This directory holds private keys.\n*", NewFiles.Public);
        CertificateDirectory authority = new(files.CreateDirectory(Authority), TimeProvider.System);
        authority.Initialize([.. plan.Hosts], CertificateDays, existing);
        authority.Issue(Administrator, isSilo: false, [], CertificateDays);

        string administrator = Path.Combine(root, Administrator);
        CopyCertificate(Administrator, administrator);
        JsonObject client = new()
        {
            ["ConnectionStrings"] = new JsonObject { ["grid"] = Gateways },
            ["Grid"] = new JsonObject { ["Installation"] = _installation },
            ["Security"] = SecurityWith($"{Administrator}.crt"),
        };
        files.Write(administrator, ServerConfiguration.FileName, client.ToJsonString(SettingsText.Readable));
        if (plan.Runner == SiloRunner.Application)
            WriteApplication();
        else
            WriteServers(administrator);
    }

    /// <summary>The administrator has only a certificate, so that the settings hold no secret and can be committed.</summary>
    private void WriteApplication()
    {
        CopyCertificate("silo", Path.Combine(root, ApplicationCertificates));
        JsonObject security = SecurityWith($"{DefaultName}/{ApplicationCertificates}/silo.crt");
        security["Administrator"] = Administrator;
        JsonObject settings = new()
        {
            ["ConnectionStrings"] = new JsonObject { ["grid"] = $"silos={plan.ListWith(plan.Ports.Silo)};{Gateways}" },
            ["Silo"] = new JsonObject { ["SiloPort"] = plan.Ports.Silo, ["GatewayPort"] = plan.Ports.Gateway },
            ["Grid"] = GridWith(plan.IsOnOneMachine ? $"{DefaultName}/data" : DataPath, plan.IsOnOneMachine ? plan.Hosts[0] : ""),
            ["Security"] = security,
        };
        files.Write(Path.GetDirectoryName(root)!, ApplicationFile, settings.ToJsonString(SettingsText.Readable), NewFiles.Public);
    }

    private void WriteServers(string administrator)
    {
        string password = RandomNumberGenerator.GetHexString(SecretLength, lowercase: true);
        string token = RandomNumberGenerator.GetHexString(SecretLength, lowercase: true);
        string hash = PasswordHash.Of(password);
        files.Write(administrator, "password", password);
        files.Write(administrator, "token", token);
        for (int silo = 0; silo < plan.Hosts.Count; silo++)
            WriteServer(silo, hash, token);
        ClusterManifest manifest = new(plan.Runner, ClusterManifest.OwnProgramFor(plan.Runner), plan.Ports.Http)
        {
            Project = plan.Runner == SiloRunner.Compose ? _installation : null,
        };
        ClusterDirectory cluster = new(root, manifest, ClusterDirectory.ReadSilos(root));
        if (plan.Backup is { } backup)
        {
            files.CreateDirectory(cluster.PathOf(BackupService.Name));
            cluster = BackupService.AddTo(cluster, backup);
        }

        files.Write(root, ClusterManifest.FileName, cluster.Manifest.ToJson());
        foreach (GeneratedFile file in cluster.GenerateFiles())
            files.Write(Path.GetDirectoryName(cluster.PathOf(file.Name))!, Path.GetFileName(file.Name), file.Text, file.Mode);
    }

    private void WriteServer(int silo, string passwordHash, string token)
    {
        string host = plan.Hosts[silo];
        string folder = Path.Combine(root, ClusterDirectory.SilosFolder, ClusterPlan.FolderOf(host));
        string localData = Path.Combine(root, "data", ClusterPlan.FolderOf(host));
        JsonObject security = SecurityWith("silo.crt");
        security["Administrator"] = Administrator;
        security["AdministratorPassword"] = passwordHash;
        JsonObject settings = new()
        {
            ["Silo"] = new JsonObject
            {
                ["Name"] = host,
                ["Address"] = host,
                ["SiloPort"] = plan.Ports.Silo,
                ["GatewayPort"] = plan.Ports.Gateway,
                ["HttpPort"] = plan.HttpPortOf(silo),
                ["StopGraceSeconds"] = StopSeconds,
            },
            ["Clustering"] = new JsonObject { ["Provider"] = nameof(ClusteringProvider.Embedded), ["Silos"] = plan.ListWith(plan.Ports.Silo) },
            ["Grid"] = GridWith(plan.Runner == SiloRunner.Script ? localData : DataPath, host),
            ["Security"] = security,
            ["Admin"] = new JsonObject { ["Token"] = token },
        };
        if (plan.Zones.Count > 0)
            settings["Silo"]!["Zone"] = plan.Zones[silo];
        files.Write(folder, ServerConfiguration.FileName, settings.ToJsonString(SettingsText.Readable));
        CopyCertificate("silo", folder);
        if (plan.Runner == SiloRunner.Systemd)
            files.Write(folder, ServiceFiles.UnitName, ServiceFiles.SystemdUnit, NewFiles.Public);
        else
            files.CreateDirectory(localData);
    }

    private JsonObject GridWith(string dataDirectory, string host)
    {
        JsonObject grid = new()
        {
            ["Profile"] = nameof(GridProfile.Production),
            ["Installation"] = _installation,
            ["DataDirectory"] = dataDirectory,
        };
        int percent = plan.IsOnOneMachine ? Math.Max(1, SharedMemoryPercent / plan.Hosts.Count) : 100;
        if (plan.Runner == SiloRunner.Application)
            percent = Math.Min(percent, ApplicationMemoryPercent);
        if (percent < 100)
            grid["MemoryMax"] = $"{percent}%";
        if (plan.Shards is { } shards)
            grid["ShardCount"] = shards;
        if (plan.Ports.Resp != 0)
        {
            grid["RespPort"] = plan.Ports.Resp;
            grid["RespAddress"] = RespAddressOf(host);
        }

        return grid;
    }

    /// <summary>The setting takes only an IP address, and that of a named machine or a container can change.</summary>
    private string RespAddressOf(string host)
    {
        bool isFixed = IPAddress.TryParse(host, out _) || (plan.IsOnOneMachine && plan.Runner != SiloRunner.Compose);
        return $"{(isFixed ? HostNames.Resolve(host) : IPAddress.Any)}";
    }

    private void CopyCertificate(string name, string folder)
    {
        foreach (string file in new[] { $"{name}.crt", $"{name}.key", "ca.crt" })
            files.Write(folder, file, File.ReadAllText(Path.Combine(Authority, file)));
    }
}

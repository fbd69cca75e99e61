using System.Net;
using Grid.Client.Hosting;
using Grid.Node.Files;
using Grid.Server.Backups.Stores;
using Grid.Server.Certificates;
using Grid.Server.Configuration;
using Grid.Server.Formatting;

namespace Grid.Server.Installation;

/// <summary>The settings of the service that runs <c>grid backup --continuous</c>.</summary>
/// <param name="Location">A full path or a URL. Only with <see cref="SiloRunner.Script"/> can it need quoting.</param>
/// <param name="MetricsPort">The port of its metrics.</param>
internal sealed record PlannedBackup(string Location, int MetricsPort)
{
    /// <summary>The host of the systemd service.</summary>
    public string? Host { get; init; }

    /// <summary>The value of <c>--retain</c>.</summary>
    public string Retain { get; init; } = "7d";

    /// <summary>Whether the users are included. A service that 0.5.0 installed lacks the permission until it is set up again.</summary>
    public bool Users { get; init; }

    internal bool IsDirectory => !Location.Contains("://", StringComparison.Ordinal);
}

/// <summary>Generates the files that run the continuous backup with the cluster's runner, as a user of its own.</summary>
internal static class BackupService
{
    /// <summary>The name of the user, its certificate, its directory and its Compose service.</summary>
    public const string Name = "backup";

    public const string EnvironmentFile = "environment";
    public const int DefaultMetricsPort = 9464;

    private const string ContainerPath = "/backups";

    /// <summary>A shell, systemd and Compose all read single-quoted values in the same way.</summary>
    private const string Credentials = """
        # The credentials of the backup's store. Keep the single quotes. After a change, run the script "start" in this directory.
        # AWS_REGION='eu-central-1'
        # AWS_ACCESS_KEY_ID=''
        # AWS_SECRET_ACCESS_KEY=''
        # AWS_ENDPOINT_URL=''
        # AZURE_STORAGE_CONNECTION_STRING=''

        """;

    /// <exception cref="CommandException">An argument is not valid.</exception>
    public static PlannedBackup Validate(string location, int metricsPort, SiloRunner runner)
    {
        PlannedBackup backup = new(location, metricsPort) { Users = true };
        if (runner == SiloRunner.Application)
            throw Invalid("does not apply to --embedded. Deploy 'grid backup --continuous' with your application");
        BackupLocation parsed = BackupLocation.Parse(location);
        if (parsed.IsDirectory && runner == SiloRunner.Systemd && !location.StartsWith('/'))
            throw Invalid("is a directory on one of the hosts, so its path must be absolute");
        if (parsed.IsDirectory && runner != SiloRunner.Systemd)
            backup = backup with { Location = parsed.ToString() };
        if ((runner != SiloRunner.Script || !backup.IsDirectory) && UserShell.Posix.Quote(backup.Location) != backup.Location)
            throw Invalid("may contain only ASCII letters, digits and - _ . / : @ + , =");
        return metricsPort is >= 1 and <= IPEndPoint.MaxPort
            ? backup
            : throw new CommandException(ExitCode.Usage, $"the backup's port is {metricsPort}; it must be 1 to {IPEndPoint.MaxPort}.");

        static CommandException Invalid(string problem) => new(ExitCode.Usage, $"the backup's location {problem}.");
    }

    /// <summary>Writes the service's missing credentials, and returns the cluster with the service in its unsaved manifest.</summary>
    public static ClusterDirectory AddTo(ClusterDirectory cluster, PlannedBackup backup)
    {
        CertificateDirectory authority = new(cluster.PathOf(ClusterFiles.Certificates), TimeProvider.System);
        if (!File.Exists(Path.Combine(authority.Location, $"{Name}.crt")))
            authority.Issue(Name, isSilo: false, [], ClusterFiles.CertificateDays);
        foreach (string file in (string[])[$"{Name}.crt", $"{Name}.key", "ca.crt"])
            WriteIfMissing(file, File.ReadAllText(Path.Combine(authority.Location, file)));
        SettingsText administrator = SettingsText.Read(cluster.PathOf(ClusterFiles.Administrator, ServerConfiguration.FileName));
        WriteIfMissing(ServerConfiguration.FileName, administrator.With("Security:Certificate", $"{Name}.crt").Text);
        WriteIfMissing(EnvironmentFile, Credentials);

        PlannedBackup? previous = cluster.Manifest.Backup;
        string? host = cluster.Runner == SiloRunner.Systemd ? previous?.Host ?? cluster.Silos[0].Host : null;
        return cluster.With(backup with { Host = host, Retain = previous?.Retain ?? backup.Retain });

        void WriteIfMissing(string file, string text)
        {
            if (!File.Exists(cluster.PathOf(Name, file)))
                NewFiles.Replace(cluster.PathOf(Name, file), text);
        }
    }

    public static IEnumerable<GeneratedFile> Generate(ClusterDirectory cluster)
    {
        if (cluster.Manifest.Backup is not { } backup)
            yield break;
        foreach (GeneratedFile script in StartScripts.Generate($"{Name}/start", command: "backup"))
            yield return script;
        if (cluster.Runner == SiloRunner.Systemd)
            yield return new GeneratedFile($"{Name}/grid-backup.service", SystemdUnit(backup), NewFiles.Public);
    }

    /// <summary>Returns the mount of a backup directory, after a comma, or an empty string.</summary>
    public static string ComposeVolume(PlannedBackup? backup) =>
        backup is { IsDirectory: true } ? $", \"{backup.Location}:{ContainerPath}\"" : "";

    public static string ComposeService(PlannedBackup backup) => $"""
          {Name}:
            <<: *container
            command: {CommandLine(backup, backup.IsDirectory ? ContainerPath : backup.Location, "0.0.0.0")} --config /etc/grid/silo.json
            restart: unless-stopped
            stop_grace_period: {ClusterFiles.StopSeconds}s
            env_file: [./{Name}/{EnvironmentFile}]
            ports: ["127.0.0.1:{backup.MetricsPort}:{backup.MetricsPort}"]
            volumes: [/tmp, "./{Name}:/etc/grid:ro"{ComposeVolume(backup)}]
        """;

    /// <summary>Docker would create a missing directory for root, and the containers could not write to it.</summary>
    public static void CreateMountedDirectory(ClusterDirectory cluster)
    {
        if (cluster is { Runner: SiloRunner.Compose, Manifest.Backup: { IsDirectory: true } backup })
            PrivateFiles.CreateDirectory(backup.Location);
    }

    /// <summary>Returns the arguments of <c>grid</c>, with the location and the metrics address as the service sees them.</summary>
    public static string[] Arguments(PlannedBackup backup, string location, string address)
    {
        string[] users = backup.Users ? ["--users"] : [];
        HostPort metrics = new(address, backup.MetricsPort);
        return ["backup", location, "--continuous", "--retain", backup.Retain, "--metrics", $"{metrics}", .. users];
    }

    private static string CommandLine(PlannedBackup backup, string location, string address) =>
        UserShell.Posix.Command(Arguments(backup, location, address));

    private static string SystemdUnit(PlannedBackup backup)
    {
        string arguments = CommandLine(backup, backup.Location, IPAddress.TryParse(backup.Host, out _) ? backup.Host : "0.0.0.0");
        return $"""
            [Unit]
            Description=Grid continuous backup
            Wants=network-online.target
            After=network-online.target
            StartLimitIntervalSec=0
            {(backup.IsDirectory ? $"RequiresMountsFor={backup.Location}" : "")}

            [Service]
            User=grid
            EnvironmentFile=/etc/grid-backup/{EnvironmentFile}
            ExecStart={ServiceFiles.Program} {arguments} --config /etc/grid-backup/silo.json
            Restart=always
            RestartSec=2
            NoNewPrivileges=true
            PrivateTmp=true
            ProtectHome=read-only
            ProtectSystem=strict
            {(backup.IsDirectory ? $"ReadWritePaths={backup.Location}" : "")}

            [Install]
            WantedBy=multi-user.target
            """;
    }
}

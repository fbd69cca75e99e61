using System.Net;
using Grid.Client.Hosting;
using Grid.Server.Commands.Backups.Continuous;
using Grid.Server.Commands.Backups.Stores;
using Grid.Server.Commands.Certificates;
using Grid.Server.Configuration;
using Grid.Server.Terminals;

namespace Grid.Server.Commands.Init;

/// <summary>The settings of the service that runs <c>grid backup --continuous</c>.</summary>
/// <param name="Location">A full path or a URL. Only with <see cref="SiloRunner.Script"/> can it need quoting.</param>
/// <param name="MetricsPort">The port of its metrics.</param>
internal sealed record BackupSettings(string Location, int MetricsPort)
{
    /// <summary>The host of the systemd service.</summary>
    public string? Host { get; init; }

    /// <summary>The value of <c>--retain</c>.</summary>
    public string Retain { get; init; } = "7d";

    /// <summary>Whether the users are included. A service of version 0.5.0 lacks the permission until it is set up again.</summary>
    public bool Users { get; init; }

    internal bool IsDirectory => !Location.Contains("://", StringComparison.Ordinal);
}

/// <summary>Generates the files that run the continuous backup with the cluster's runner, as a user of its own.</summary>
internal static class BackupService
{
    /// <summary>The name of the user, its certificate, its directory and its Compose service.</summary>
    public const string Name = "backup";

    public const string StartScript = $"{Name}/start";
    public const string EnvironmentFile = "environment";
    public const int DefaultMetricsPort = 9464;

    private const string ContainerPath = "/backups";
    private const int StartTimeoutSeconds = 90;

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
    public static BackupSettings Validate(string location, int metricsPort, SiloRunner runner)
    {
        BackupSettings backup = new(location, metricsPort) { Users = true };
        if (runner == SiloRunner.Application)
            throw Invalid("does not apply to --embedded. Deploy 'grid backup --continuous' with your application");
        BackupLocation parsed = BackupLocation.Parse(location);
        if (parsed.IsDirectory && runner == SiloRunner.Systemd && !location.StartsWith('/'))
            throw Invalid("is a directory on one of the hosts, so its path must be absolute");
        if (parsed.IsDirectory && runner != SiloRunner.Systemd)
            backup = backup with { Location = parsed.ToString() };
        if ((runner != SiloRunner.Script || !backup.IsDirectory) && ToolName.Quote(backup.Location) != backup.Location)
            throw Invalid("may contain only ASCII letters, digits and - _ . / : @ + , =");
        return metricsPort is >= 1 and <= IPEndPoint.MaxPort
            ? backup
            : throw new CommandException(ExitCode.Usage, $"the backup's port is {metricsPort}; it must be 1 to {IPEndPoint.MaxPort}.");

        static CommandException Invalid(string problem) => new(ExitCode.Usage, $"the backup's location {problem}.");
    }

    /// <summary>Writes the service's missing credentials, and returns the cluster with the service in its unsaved manifest.</summary>
    public static ClusterDirectory AddTo(ClusterDirectory cluster, BackupSettings backup)
    {
        CertificateDirectory authority = new(cluster.PathOf(ClusterFiles.Certificates), TimeProvider.System);
        if (!File.Exists(Path.Combine(authority.Location, $"{Name}.crt")))
            authority.Issue(Name, isSilo: false, [], ClusterFiles.CertificateDays);
        foreach (string file in (string[])[$"{Name}.crt", $"{Name}.key", "ca.crt"])
            WriteIfMissing(file, File.ReadAllText(Path.Combine(authority.Location, file)));
        SettingsText administrator = SettingsText.Read(cluster.PathOf(ClusterFiles.Administrator, ServerConfiguration.FileName));
        WriteIfMissing(ServerConfiguration.FileName, administrator.With("Security:Certificate", $"{Name}.crt").Text);
        WriteIfMissing(EnvironmentFile, Credentials);

        BackupSettings? previous = cluster.Manifest.Backup;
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
        string restart = cluster.Runner switch
        {
            SiloRunner.Systemd => RestartUnit(backup),
            SiloRunner.Compose => RestartContainer(),
            _ => RestartProcess(backup),
        };
        string grant = backup.Users ? "*=export,administer" : "*=export";
        string script = $$"""
            {{StartScripts.Header("Starts or restarts the continuous backup of the running cluster.")}}
            cd ..
            {{StartScripts.ToolOf(cluster)}}

            grid user grant {{Name}} '{{grant}}' --add >/dev/null 2>&1 || grid user add {{Name}} '{{grant}}' --certificate
            {{restart}}
            echo {{ToolName.Quote($"Started the backup to {backup.Location}. Check it with 'grid restore --list'.")}}
            """;
        yield return new GeneratedFile(StartScript, script, NewFiles.Executable);
        if (cluster.Runner == SiloRunner.Systemd)
            yield return new GeneratedFile($"{Name}/grid-backup.service", SystemdUnit(backup), NewFiles.Public);
    }

    /// <summary>Returns the mount of a backup directory, after a comma, or an empty string.</summary>
    public static string ComposeVolume(BackupSettings? backup) =>
        backup is { IsDirectory: true } ? $", \"{backup.Location}:{ContainerPath}\"" : "";

    public static string ComposeService(BackupSettings backup) => $"""
          {Name}:
            <<: *container
            command: {Arguments(backup, backup.IsDirectory ? ContainerPath : backup.Location, "0.0.0.0")} --config /etc/grid/silo.json
            restart: unless-stopped
            stop_grace_period: {ClusterFiles.StopSeconds}s
            env_file: [./{Name}/{EnvironmentFile}]
            ports: ["127.0.0.1:{backup.MetricsPort}:{backup.MetricsPort}"]
            volumes: ["./{Name}:/etc/grid:ro"{ComposeVolume(backup)}]
        """;

    /// <summary>Docker would create a missing directory for root, and the containers could not write to it.</summary>
    public static string CreateDirectory(BackupSettings? backup) =>
        backup is { IsDirectory: true } ? $"mkdir -p -m 700 {ToolName.Quote(backup.Location)}" : "";

    private static string Arguments(BackupSettings backup, string location, string address) =>
        $"backup {ToolName.Quote(location)} --continuous --retain {ToolName.Quote(backup.Retain)} " +
        $"--metrics {new HostPort(address, backup.MetricsPort)}{(backup.Users ? " --users" : "")}";

    /// <summary>The process retries every failure, so only its log shows whether the location and the credentials work.</summary>
    private static string WaitUntilRecording(string printLog, string isRunning) => $$"""
        waited=0
        until {{printLog}} 2>&1 | grep -q -e "{{ContinuousBackup.RecordingNote}}" -e "{{ContinuousBackup.StandbyNote}}"; do
          sleep 2
          waited=$((waited + 2))
          [ $waited -le {{StartTimeoutSeconds}} ] && {{isRunning}} || {
            echo "The backup has stored nothing since it started. Check its location and {{Name}}/{{EnvironmentFile}}. Its log:"
            {{printLog}} 2>&1 | tail -n 10
            exit 1
          } >&2
        done
        """;

    private static string RestartProcess(BackupSettings backup) => $$"""
        {{StartScripts.ProcessFunctions}}
        stop_all {{Name}}
        set -a
        . ./{{Name}}/{{EnvironmentFile}}
        touch {{Name}}/log
        offset=$(($(wc -c <{{Name}}/log) + 1))
        launch {{Name}} {{Arguments(backup, backup.Location, "127.0.0.1")}}
        {{WaitUntilRecording($"tail -c +$offset {Name}/log", $"is_running {Name}")}}
        """;

    private static string RestartContainer() => $$"""
        docker compose up --detach --force-recreate {{Name}}
        {{WaitUntilRecording($"docker compose logs {Name}", StartScripts.ContainerHasNotExited(Name))}}
        """;

    private static string RestartUnit(BackupSettings backup)
    {
        string directory = $"[ -e {backup.Location} ] || {{ {CreateDirectory(backup)}; chown grid: {backup.Location}; }}";
        string install = $$"""
            copy=$(mktemp -d "$settings-backup.XXXXXX")
            tar -C "$copy" -xzof -
            chown -R grid: "$copy"
            {{(backup.IsDirectory ? directory : "")}}
            install -m 644 "$copy/grid-backup.service" "$units"
            systemctl daemon-reload
            systemctl stop grid-backup
            rm -rf "$settings-backup"
            mv "$copy" "$settings-backup"
            systemctl reset-failed grid-backup 2>/dev/null || true
            began=$(date +%s)
            systemctl enable --now --no-block grid-backup
            {{WaitUntilRecording("journalctl --unit grid-backup --since @$began --no-pager", StartScripts.UnitHasNotExited("grid-backup"))}}
            """;
        return $"tar -C {Name} -czf - . | {StartScripts.AsRootOn(backup.Host!, install)}";
    }

    private static string SystemdUnit(BackupSettings backup)
    {
        string arguments = Arguments(backup, backup.Location, IPAddress.TryParse(backup.Host, out _) ? backup.Host : "0.0.0.0");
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
            ExecStart=/usr/bin/env dotnet /opt/grid/grid.dll {arguments} --config /etc/grid-backup/silo.json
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

using System.Runtime.InteropServices;

namespace Grid.Server.Installation;

/// <summary>Generates the files that describe a silo to systemd and to Docker Compose.</summary>
internal static partial class ServiceFiles
{
    public const string UnitName = "grid.service";

    /// <summary>The command on a host. The installer makes it use the runtime that the host has.</summary>
    public const string Program = "/opt/grid/grid";

    /// <summary>The container image, named as in the Helm chart.</summary>
    public static string Image { get; } = $"grid:{typeof(ServiceFiles).Assembly.GetName().Version!.ToString(3)}";

    public static string SystemdUnit { get; } = $"""
        [Unit]
        Description=Grid silo
        Wants=network-online.target
        After=network-online.target
        StartLimitIntervalSec=0

        [Service]
        # The service has started when the silo is ready, which can require loading its data and waiting for other silos.
        Type=notify
        TimeoutStartSec=infinity
        User=grid
        ExecStart={Program} serve --config /etc/grid/silo.json
        ExecReload=/bin/sh -c 'kill -HUP $$MAINPID'
        # A silo exits when the others have declared it dead, and joins again when it restarts.
        Restart=always
        RestartSec=2
        # Keep this equal to Silo:StopGraceSeconds.
        TimeoutStopSec={ClusterFiles.StopSeconds}
        LimitNOFILE=65536
        StateDirectory=grid
        StateDirectoryMode=0700
        NoNewPrivileges=true
        PrivateTmp=true
        # Snapshots on disk can be as large as the data, and /tmp is often in memory.
        Environment=TMPDIR=/var/tmp
        ProtectHome=true
        # To write outside {ClusterFiles.DataPath}, add ReadWritePaths.
        ProtectSystem=strict

        [Install]
        WantedBy=multi-user.target
        """;

    /// <summary>Adapts a unit that version 0.5.0 or earlier wrote, which needs <c>dotnet</c> on the PATH, to any host.</summary>
    public static string WithCurrentProgram(string unit) =>
        unit.Replace("/usr/bin/env dotnet /opt/grid/grid.dll", Program, StringComparison.Ordinal);

    public static string Compose(ClusterDirectory cluster)
    {
        string user = OperatingSystem.IsWindows() ? "1654:1654" : $"{GetUserId()}:{GetGroupId()}";
        IEnumerable<string> services = cluster.Silos.Select(silo => $"""
              "{silo.Host}":
                <<: *container
                command: [serve, --config, /etc/grid/silo.json]
                restart: unless-stopped
                stop_grace_period: {ClusterFiles.StopSeconds}s
                ports: [{string.Join(", ", PublishedPortsOf(cluster, silo))}]
                volumes: [/tmp, "./silos/{silo.Host}:/etc/grid:ro", "./data/{silo.Host}:{ClusterFiles.DataPath}"]
            """);
        PlannedBackup? backup = cluster.Manifest.Backup;
        if (backup is not null)
            services = services.Append(BackupService.ComposeService(backup));
        string image = $"${{GRID_IMAGE:-{cluster.Manifest.Program}}}";
        string project = cluster.Manifest.Project is { } name ? $"name: {name}\n" : "";
        string published = string.Join(',', cluster.Silos.Select(silo => $"127.0.0.1:{cluster.PublishedPortOf(silo, silo.Ports.Gateway)}"));
        return $"""
            # 'grid cluster' regenerates this file. Put your changes and your own services into compose.override.yaml.
            # Applications on this project's network connect to {cluster.Gateways},
            # and those on this machine to {published}.
            {project}x-container: &container
              image: {image}
              pull_policy: never
              # The owner of the private keys.
              user: "{user}"
              read_only: true
              cap_drop: [ALL]
              ulimits:
                nofile: 65536

            # Each /tmp is a volume and not in memory, because snapshots, restores and exports can be as large as the data.
            services:
            {string.Join('\n', services)}
              # Runs a grid command as the administrator: docker compose run --rm {ClusterFiles.Administrator} status
              {ClusterFiles.Administrator}:
                <<: *container
                profiles: [tools]
                command: [status]
                working_dir: /etc/grid
                volumes: [/tmp, "./{ClusterFiles.Administrator}:/etc/grid:ro", "./files:/files"{BackupService.ComposeVolume(backup)}]
                env_file: [{(backup is null ? "" : $"./{BackupService.Name}/{BackupService.EnvironmentFile}")}]
            """;
    }

    private static IEnumerable<string> PublishedPortsOf(ClusterDirectory cluster, PlannedSilo silo)
    {
        ClusterPorts ports = silo.Ports;
        if (ports.Http == 0)
            yield break;
        yield return $"\"127.0.0.1:{ports.Http}:{ports.Http}\"";
        foreach (int port in new[] { ports.Gateway, ports.Resp }.Where(static port => port != 0))
            yield return $"\"127.0.0.1:{cluster.PublishedPortOf(silo, port)}:{port}\"";
    }

    [LibraryImport("libc", EntryPoint = "geteuid")]
    private static partial uint GetUserId();

    [LibraryImport("libc", EntryPoint = "getegid")]
    private static partial uint GetGroupId();
}

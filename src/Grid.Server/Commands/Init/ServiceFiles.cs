using System.Runtime.InteropServices;

namespace Grid.Server.Commands.Init;

/// <summary>Generates the files that describe a silo to systemd and to Docker Compose.</summary>
internal static partial class ServiceFiles
{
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
        ExecStart=/usr/bin/env dotnet /opt/grid/grid.dll serve --config /etc/grid/silo.json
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
        ProtectHome=true
        # To write outside {ClusterFiles.DataPath}, add ReadWritePaths.
        ProtectSystem=strict

        [Install]
        WantedBy=multi-user.target
        """;

    public static string Compose(ClusterPlan plan)
    {
        string user = OperatingSystem.IsWindows() ? "1654:1654" : $"{GetUserId()}:{GetGroupId()}";
        IEnumerable<string> silos = plan.Hosts.Select((host, silo) => $"""
              "{host}":
                <<: *container
                command: [serve, --config, /etc/grid/silo.json]
                restart: unless-stopped
                stop_grace_period: {ClusterFiles.StopSeconds}s
                ports: ["127.0.0.1:{plan.HttpPortOf(silo)}:{plan.HttpPortOf(silo)}"]
                volumes: ["./silos/{host}:/etc/grid:ro", "./data/{host}:{ClusterFiles.DataPath}"]
            """);
        return $"""
            # Applications on this project's network connect to {plan.ListWith(plan.Ports.Gateway)}.
            x-container: &container
              image: {Image}
              pull_policy: never
              # The owner of the private keys.
              user: "{user}"
              read_only: true
              tmpfs: [/tmp]
              cap_drop: [ALL]
              ulimits:
                nofile: 65536

            services:
            {string.Join('\n', silos)}
              # Runs a grid command as the administrator: docker compose run --rm {ClusterFiles.Administrator} status
              {ClusterFiles.Administrator}:
                <<: *container
                profiles: [tools]
                command: [status]
                working_dir: /etc/grid
                volumes: ["./{ClusterFiles.Administrator}:/etc/grid:ro"]
            """;
    }

    [LibraryImport("libc", EntryPoint = "geteuid")]
    private static partial uint GetUserId();

    [LibraryImport("libc", EntryPoint = "getegid")]
    private static partial uint GetGroupId();
}

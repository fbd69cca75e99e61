using Grid.Server.Terminals;

namespace Grid.Server.Commands.Init;

/// <summary>Generates the POSIX shell scripts that install, start and stop a new cluster. Each can be run again at any time.</summary>
internal static class StartScripts
{
    /// <summary>Runs on a host, in a copy of the silo's directory. A file is moved into place only when it is complete.</summary>
    public const string Install = """
        #!/bin/sh
        # Installs this directory's silo as the systemd service "grid" and starts it. Files that are already installed are kept.
        # The subdirectory "program" must hold grid.dll and its libraries.
        set -eu
        [ "$(id -u)" = 0 ] || exec sudo sh "$0"
        cd "$(dirname "$0")"
        program="${DESTDIR:-}/opt/grid"
        settings="${DESTDIR:-}/etc/grid"
        unit="${DESTDIR:-}/etc/systemd/system/grid.service"

        fail() { echo "$*" >&2; exit 1; }
        is_new() { [ ! -e "$1" ] || { echo "Keeping the existing $1."; false; }; }

        dotnet --list-runtimes 2>/dev/null | grep -q '^Microsoft.AspNetCore.App [1-9][0-9]\.' ||
          fail "Install the ASP.NET Core runtime 10 or later on this host, for example the package aspnetcore-runtime-10.0."
        [ ! -e "$settings" ] || cmp -s ca.crt "$settings/ca.crt" ||
          fail "$settings belongs to another cluster, so nothing was installed."
        dotnet program/grid.dll config check --config silo.json >/dev/null || [ $? = 4 ]

        id grid >/dev/null 2>&1 || useradd --system --user-group --home-dir /var/lib/grid --shell /usr/sbin/nologin grid
        mkdir -p "$(dirname "$program")" "$(dirname "$unit")"
        if is_new "$program"; then
          copy=$(mktemp -d "$program.XXXXXX")
          cp -R program/. "$copy"
          chmod -R u=rwX,go=rX "$copy"
          mv "$copy" "$program"
        fi
        if is_new "$settings"; then
          copy=$(mktemp -d "$settings.XXXXXX")
          install -m 600 silo.json silo.crt silo.key ca.crt "$copy"
          install -m 600 silo.json "$copy/applied.json"
          chown -R grid: "$copy"
          mv "$copy" "$settings"
        fi
        if is_new "$unit"; then
          install -m 644 grid.service "$unit"
        fi
        systemctl daemon-reload
        # The service becomes ready only when the other hosts run too.
        systemctl enable --now --no-block grid
        """;

    /// <summary>Controls background processes by their directories. A process ID can be reused, so the command line must also match.</summary>
    public const string ProcessFunctions = """
        is_running() {
          [ -f "$1/pid" ] && ps -ww -o args= -p "$(cat "$1/pid")" | grep -qF "$PWD/$1/silo.json"
        }
        launch() {
          folder=$1
          shift
          (cd $folder && exec nohup dotnet "$program/grid.dll" "$@" --config "$PWD/silo.json") >>$folder/log 2>&1 </dev/null &
          echo $! >$folder/pid
        }
        start_silo() {
          is_running $1 || { cp $1/silo.json $1/applied.json; launch $1 serve; }
        }
        stop_all() {
          for folder in "$@"; do
            if is_running $folder; then kill "$(cat $folder/pid)"; fi
          done
          seconds=0
          for folder in "$@"; do
            while is_running $folder; do
              seconds=$((seconds + 1))
              [ $seconds -le 120 ] || { echo "The process of $folder has not stopped. See $PWD/$folder/log." >&2; exit 1; }
              sleep 1
            done
          done
        }
        """;

    /// <summary>Records the settings with which the container of the directory <c>$settings</c> starts for the first time.</summary>
    public const string RecordFirstSettings = "[ -e $settings/applied.json ] || cp $settings/silo.json $settings/applied.json";

    /// <summary>Runs <c>grid</c> as the administrator of a Compose project.</summary>
    public const string ComposeTool = $"docker compose run --rm -T {ClusterFiles.Administrator}";

    private const string Dockerfile = "deploy/docker/Dockerfile";

    /// <summary>Returns the script that starts all silos, waits until the cluster serves requests, and starts its backup.</summary>
    public static string Start(ClusterDirectory cluster)
    {
        string silos = cluster.Runner switch
        {
            SiloRunner.Systemd => StartServices(cluster),
            SiloRunner.Compose => StartContainers(cluster),
            _ => StartProcesses(cluster),
        };
        return cluster.Manifest.Backup is null ? silos : $"{silos}\nsh {BackupService.StartScript}";
    }

    /// <summary>Returns the script that stops the processes of <see cref="SiloRunner.Script"/>.</summary>
    public static string Stop(ClusterDirectory cluster) => $"""
        {Header("Stops the backup and the silos. Their data stays on disk.")}
        {ProcessFunctions}

        stop_all {BackupService.Name}
        stop_all {FoldersOf(cluster)}
        echo "The cluster has stopped."
        """;

    public static string Header(string purpose) => $"""
        #!/bin/sh
        # {purpose}
        # 'grid cluster' regenerates this file.
        set -eu
        CDPATH='' cd -P "$(dirname "$0")"
        """;

    /// <summary>Defines the function <c>grid</c>, which runs a command as the administrator.</summary>
    public static string ToolOf(ClusterDirectory cluster) => cluster.Runner == SiloRunner.Compose
        ? $$"""
        {{BackupService.CreateDirectory(cluster.Manifest.Backup)}}
        grid() { {{ComposeTool}} "$@"; }
        """
        : $$"""
        program={{ToolName.Quote(cluster.Manifest.Program)}}
        program=${GRID_PROGRAM:-$program}
        [ -f "$program/grid.dll" ] || { echo "$program/grid.dll does not exist. Build Grid, or set GRID_PROGRAM." >&2; exit 1; }
        grid() { dotnet "$program/grid.dll" "$@" --config {{ClusterFiles.Administrator}}/silo.json; }
        """;

    /// <summary>Returns a command that runs a script as root on a host. It passes on its standard input, so sudo cannot prompt.</summary>
    public static string AsRootOn(string host, string script)
    {
        string withPaths = $$"""
            cd /
            program="${DESTDIR:-}/opt/grid" settings="${DESTDIR:-}/etc/grid" units="${DESTDIR:-}/etc/systemd/system"
            {{script}}
            """;
        string remote = $"""$([ "$(id -u)" = 0 ] || echo sudo -n) sh -euc {ToolName.Quote(withPaths)}""";
        return $"ssh -oConnectTimeout=30 -oServerAliveInterval=30 {host} {ToolName.Quote(remote)}";
    }

    public static string UnitHasNotExited(string unit) => $"""[ "$(systemctl show --property NRestarts --value {unit})" = 0 ]""";

    public static string ContainerHasNotExited(string service) =>
        $$$"""[ "$(docker inspect --format '{{.RestartCount}}' "$(docker compose ps --all --quiet {{{service}}})")" = 0 ]""";

    /// <summary>Returns a command that builds this version's image if it is missing, and fails if another one is.</summary>
    public static string EnsureImage(string image)
    {
        string advice = $"Run this in a clone of that version of Grid first: docker build -f {Dockerfile} -t {image} .";
        string build = image == ServiceFiles.Image && FindClone() is { } clone
            ? $"docker build -f {ToolName.Quote(Path.Combine(clone, Dockerfile))} -t {image} {ToolName.Quote(clone)} >&2"
            : $"{{ echo {ToolName.Quote(advice)} >&2; exit 1; }}";
        return $"docker image inspect {ToolName.Quote(image)} >/dev/null 2>&1 ||\n  {build}";
    }

    private static string StartProcesses(ClusterDirectory cluster) => $$"""
        {{Header("Starts the silos that are not running, as background processes on this machine.")}}
        {{ToolOf(cluster)}}
        {{ProcessFunctions}}
        check_silos() {
          for silo in {{FoldersOf(cluster)}}; do
            is_running $silo || { echo "A silo has exited. The end of $PWD/$silo/log:"; tail -n 10 $silo/log; exit 1; } >&2
          done
        }

        for silo in {{FoldersOf(cluster)}}; do
          start_silo $silo
        done
        {{WaitUntilReady("$PWD/silos/*/log", "check_silos; sleep 1")}}
        """;

    private static string StartServices(ClusterDirectory cluster) => $$"""
        {{Header("Installs and starts the silo on each host. It needs ssh access as root or as a user of sudo.")}}
        {{ToolOf(cluster)}}

        for host in {{HostsOf(cluster)}}; do
          echo "Installing on $host."
          folder=silos/$(echo $host | tr : _)
          copy=$(tar -C $folder -cf - . | ssh $host 'copy=$(mktemp -d) && tar -C "$copy" -xof - && echo "$copy"' | tail -n 1)
          [ -n "$copy" ] || { echo "Failed to copy the files to $host with ssh." >&2; exit 1; }
          tar -C "$program" -czf - . | ssh $host "mkdir '$copy/program' && tar -C '$copy/program' -xzof - || { rm -rf '$copy'; false; }"
          ssh -qt $host "sh '$copy/install'; status=\$?; rm -rf '$copy'; exit \$status"
        done
        {{WaitUntilReady("'journalctl -u grid' on the hosts")}}
        """;

    private static string StartContainers(ClusterDirectory cluster) => $"""
        {Header("Builds the image if it is missing, and starts the containers.")}
        {ToolOf(cluster)}

        {EnsureImage(cluster.Manifest.Program)}
        for settings in {FoldersOf(cluster)}; do
          {RecordFirstSettings}
        done
        docker compose up --detach --no-recreate {HostsOf(cluster)}
        {WaitUntilReady("'docker compose logs' in $PWD")}
        """;

    private static string WaitUntilReady(string logs, string pause = "sleep 1") => $$"""

        echo "Waiting for the cluster."
        attempts=0
        until report=$(grid doctor --allow-warnings 2>&1); do
          attempts=$((attempts + 1))
          [ $attempts -lt 30 ] || { printf '%s\n' "$report" "The cluster is not ready. See {{logs}}." >&2; exit 1; }
          {{pause}}
        done
        echo "The cluster is ready."
        """;

    private static string HostsOf(ClusterDirectory cluster) => string.Join(' ', cluster.Silos.Select(static silo => silo.Host));

    private static string FoldersOf(ClusterDirectory cluster) =>
        string.Join(' ', cluster.Silos.Select(static silo => $"{ClusterDirectory.SilosFolder}/{ClusterPlan.FolderOf(silo.Host)}"));

    /// <summary>Returns the clone in which this program was built, or null.</summary>
    private static string? FindClone()
    {
        DirectoryInfo? folder = new(AppContext.BaseDirectory);
        while (folder is not null && !File.Exists(Path.Combine(folder.FullName, Dockerfile)))
            folder = folder.Parent;
        return folder?.FullName;
    }
}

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

    private const string Dockerfile = "deploy/docker/Dockerfile";

    /// <summary>A process ID can be reused, so the command line must also match.</summary>
    private const string IsRunning = """
        is_running() {
          [ -f "silos/$1/pid" ] && ps -ww -o args= -p "$(cat "silos/$1/pid")" | grep -qF "$PWD/silos/$1/silo.json"
        }
        """;

    private static string LocalTool => $$"""
        program={{ToolName.Quote(Path.TrimEndingDirectorySeparator(AppContext.BaseDirectory))}}
        [ -f "$program/grid.dll" ] || { echo "$program/grid.dll does not exist. Build Grid, or correct the path in $PWD/start." >&2; exit 1; }
        grid() { dotnet "$program/grid.dll" "$@" --config {{ClusterFiles.Administrator}}/silo.json; }
        """;

    /// <summary>Returns the script that starts all silos and waits until the cluster serves requests.</summary>
    public static string Start(ClusterPlan plan) => plan.Runner switch
    {
        SiloRunner.Systemd => StartServices(plan),
        SiloRunner.Compose => StartContainers(),
        _ => StartProcesses(plan),
    };

    /// <summary>Returns the script that stops the processes of <see cref="SiloRunner.Script"/>.</summary>
    public static string Stop(ClusterPlan plan) => $$"""
        {{Header("Stops the silos. Their data stays on disk.")}}
        {{IsRunning}}

        for silo in {{FoldersOf(plan)}}; do
          if is_running $silo; then kill "$(cat silos/$silo/pid)"; fi
        done
        seconds=0
        for silo in {{FoldersOf(plan)}}; do
          while is_running $silo; do
            seconds=$((seconds + 1))
            [ $seconds -le {{ClusterFiles.StopSeconds}} ] || { echo "$silo has not stopped. See $PWD/silos/$silo/log." >&2; exit 1; }
            sleep 1
          done
        done
        echo "The cluster has stopped."
        """;

    private static string StartProcesses(ClusterPlan plan) => $$"""
        {{Header("Starts the silos that are not running, as background processes on this machine.")}}
        {{LocalTool}}
        {{IsRunning}}
        check_silos() {
          for silo in {{FoldersOf(plan)}}; do
            is_running $silo || { echo "$silo has exited. The end of $PWD/silos/$silo/log:"; tail -n 10 silos/$silo/log; exit 1; } >&2
          done
        }

        for silo in {{FoldersOf(plan)}}; do
          is_running $silo && continue
          (cd silos/$silo && exec nohup dotnet "$program/grid.dll" serve --config "$PWD/silo.json") >>silos/$silo/log 2>&1 </dev/null &
          echo $! >silos/$silo/pid
        done
        {{WaitUntilReady("$PWD/silos/*/log", "check_silos; sleep 1")}}
        """;

    private static string StartServices(ClusterPlan plan) => $$"""
        {{Header("Installs and starts the silo on each host. It needs ssh access as root or as a user of sudo.")}}
        {{LocalTool}}

        for host in {{string.Join(' ', plan.Hosts)}}; do
          echo "Installing on $host."
          folder=silos/$(echo $host | tr : _)
          copy=$(tar -C $folder -cf - . | ssh $host 'copy=$(mktemp -d) && tar -C "$copy" -xof - && echo "$copy"' | tail -n 1)
          [ -n "$copy" ] || { echo "Failed to copy the files to $host with ssh." >&2; exit 1; }
          tar -C "$program" -czf - . | ssh $host "mkdir '$copy/program' && tar -C '$copy/program' -xzof - || { rm -rf '$copy'; false; }"
          ssh -qt $host "sh '$copy/install'; status=\$?; rm -rf '$copy'; exit \$status"
        done
        {{WaitUntilReady("'journalctl -u grid' on the hosts")}}
        """;

    private static string StartContainers()
    {
        string build = FindClone() is { } clone
            ? $"docker build -f {ToolName.Quote(Path.Combine(clone, Dockerfile))} -t {ServiceFiles.Image} {ToolName.Quote(clone)}"
            : $"{{ echo 'Run this in a clone of Grid first: docker build -f {Dockerfile} -t {ServiceFiles.Image} .' >&2; exit 1; }}";
        return $$"""
            {{Header("Builds the image if it is missing, and starts the containers.")}}
            grid() { docker compose run --rm -T {{ClusterFiles.Administrator}} "$@"; }

            docker image inspect {{ServiceFiles.Image}} >/dev/null 2>&1 ||
              {{build}}
            docker compose up --detach
            {{WaitUntilReady("'docker compose logs' in $PWD")}}
            """;
    }

    private static string Header(string purpose) => $"""
        #!/bin/sh
        # {purpose}
        set -eu
        CDPATH='' cd -P "$(dirname "$0")"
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

    private static string FoldersOf(ClusterPlan plan) => string.Join(' ', plan.Hosts.Select(ClusterPlan.FolderOf));

    /// <summary>Returns the clone in which this program was built, or null.</summary>
    private static string? FindClone()
    {
        DirectoryInfo? folder = new(AppContext.BaseDirectory);
        while (folder is not null && !File.Exists(Path.Combine(folder.FullName, Dockerfile)))
            folder = folder.Parent;
        return folder?.FullName;
    }
}

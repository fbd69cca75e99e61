using Grid.Server.Configuration;
using Grid.Server.Formatting;
using Grid.Server.Installation.Programs;

namespace Grid.Server.Installation;

/// <summary>Generates the script that runs the <see cref="Installer"/> on a host, in a copy of its silo's directory.</summary>
/// <remarks>The script contains the installer, because a caller may copy only the files that version 0.5.0 had in that directory.</remarks>
internal static class InstallScript
{
    public static GeneratedFile Generate(PlannedSilo silo)
    {
        string script = $$"""
            #!/bin/sh
            # Installs this directory's silo as the systemd service "grid" and starts it. Files that are already installed are kept.
            # The subdirectory "program" must hold grid.dll and its libraries. 'grid cluster' regenerates this file.
            set -eu
            fail() { echo "$*" >&2; exit 1; }
            [ "$(id -u)" = 0 ] || exec sudo sh "$0"
            [ -z "${DESTDIR:-}" ] || fail "This script installs only on the host that runs it. Unset DESTDIR."
            CDPATH='' cd -P "$(dirname "$0")"

            installer={{UserShell.Posix.Quote(Installer.ReadScript())}}
            run() { sh -c "$installer" installer.sh "$1" >/dev/null; }

            files="{{ServerConfiguration.FileName}} silo.crt silo.key ca.crt {{ServiceFiles.UnitName}}"
            for file in $files program/grid.dll; do
                [ -f $file ] || fail "$PWD/$file does not exist."
            done

            # A pipeline hides the failure of tar, which would leave an incomplete program.
            archive=$(mktemp)
            trap 'rm -f "$archive"' EXIT
            trap 'exit 1' HUP INT TERM
            if [ ! -e /opt/grid/grid.dll ]; then
                tar -C program -cf "$archive" .
                gzip -1 <"$archive" | run stage_program
            fi
            tar --mode=600 -chzf - $files | run check_installation
            tar --mode=600 -chzf - $files | run install
            """;
        return new GeneratedFile($"{ClusterDirectory.SilosFolder}/{Path.GetFileName(silo.Folder)}/install", script, NewFiles.Executable);
    }
}

#!/bin/sh
# The installer. 'grid cluster' sends it to a host with each operation, and it runs there as root: installer.sh OPERATION [ARGUMENT...]
#
# It is POSIX shell because it must run before the host has a .NET runtime, and on hosts with any version of Grid. Every operation is safe
# to repeat. Files arrive on standard input as a tar.gz archive, whose checksum reveals a lost connection.
set -eu
umask 022
cd /
export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin

program=/opt/grid
staged=/opt/grid.new
link=/usr/local/bin/grid
settings=/etc/grid
units=/etc/systemd/system
check_unit=/run/systemd/system/grid-check.service

# Secrets stay here until they are installed. /run is in memory, so a crash of the host leaves none behind.
work=/run/grid-installer
received=$work/received

fail() {
    echo "$*" >&2
    exit 1
}

clean_up() {
    rm -rf $work $check_unit $settings/candidate.json $settings/.incoming /etc/.grid-incoming
}

create_user() {
    groupadd --system --force grid
    useradd --system --gid grid --home-dir /var/lib/grid --shell /usr/sbin/nologin grid
}

is_empty() {
    [ -z "$(ls -A "$1" 2>/dev/null)" ]
}

expect_replaceable() {
    ! mountpoint -q "$1" || fail "$1 is a mount point, so the installer cannot replace it. Mount the volume elsewhere."
}

# A partial copy would keep the disk full, and a running silo may share that disk.
unpack_staged() {
    errors=$(tar -C $staged "$@" -xzof - 2>&1) && return
    rm -rf $staged
    echo "$errors" | head -n 3 >&2
    fail "Failed to unpack into $staged. Check the free disk space, and that the archive is complete."
}

receive_files() {
    id grid >/dev/null 2>&1 || create_user
    mkdir -p -m 711 $work
    mkdir -m 700 $received
    tar -C $received -xzof -
}

# Moves a received file into the silo's settings atomically.
place_file() {
    install -m 600 -o grid -g "$(id -g grid)" "$received/$1" $settings/.incoming
    sync $settings/.incoming
    mv -T $settings/.incoming "$settings/$1"
}

# Replaces a directory with the received files.
place_directory() {
    cp -a $received /etc/.grid-incoming
    chown -R grid: /etc/.grid-incoming
    sync -f /etc/.grid-incoming
    rm -rf "$1"
    mv /etc/.grid-incoming "$1"
}

find_dotnet() {
    for dotnet in "$(command -v dotnet)" /usr/share/dotnet/dotnet /usr/lib/dotnet/dotnet /usr/lib64/dotnet/dotnet /opt/dotnet/dotnet; do
        if "$dotnet" --list-runtimes 2>/dev/null | grep -q '^Microsoft.AspNetCore.App [1-9][0-9]\.'; then
            echo "$dotnet"
            return
        fi
    done
    return 1
}

# Makes DIRECTORY/grid start the program. Unless it is self-contained, its own executable can be for the operator's platform.
write_launcher() {
    if [ -e "$1/libcoreclr.so" ]; then
        chmod 755 "$1/grid"
        [ ! -e "$1/Grid.Harness" ] || chmod 755 "$1/Grid.Harness"
        return
    fi
    runtime='$here/dotnet/dotnet'
    [ -e "$1/dotnet" ] || runtime=$(find_dotnet) || fail "This host lacks the ASP.NET Core runtime 10 or later."
    cat >"$1/.grid" <<END
#!/bin/sh
here=\$(dirname "\$(readlink -f "\$0")")
exec "$runtime" "\$here/grid.dll" "\$@"
END
    chmod 755 "$1/.grid"
    mv "$1/.grid" "$1/grid"
}

# Completes an installation, including one that an earlier version has made.
integrate() {
    write_launcher $program
    # The service does not need the link, and /usr can be read-only.
    mkdir -p "${link%/*}" || true
    [ -e $link ] || ln -sf $program/grid $link || true
    mkdir -p $units/grid.service.d
    cat >$units/grid.service.d/10-grid-boot.conf <<END
# 'grid cluster' regenerates this file. A silo becomes ready only with its peers, so the boot must not wait for it.
# These are the default dependencies of a service, except that multi-user.target is not ordered after it.
[Unit]
DefaultDependencies=no
Requires=sysinit.target
After=sysinit.target basic.target
Conflicts=shutdown.target
Before=shutdown.target
END
    systemctl daemon-reload
}

print_unit() {
    if [ -e $units/grid.service ]; then
        systemctl cat grid
    else
        cat $received/grid.service $units/grid.service.d/*.conf 2>/dev/null || true
    fi
}

# validate PROGRAM SETTINGS: runs 'grid config check' in a copy of the silo's unit, with its user, environment and restrictions.
validate() {
    write_launcher "$1"
    mkdir -p -m 711 $work
    install -m 600 /dev/null $work/log
    install -m 600 /dev/null $check_unit
    print_unit | sed -n '/^\[/h; G; /\n\[Service\]/P' >$check_unit
    [ -s $check_unit ] || fail "Failed to read grid.service. Check it with 'systemctl cat grid'."
    cat >>$check_unit <<END
Type=oneshot
Restart=no
RemainAfterExit=no
TimeoutStartSec=600
RuntimeDirectoryPreserve=yes
ExecStartPre=
ExecStartPost=
ExecStop=
ExecStopPost=
ExecStart=
ExecStart=$1/grid config check --config $2
# The settings are valid, with warnings.
SuccessExitStatus=4
StandardOutput=file:$work/log
StandardError=inherit
END
    systemctl daemon-reload
    systemctl start grid-check 2>$work/errors && return
    systemctl reset-failed grid-check || true
    [ -s $work/log ] || fail "$(cat $work/errors)"
    fail "$(cat $work/log)"
}

# A silo becomes ready only when other hosts run too, so this does not wait. The reset also clears the count of restarts.
start_unit() {
    systemctl reset-failed "$1" 2>/dev/null || true
    systemctl start --no-block "$1"
}

if_installed() {
    unit=$1
    shift
    [ ! -e "$units/$unit.service" ] || systemctl "$@" "$unit"
}

# Prints the processor, followed by "dotnet" if the host has a runtime and by "installed" if it has the program.
do_probe() {
    uname -m
    ! find_dotnet >/dev/null || echo dotnet
    [ ! -e $program/grid.dll ] || echo installed
}

do_read() {
    [ ! -e "$settings/$1" ] || cat "$settings/$1"
}

do_write() {
    receive_files
    place_file "$1"
}

do_delete() {
    rm -f "$settings/$1"
}

do_export_program() {
    tar -C $program --exclude=./dotnet -cf - . | gzip -1
}

do_stage_program() {
    expect_replaceable $program
    rm -rf $staged
    mkdir -p $staged
    unpack_staged --strip-components=1
    chmod -R u=rwX,go=rX $staged
}

do_stage_runtime() {
    unpack_staged
    chmod 755 $staged/dotnet/dotnet
    chmod -R u=rwX,go=rX $staged
}

do_check_program() {
    validate $staged $settings/silo.json
}

# The candidate must be beside the installed settings, because their paths are relative.
do_check_settings() {
    do_write candidate.json
    validate $program $settings/candidate.json
}

do_check_installation() {
    receive_files
    checked=$program
    if [ ! -e $program/grid.dll ]; then
        is_empty $program || fail "$program contains other files. Move them away."
        checked=$staged
    fi
    if ! is_empty $settings; then
        [ -e $settings/ca.crt ] || fail "$settings contains other files. Move them away."
        tr -d '\r' <$received/ca.crt >$work/ca.crt
        tr -d '\r' <$settings/ca.crt | cmp -s - $work/ca.crt || fail "$settings belongs to another cluster."
        validate $checked $settings/silo.json
    else
        expect_replaceable $settings
        cp -a $received $work/settings
        chown -R grid: $work/settings
        validate $checked $work/settings/silo.json
    fi
}

# Keeps the parts that are already installed.
do_install() {
    receive_files
    if [ ! -e $program/grid.dll ]; then
        sync -f $staged
        mv -T $staged $program
    fi
    [ -e $units/grid.service ] || install -m 644 $received/grid.service $units
    integrate
    systemctl enable grid
    if is_empty $settings; then
        rm $received/grid.service
        cp -p $received/silo.json $received/applied.json
        place_directory $settings
    fi
    start_unit grid
}

do_restart() {
    systemctl stop grid
    start_unit grid
}

do_stop() {
    if_installed grid-backup stop
    if_installed grid stop
}

# A process loads its libraries lazily, so the files must not change while it runs.
do_upgrade() {
    sync -f $staged/grid.dll
    do_stop
    if [ -e $program ]; then
        rm -rf $program.previous
        mv $program $program.previous
    fi
    mv $staged $program
    integrate
    start_unit grid
    if_installed grid-backup start --no-block
}

# install_backup [DIRECTORY]: restarts the backup with the received files, and prints the time at which its log begins.
do_install_backup() {
    receive_files
    write_launcher $program
    [ $# = 0 ] || [ -e "$1" ] || install -d -m 700 -o grid -g "$(id -g grid)" "$1"
    install -m 644 $received/grid-backup.service $units
    systemctl daemon-reload
    systemctl stop grid-backup
    place_directory $settings-backup
    systemctl enable grid-backup >&2
    date +%s
    start_unit grid-backup
}

# log UNIT SINCE: prints the number of times that the process has exited, and then the end of its log.
do_log() {
    systemctl show --property NRestarts --value "$1"
    journalctl --unit "$1" --since "@$2" --no-pager --output cat --reverse | head -n 200 | tac
}

do_uninstall() {
    if_installed grid-backup disable --now
    if_installed grid disable --now
    rm -f $units/grid-backup.service $units/grid.service $units/grid.service.d/10-grid-boot.conf
    systemctl daemon-reload
    [ "$(readlink $link)" != $program/grid ] || rm $link || true
    rm -rf $settings $settings-backup $program $staged $program.previous
}

[ -d /run/systemd/system ] || fail "This host does not run Linux with systemd."
for tool in cmp flock gzip tar useradd; do
    command -v $tool >/dev/null || fail "Install the program '$tool' on this host."
done

# The operation of an interrupted command can still be running.
(umask 077 && : >>$work.lock)
exec 9>>$work.lock
flock -w 600 9 || fail "Another 'grid cluster' command is changing this host."
clean_up
trap clean_up EXIT
trap 'exit 1' HUP INT PIPE TERM

# This line separates the result from the output of login scripts.
echo '--- grid ---'
operation=$1
shift
"do_$operation" "$@"

using Grid.Server.Commands.Init;
using Grid.Server.Terminals;

namespace Grid.Server.Commands.Rollouts;

/// <summary>A machine that runs its silo as a systemd service, and is reached through ssh.</summary>
internal sealed class SystemdHost(Shell shell, PlannedSilo silo) : ScriptedHost(shell, silo)
{
    protected override string CheckScript => $"""dotnet "$program/grid.dll" config check --config "$settings/{Candidate}" """;

    protected override string GrantScript => """chown grid: "$file" """;

    protected override string ExitLogScript =>
        $"{StartScripts.UnitHasNotExited("grid")} || journalctl --unit grid --lines 15 --no-pager --output cat";

    protected override string UninstallScript => """
        for service in grid-backup grid; do
          [ ! -e "$units/$service.service" ] || systemctl disable --now $service
          rm -f "$units/$service.service"
        done
        systemctl daemon-reload
        rm -rf "$settings" "$settings-backup" "$program" "$program.new" "$program.previous"
        """;

    public override Task InstallAsync(PlannedSilo model)
    {
        const string ReceiveFiles = """
            rm -rf "$program.new"
            mkdir -p "$program.new/program"
            chmod 700 "$program.new"
            tar -C "$program.new" -xof -
            """;
        const string Install = """
            trap 'rm -rf "$program.new"' EXIT
            tar -C "$program.new/program" -xzof -
            sh "$program.new/install"
            """;
        return RunLocallyAsync("install the silo", $"""
            tar -C {Folder} -cf - . | {OnHost(ReceiveFiles)}
            {StartScripts.AsRootOn(model.Host, """tar -C "$program" -czf - .""")} | {OnHost(Install)}
            """);
    }

    public override Task StageAsync(string program)
    {
        const string Receive = $"""
            rm -rf "$program.new"
            mkdir "$program.new"
            tar -C "$program.new" -xzof -
            chmod -R u=rwX,go=rX "$program.new"
            dotnet "$program.new/grid.dll" config check --config "$settings/silo.json" {AllowWarnings}
            """;
        return RunLocallyAsync("prepare the new program", $"tar -C {ToolName.Quote(program)} -czf - . | {OnHost(Receive)}");
    }

    public override Task RestartAsync(bool usesStagedProgram)
    {
        // A process loads its libraries lazily, so the files must not change while it runs.
        const string Replace = """
            [ ! -e "$units/grid-backup.service" ] || systemctl stop grid-backup
            [ ! -e "$program" ] || { rm -rf "$program.previous"; mv "$program" "$program.previous"; }
            mv "$program.new" "$program"
            [ ! -e "$units/grid-backup.service" ] || systemctl start --no-block grid-backup
            """;
        return RunAsync("restart the silo", $"""
            systemctl stop grid
            {(usesStagedProgram ? Replace : "")}
            systemctl reset-failed grid || true
            systemctl start --no-block grid
            """);
    }

    protected override string OnHost(string script) => StartScripts.AsRootOn(Host, script);
}

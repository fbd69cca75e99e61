using Grid.Server.Commands.Init;
using Grid.Server.Terminals;

namespace Grid.Server.Commands.Rollouts;

/// <summary>A silo that runs as a Compose service, which mounts its part of the cluster's directory.</summary>
internal sealed class ComposeHost(Shell shell, PlannedSilo silo) : ScriptedHost(shell, silo)
{
    protected override string CheckScript => CheckScriptOf(Candidate);

    protected override string ExitLogScript => $"{StartScripts.ContainerHasNotExited(Host)} || docker compose logs --tail 15 {Host}";

    protected override string UninstallScript => $"docker compose rm --stop --force {Host}";

    public override Task InstallAsync(PlannedSilo model) =>
        RunAsync("start the silo", $"{StartScripts.RecordFirstSettings}\ndocker compose up --detach {Host}");

    public override Task StageAsync(string program) =>
        RunAsync("prepare the new image", $"GRID_IMAGE={ToolName.Quote(program)} {CheckScriptOf("silo.json")} {AllowWarnings}");

    public override Task RestartAsync(bool usesStagedProgram) =>
        RunAsync("restart the silo", $"docker compose up --detach --force-recreate {Host}");

    /// <summary>The name of a stopped service does not resolve, so the check gets a placeholder address, which it never contacts.</summary>
    private string CheckScriptOf(string file) =>
        $"docker compose run --rm -T {Host} config check --config /etc/grid/{file} --Silo:Address=192.0.2.1";
}

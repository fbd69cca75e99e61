using Grid.Server.Commands.Init;
using Grid.Server.Terminals;

namespace Grid.Server.Commands.Rollouts;

/// <summary>A silo that runs as a background process on this machine, directly from the cluster's directory.</summary>
internal sealed class ProcessHost(Shell shell, PlannedSilo silo, string currentProgram) : ScriptedHost(shell, silo)
{
    protected override string CheckScript => $"""dotnet "$program/grid.dll" config check --config $settings/{Candidate}""";

    protected override string ExitLogScript => "is_running $settings || tail -n 15 $settings/log";

    protected override string UninstallScript => "stop_all $settings";

    public override Task InstallAsync(PlannedSilo model) => RunAsync("start the silo", "start_silo $settings");

    public override Task StageAsync(string program) => RunAsync(
        "prepare the new program", $"dotnet {ToolName.Quote(program)}/grid.dll config check --config $settings/silo.json {AllowWarnings}");

    public override Task RestartAsync(bool usesStagedProgram) => RunAsync("restart the silo", "stop_all $settings; start_silo $settings");

    protected override string OnHost(string script) =>
        base.OnHost($"program={ToolName.Quote(currentProgram)}\n{StartScripts.ProcessFunctions}\n{script}");
}

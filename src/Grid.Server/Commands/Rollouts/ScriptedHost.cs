using System.Text;
using Grid.Server.Commands.Init;

namespace Grid.Server.Commands.Rollouts;

/// <summary>Controls a silo with shell scripts, in which <c>$settings</c> is the directory of its installed settings.</summary>
internal abstract class ScriptedHost(Shell shell, PlannedSilo silo) : ISiloHost
{
    /// <summary>Follows a <c>grid config check</c>, and accepts warnings.</summary>
    protected const string AllowWarnings = ">/dev/null || [ $? = 4 ]";

    /// <summary>The settings that <see cref="CheckScript"/> validates.</summary>
    protected const string Candidate = "candidate.json";

    /// <summary>Separates a result from the text that a login script prints.</summary>
    private const string Marker = "--- grid ---";

    protected string Host => silo.Host;

    /// <summary>The silo's directory, relative to the cluster's.</summary>
    protected string Folder => $"{ClusterDirectory.SilosFolder}/{ClusterPlan.FolderOf(Host)}";

    protected abstract string CheckScript { get; }

    protected abstract string ExitLogScript { get; }

    protected abstract string UninstallScript { get; }

    /// <summary>Lets the silo read <c>$file</c>.</summary>
    protected virtual string GrantScript => "";

    public static ISiloHost Create(Shell shell, ClusterDirectory cluster, PlannedSilo silo) => cluster.Runner switch
    {
        SiloRunner.Systemd => new SystemdHost(shell, silo),
        SiloRunner.Compose => new ComposeHost(shell, silo),
        _ => new ProcessHost(shell, silo, cluster.Manifest.Program),
    };

    public async Task<string?> ReadAsync(string file) =>
        await RunAsync($"read {file}", $"""[ ! -e "$settings/{file}" ] || cat "$settings/{file}" """) is { Length: > 0 } text
            ? text.TrimStart('\uFEFF')
            : null;

    public Task WriteAsync(string file, string? text) => text is null
        ? RunAsync($"delete {file}", $"""rm -f "$settings/{file}" """)
        : RunAsync($"write {file}", WriteScript(file, text), text);

    public Task CheckAsync(string settings) => RunAsync(
        "validate the settings",
        $"""
        trap 'rm -f "$settings/{Candidate}"' EXIT
        {WriteScript(Candidate, settings)}
        {CheckScript} {AllowWarnings}
        """,
        settings);

    public Task<string> ReadExitLogAsync() => RunAsync("check the silo", ExitLogScript);

    public Task UninstallAsync() => RunAsync("uninstall the silo", UninstallScript);

    public abstract Task InstallAsync(PlannedSilo model);

    public abstract Task StageAsync(string program);

    public abstract Task RestartAsync(bool usesStagedProgram);

    /// <summary>Returns the local command that runs a script on the host.</summary>
    protected virtual string OnHost(string script) => $"settings={Folder}\n{script}";

    protected Task<string> RunLocallyAsync(string purpose, string script, string input = "") =>
        shell.RunAsync($"{purpose} on {Host}", script, input);

    protected async Task<string> RunAsync(string purpose, string script, string input = "") =>
        (await RunLocallyAsync(purpose, OnHost($"printf %s '{Marker}'\n{script}"), input)).Split(Marker, 2)[^1];

    /// <summary>A lost connection looks like the end of the input, so the script checks the length.</summary>
    private string WriteScript(string file, string text) => $"""
        file="$settings/{file}.new"
        (umask 077 && cat >"$file")
        [ $(wc -c <"$file") -eq {Encoding.UTF8.GetByteCount(text)} ]
        {GrantScript}
        mv "$file" "$settings/{file}"
        """;
}

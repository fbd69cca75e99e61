using Grid.Server.Formatting;
using Grid.Server.Installation.Programs;

namespace Grid.Server.Installation;

/// <summary>Generates the scripts of a cluster's directory, which are shortcuts for <c>grid cluster</c> commands.</summary>
internal static class StartScripts
{
    /// <summary>Returns a script, and on Windows also its batch file. They run this tool or, if it is gone, the one on the PATH.</summary>
    /// <param name="name">The path in the cluster's directory.</param>
    /// <param name="command">The subcommand of <c>grid cluster</c>.</param>
    public static IEnumerable<GeneratedFile> Generate(string name, string command)
    {
        string[] tool = ProgramBuild.CommandOf(AppContext.BaseDirectory);
        string assembly = Path.Combine(AppContext.BaseDirectory, "grid.dll");
        string root = name.Contains('/', StringComparison.Ordinal) ? ".." : ".";
        string script = $$"""
            #!/bin/sh
            # 'grid cluster' regenerates this file.
            set -- cluster {{command}} --directory "$(dirname "$0")/{{root}}" "$@"
            [ ! -e {{UserShell.Posix.Quote(assembly)}} ] || exec {{UserShell.Posix.Command(tool)}} "$@"
            [ -z "${GRID_PROGRAM:-}" ] || exec dotnet "$GRID_PROGRAM/grid.dll" "$@"
            exec grid "$@"
            """;
        yield return new GeneratedFile(name, script, NewFiles.Executable);
        if (!OperatingSystem.IsWindows())
            yield break;

        string batch = $"""
            @echo off
            rem 'grid cluster' regenerates this file.
            setlocal
            set tool=grid
            if exist {ForBatch(assembly)} set tool={string.Join(' ', tool.Select(ForBatch))}
            %tool% cluster {command} --directory "%~dp0{root}" %*
            """;
        yield return new GeneratedFile($"{name}.cmd", batch, NewFiles.Executable);
    }

    /// <summary>cmd.exe does not read batch files as UTF-8, so a variable stands for the user's name.</summary>
    private static string ForBatch(string path)
    {
        string escaped = path.Replace("%", "%%", StringComparison.Ordinal);
        if (Environment.GetEnvironmentVariable("USERPROFILE") is { Length: > 0 } profile)
            escaped = escaped.Replace(profile, "%USERPROFILE%", StringComparison.OrdinalIgnoreCase);
        return $"\"{escaped}\"";
    }
}

using System.Diagnostics;

namespace Grid.Kubernetes.Tests.Scenarios;

/// <summary>An operator's shell, in a folder with a copy of <c>deploy</c>. It has <c>kubectl</c>, <c>helm</c> and <c>grid</c>.</summary>
internal sealed class OperatorShell(EventLog log)
{
    public string Folder { get; } = Sandbox.Work("operator");

    /// <summary>Discards the files and edits of earlier scenarios.</summary>
    public Task ResetAsync() => Command.RunAsync("sh", "-ec", "rm -rf \"$0\"/*; cp -r \"$1\" \"$0\"", Folder, Repository.PathOf("deploy"));

    /// <summary>Runs commands that must succeed, and returns the output of the last.</summary>
    public async Task<string> RunAsync(params string[] commands)
    {
        string output = "";
        foreach (string command in commands)
        {
            CommandResult result = await TryRunAsync(command);
            output = result.ExitCode == 0
                ? result.Output
                : throw new InvalidOperationException($"'{command}' exited with code {result.ExitCode}:\n{result.Output}{result.Errors}");
        }

        return output;
    }

    public async Task<CommandResult> TryRunAsync(string command)
    {
        ProcessStartInfo start = new("bash", ["-euo", "pipefail", "-c", command]) { WorkingDirectory = Folder };
        start.Environment["PATH"] = $"{Sandbox.Build}:{start.Environment["PATH"]}";
        log.Write($"$ {command}");
        CommandResult result = await Command.TryRunAsync(start);
        log.Write($"exit code {result.ExitCode}\n{result.Output}{result.Errors}".TrimEnd());
        return result;
    }

    /// <summary>Replaces text in a file, which must contain it.</summary>
    public void Edit(string file, string oldText, string newText)
    {
        string path = Path.Combine(Folder, file), text = File.ReadAllText(path);
        if (!text.Contains(oldText, StringComparison.Ordinal))
            throw new InvalidOperationException($"{file} does not contain '{oldText}'.");
        File.WriteAllText(path, text.Replace(oldText, newText, StringComparison.Ordinal));
    }
}

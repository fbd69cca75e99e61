namespace Grid.Server.Formatting;

/// <summary>Determines how to invoke this program from the user's shell, so that commands in messages work as printed.</summary>
internal static class ToolName
{
    private const string Short = "grid";

    /// <summary>The command that starts the current program.</summary>
    public static string Current { get; } = Of(
        Environment.ProcessPath,
        Environment.GetCommandLineArgs()[0],
        Environment.CurrentDirectory,
        Environment.GetEnvironmentVariable("PATH") ?? "",
        UserShell.Current);

    /// <summary>Returns the shortest command that starts the program.</summary>
    /// <param name="binary">The path of the executable.</param>
    /// <param name="assembly">The path of the entry assembly, used if the executable is <c>dotnet</c>.</param>
    /// <param name="directory">The shell's working directory.</param>
    /// <param name="path">The shell's <c>PATH</c>.</param>
    /// <param name="shell">The shell.</param>
    internal static string Of(string? binary, string assembly, string directory, string path, UserShell shell)
    {
        if (binary is null)
            return Short;
        bool isFound = path.Split(Path.PathSeparator, StringSplitOptions.RemoveEmptyEntries)
            .Select(folder => Path.Combine(folder, Path.GetFileName(binary)))
            .FirstOrDefault(File.Exists) is { } first && Real(first) == Real(binary);
        string name = Path.GetFileNameWithoutExtension(binary);
        string program = isFound ? name : Near(binary, directory);
        return name == "dotnet" ? shell.Command(program, Near(assembly, directory)) : shell.Command(program);
    }

    private static string Near(string file, string directory)
    {
        string near = Path.GetRelativePath(directory, file);
        if (near.StartsWith("..", StringComparison.Ordinal))
            return file;
        return near.Contains(Path.DirectorySeparatorChar) ? near : Path.Combine(".", near);
    }

    private static string Real(string file) => File.ResolveLinkTarget(file, returnFinalTarget: true)?.FullName ?? Path.GetFullPath(file);

    /// <summary>Quotes a string, if necessary, so that the user's shell treats it as one word.</summary>
    public static string Quote(string word) => UserShell.Current.Quote(word);
}

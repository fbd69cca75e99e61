namespace Grid.Server.Programs;

/// <summary>The two programs in the directory of a build, which start each other.</summary>
internal static class BundledProgram
{
    public const string Grid = "grid";
    public const string Harness = "Grid.Harness";

    /// <summary>Returns the words that start a program of the running build.</summary>
    /// <exception cref="CommandException">One of its files is missing.</exception>
    public static string[] Find(string name)
    {
        string directory = Path.TrimEndingDirectorySeparator(AppContext.BaseDirectory);
        string[] files = [$"{name}.dll", $"{name}.deps.json", $"{name}.runtimeconfig.json"];
        if (Array.Find(files, file => !File.Exists(Path.Combine(directory, file))) is { } missing)
        {
            string advice = "Install Grid again, or copy all files of its directory.";
            throw new CommandException(ExitCode.Failed, $"this command needs {missing}, which is missing in {directory}. {advice}");
        }

        return CommandOf(directory, name);
    }

    /// <summary>Returns the words that start a program of the build in a directory.</summary>
    /// <remarks>Unless the build is self-contained, the program's own executable can be missing or for another platform.</remarks>
    public static string[] CommandOf(string directory, string name) => File.Exists(Path.Combine(directory, "System.Private.CoreLib.dll"))
        ? [Path.Combine(directory, OperatingSystem.IsWindows() ? $"{name}.exe" : name)]
        : [DotnetInstallation.Executable ?? "dotnet", Path.Combine(directory, $"{name}.dll")];
}

namespace Grid.Server.Terminals;

/// <summary>Validates paths from the command line.</summary>
public static class GivenPath
{
    /// <summary>Returns the full path.</summary>
    /// <param name="path">The argument. An empty one usually comes from an unset shell variable.</param>
    /// <param name="name">The name of the option or argument.</param>
    /// <exception cref="CommandException">The path is empty.</exception>
    public static string Full(string path, string name) =>
        path.Length > 0 ? Path.GetFullPath(path) : throw new CommandException(ExitCode.Usage,
            $"{name} is empty; expected a path. Check for an unset shell variable.");
}

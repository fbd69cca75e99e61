namespace Grid.Server.Serving;

/// <summary>Detects output that goes to systemd's journal, which reads the priority from the start of each line.</summary>
internal static class SystemdJournal
{
    public static bool HasStandardOutput => IsConnected(descriptor: 1);

    /// <summary>Gives each line of a message for standard error the priority of an error, if the journal receives it.</summary>
    public static string AsError(string message) => WithPriority("<3>", message);

    /// <summary>Writes a note of a long-running command to standard error. One that is labeled as a warning gets that priority.</summary>
    public static void Note(string text) =>
        Console.Error.WriteLine(WithPriority(text.Contains("warning: ", StringComparison.Ordinal) ? "<4>" : "<6>", $"grid: {text}"));

    private static string WithPriority(string prefix, string message) =>
        IsConnected(descriptor: 2) ? prefix + message.ReplaceLineEndings($"\n{prefix}") : message;

    /// <summary>Terminals and processes with redirected output inherit the variable too, so it must name the actual socket.</summary>
    private static bool IsConnected(int descriptor) => Environment.GetEnvironmentVariable("JOURNAL_STREAM")?.Split(':') is [_, string inode]
        && new FileInfo($"/proc/self/fd/{descriptor}").LinkTarget == $"socket:[{inode}]";
}

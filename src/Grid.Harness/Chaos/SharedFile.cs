namespace Grid.Harness.Chaos;

/// <summary>Reads the files to which the processes of a run append.</summary>
internal static class SharedFile
{
    /// <summary>Omits a last line that its process is still writing, or was writing when it was killed.</summary>
    public static string[] ReadCompleteLines(string path)
    {
        using StreamReader reader = new(new FileStream(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite));
        return reader.ReadToEnd().Split('\n')[..^1];
    }
}

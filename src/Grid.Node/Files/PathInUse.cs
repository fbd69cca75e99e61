namespace Grid.Node.Files;

/// <summary>
/// Remembers which file or directory a path named when it was opened. Writes to an open file succeed even after the file was deleted,
/// moved or mounted over, although the next process will not find them.
/// </summary>
/// <remarks>
/// Keep the file, or a file in the directory, open, so that its inode number is not reused. Windows reports no such number, but does not
/// move or replace a locked file or its directory. Thread-safe.
/// </remarks>
internal sealed class PathInUse(string path)
{
    private readonly FileStatus _opened = FileStatus.Of(path);

    /// <summary>Whether the path still names the same file or directory.</summary>
    public bool IsInPlace => FileStatus.Of(path) == _opened;

    /// <summary>Throws unless <see cref="IsInPlace"/>.</summary>
    /// <exception cref="IOException">The path names nothing, or something else.</exception>
    public void Check()
    {
        if (!IsInPlace)
            throw new IOException($"{path} was deleted, moved or mounted over while it was in use");
    }
}

namespace Grid.Replication.Disk;

/// <summary>
/// A folder on a disk that can lose power. After a power loss, unflushed data may be present, absent or partly written. The silo provides
/// the real implementation.
/// </summary>
/// <remarks>
/// All failures are reported as <see cref="IOException"/>. Calls for different files can run concurrently.
/// </remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public interface IDiskFolder
{
    /// <summary>The free bytes available to this process, or null if that is unknown.</summary>
    long? FreeBytes => null;

    /// <summary>Returns the names of all files.</summary>
    IReadOnlyList<string> List();

    /// <summary>Creates a file for appending.</summary>
    /// <exception cref="IOException">The file already exists.</exception>
    IDiskFile Create(string name);

    /// <summary>
    /// Creates a file for frequent small flushes. Zeros may follow the written data until the file is closed, and permanently after a
    /// crash.
    /// </summary>
    /// <exception cref="IOException">The file already exists.</exception>
    IDiskFile CreateLog(string name) => Create(name);

    /// <summary>Opens a file for random-access reads.</summary>
    /// <exception cref="FileNotFoundException">The file does not exist.</exception>
    Stream OpenRead(string name);

    /// <summary>Renames a file, which may be open, and replaces any file with the new name.</summary>
    void Rename(string from, string to);

    /// <summary>Deletes a file. Does nothing if the file does not exist.</summary>
    void Delete(string name);

    /// <summary>Flushes a file to disk, including data written by an earlier process.</summary>
    void Flush(string name);

    /// <summary>Flushes the directory, so that all creations, renames and deletions are durable.</summary>
    void Flush();

    /// <summary>Verifies that no other program has removed a file or the folder. Writes to an open file succeed even after that.</summary>
    internal void CheckExists(string name)
    {
    }
}

/// <summary>A file that is being written. One thread can append while another flushes.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public interface IDiskFile : IDisposable
{
    /// <summary>The number of bytes written.</summary>
    long Length { get; }

    /// <summary>Appends bytes to the file.</summary>
    void Append(ReadOnlySpan<byte> bytes);

    /// <summary>
    /// Flushes the file to disk. After a failure, the state of all data since the last flush is unknown, so abandon the file.
    /// </summary>
    void Flush();
}

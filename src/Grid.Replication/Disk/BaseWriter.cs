namespace Grid.Replication.Disk;

/// <summary>Writes a checkpoint under a temporary name and renames it once it is on disk. An incomplete checkpoint is deleted.</summary>
/// <remarks>Several writers can run concurrently with the journal, each on one thread.</remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class BaseWriter : IDisposable
{
    /// <summary>The suffix of incomplete files, which the next start deletes.</summary>
    internal const string Unfinished = ".part";

    /// <summary>The flush interval in bytes. Flushing a large checkpoint all at once would stall the journal's flushes.</summary>
    private const int FlushBytes = 16 << 20;

    /// <summary>A checkpoint leaves free space equal to its own size, up to this amount, so that it cannot stall the journal.</summary>
    private const int LeftBytesMin = 64 << 20;

    private readonly IDiskFolder _folder;
    private readonly BaseFile _of;
    private string _name;
    private IDiskFile? _file;
    private long _flushed;

    /// <summary>Starts a checkpoint.</summary>
    /// <param name="folder">The journal's folder.</param>
    /// <param name="of">The checkpoint to write. Its length is ignored.</param>
    /// <exception cref="IOException">The file cannot be created.</exception>
    public BaseWriter(IDiskFolder folder, BaseFile of)
    {
        _folder = folder;
        _of = of;
        _name = of.Name + Unfinished;
        _file = folder.Create(_name);
    }

    /// <summary>Appends bytes to the checkpoint.</summary>
    /// <exception cref="IOException">The write failed or would use space that the journal needs. Abandon the checkpoint.</exception>
    public void Append(ReadOnlySpan<byte> bytes)
    {
        long? free = _folder.FreeBytes;
        if (free - bytes.Length < Math.Min(Open.Length + bytes.Length, LeftBytesMin))
            throw new IOException($"The disk has {free:N0} bytes left, which are reserved for the journal and cannot be used for {_of.Name}.");
        Open.Append(bytes);
        if (_file!.Length - _flushed < FlushBytes)
            return;
        _file.Flush();
        _flushed = _file.Length;
    }

    /// <summary>Completes the checkpoint, and returns when the file and its name are durable.</summary>
    /// <returns>The checkpoint to pass to <see cref="CopyJournal.Begin"/>.</returns>
    /// <exception cref="IOException">The checkpoint could not be completed.</exception>
    public BaseFile Complete()
    {
        Open.Flush();
        BaseFile complete = _of with { Bytes = Open.Length };
        Open.Dispose();
        _folder.Rename(_name, complete.Name);

        // The checkpoint is incomplete until the rename is durable. If the flush fails, Dispose deletes it under the new name.
        _name = complete.Name;
        _folder.Flush();
        _file = null;
        return complete;
    }

    /// <summary>Deletes the file if it is incomplete.</summary>
    /// <exception cref="IOException">The deletion failed. The next start deletes the file.</exception>
    public void Dispose()
    {
        if (_file is null)
            return;
        _file.Dispose();
        _file = null;
        _folder.Delete(_name);
    }

    private IDiskFile Open => _file ?? throw new InvalidOperationException("The checkpoint is already complete.");
}

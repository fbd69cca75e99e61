using System.IO.Hashing;
using Grid.Replication.Log;

namespace Grid.Replication.Disk;

/// <summary>The files with one log's archived chunks. Only this process reads them, so they have no headers and are never flushed.</summary>
/// <remarks>Only <see cref="Read"/> is thread-safe.</remarks>
/// <param name="folder">The folder.</param>
/// <param name="prefix">The start of the files' names, which no other log in the folder uses.</param>
internal sealed class ArchiveFiles(IDiskFolder folder, string prefix) : IDisposable
{
    /// <summary>The size after which a new file starts.</summary>
    public const int FileBytes = 1 << 20;

    /// <summary>The disk space that is left to the journal and the checkpoints.</summary>
    private const long MinFreeBytes = 512 << 20;

    private readonly List<(string Name, long LastOffset)> _files = [];
    private volatile IDiskFolder _folder = folder;
    private IDiskFile? _open;
    private long _sequence;

    /// <summary>Writes mutations that end at <paramref name="lastOffset"/>.</summary>
    /// <exception cref="IOException">The write failed, or the disk is nearly full.</exception>
    public ArchiveEntry Append(ReadOnlySpan<byte> mutations, long lastOffset)
    {
        IDiskFile file = _open ??= Create();
        ArchiveEntry entry = new(_files[^1].Name, file.Length, XxHash3.HashToUInt64(mutations));
        try
        {
            file.Append(mutations);
        }
        catch (IOException)
        {
            Close();
            throw;
        }

        _files[^1] = (_files[^1].Name, Math.Max(_files[^1].LastOffset, lastOffset));
        if (file.Length >= FileBytes)
            Close();
        return entry;
    }

    /// <summary>Reads and verifies the mutations of an entry.</summary>
    /// <exception cref="IOException">The file is missing, unreadable or corrupt.</exception>
    public void Read(in ArchiveEntry entry, Span<byte> mutations)
    {
        using Stream stream = _folder.OpenRead(entry.File!);
        stream.Position = entry.Position;
        stream.ReadExactly(mutations);
        if (XxHash3.HashToUInt64(mutations) != entry.Checksum)
            throw new IOException($"{entry.File} is corrupt at byte {entry.Position}: checksum mismatch.");
    }

    /// <summary>Deletes the oldest files while they end before an offset.</summary>
    /// <exception cref="IOException">A deletion failed. The next call retries it.</exception>
    public void DeleteBefore(long offset)
    {
        while (_files.Count > 0 && _files[0].LastOffset < offset)
        {
            if (_files.Count == 1)
                Close();
            _folder.Delete(_files[0].Name);
            _files.RemoveAt(0);
        }
    }

    /// <summary>Abandons the files, and writes the next ones to another folder. Reads of the earlier entries fail.</summary>
    public void ContinueIn(IDiskFolder replacement)
    {
        _folder = replacement;
        _files.Clear();
        Close();
    }

    /// <summary>Closes the file that is being written.</summary>
    public void Dispose() => Close();

    private IDiskFile Create()
    {
        if (_folder.FreeBytes < MinFreeBytes)
            throw new IOException($"The disk has less than {MinFreeBytes >> 20} MiB free, which are left to the journal.");
        string name = $"{prefix}-{++_sequence}";
        IDiskFile file = _folder.Create(name);
        _files.Add((name, 0));
        return file;
    }

    private void Close()
    {
        IDiskFile? file = _open;
        _open = null;
        file?.Dispose();
    }
}

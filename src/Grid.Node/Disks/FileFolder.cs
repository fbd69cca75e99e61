using Grid.Node.Files;
using Grid.Replication.Disk;
using Microsoft.Win32.SafeHandles;

namespace Grid.Node.Disks;

/// <summary>A file system directory, opened by one writing process or any number of readers.</summary>
/// <remarks>While the path does not name the directory that was opened, operations fail, so that another directory is never changed.</remarks>
internal sealed class FileFolder : IDiskFolder, IDisposable
{
    /// <summary>The lock file, which a process keeps open while it uses the directory.</summary>
    private const string HeldFile = "held";

    private readonly FileStream? _held;
    private readonly PathInUse _directory;

    private FileFolder(string path, FileStream? held)
    {
        Path = path;
        _held = held;
        _directory = new PathInUse(path);
    }

    /// <summary>The full path.</summary>
    public string Path { get; }

    /// <summary>Whether the path still names the directory that was opened.</summary>
    public bool IsInPlace => _directory.IsInPlace;

    /// <inheritdoc/>
    public long? FreeBytes => DiskSpace.FreeBytes(Path);

    /// <summary>Locks a directory for writing, creating it if necessary.</summary>
    /// <exception cref="IOException">The directory is in use by another process or is not writable.</exception>
    public static FileFolder Open(string path) => Try(path, static path =>
    {
        string full = System.IO.Path.GetFullPath(path);
        DiskFlush.CreateDirectory(full);
        string held = System.IO.Path.Combine(full, HeldFile);
        FileFolder folder = new(full, PrivateFiles.Open(held, FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.None));
        try
        {
            folder.Flush();
        }
        catch
        {
            folder.Dispose();
            throw;
        }

        return folder;
    });

    /// <summary>Opens a directory for reading without changing it, so it may be mounted read-only.</summary>
    /// <exception cref="IOException">The directory does not exist, or a process is writing to it.</exception>
    public static FileFolder OpenToRead(string path) => Try(path, static path =>
    {
        string full = System.IO.Path.GetFullPath(path);
        string held = System.IO.Path.Combine(full, HeldFile);
        if (!Directory.Exists(full))
            throw new DirectoryNotFoundException($"{full} does not exist.");
        return new FileFolder(full, File.Exists(held) ? new FileStream(held, FileMode.Open, FileAccess.Read, FileShare.Read) : null);
    });

    /// <summary>Opens an existing directory without its lock, so another process may be changing it.</summary>
    public static FileFolder OpenUnlocked(string path) => Try(path, static path => new FileFolder(System.IO.Path.GetFullPath(path), null));

    public IReadOnlyList<string> List() =>
        Try(CheckedPath(), static path => Directory.GetFiles(path).Select(static file => System.IO.Path.GetFileName(file)).Where(static name => name != HeldFile).ToArray());

    public IDiskFile Create(string name) => Try(PathOf(name), static path => Make(path, isLog: false));

    public IDiskFile CreateLog(string name) => Try(PathOf(name), static path => Make(path, isLog: true));

    public Stream OpenRead(string name) =>
        Try(PathOf(name), static path => new FileStream(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete, bufferSize: 0));

    public void Rename(string from, string to) => Try((From: PathOf(from), To: PathOf(to)), static names =>
    {
        File.Move(names.From, names.To, overwrite: true);
        return true;
    });

    public void Delete(string name) => Try(PathOf(name), static path =>
    {
        File.Delete(path);
        return true;
    });

    public void Flush(string name) => Try(PathOf(name), static path =>
    {
        using SafeFileHandle file = File.OpenHandle(path, FileMode.Open, FileAccess.ReadWrite, FileShare.ReadWrite | FileShare.Delete);
        DiskFlush.Flush(file);
        return true;
    });

    public void Flush() => DiskFlush.FlushDirectory(CheckedPath());

    void IDiskFolder.CheckExists(string name)
    {
        if (FileStatus.Of(PathOf(name)).Kind == FileKind.Missing)
            throw new FileNotFoundException($"{PathOf(name)} was deleted by another program.");
    }

    /// <summary>Releases the lock.</summary>
    public void Dispose() => _held?.Dispose();

    /// <summary>Converts access errors to <see cref="IOException"/>, the only exception that the journal handles.</summary>
    private static TResult Try<TState, TResult>(TState state, Func<TState, TResult> action)
    {
        try
        {
            return action(state);
        }
        catch (UnauthorizedAccessException refused)
        {
            throw new IOException(refused.Message, refused);
        }
    }

    private string CheckedPath()
    {
        _directory.Check();
        return Path;
    }

    private string PathOf(string name) => System.IO.Path.Combine(CheckedPath(), name);

    private static DiskFile Make(string path, bool isLog) =>
        new(PrivateFiles.OpenHandle(path, FileMode.CreateNew, FileAccess.Write, FileShare.Read | FileShare.Delete), isLog);
}

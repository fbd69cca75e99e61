using System.Globalization;
using System.Net;
using System.Text.RegularExpressions;
using Grid.Node.Files;
using Microsoft.Extensions.Logging;

namespace Grid.Node.FullSync;

/// <summary>
/// Manages this silo's directory for disk-based snapshots, which is deleted at shutdown. Each file is a complete snapshot: an RDB file,
/// optionally in a VCS frame.
/// </summary>
/// <remarks>Thread-safe.</remarks>
internal sealed partial class SnapshotFiles : IDisposable
{
    /// <summary>The age after which a killed silo's directory is deleted. A directory in use is newer, because its files change.</summary>
    private static readonly TimeSpan LeftoverAge = TimeSpan.FromHours(1);

    /// <summary>The lock file that a running silo keeps open, which protects its directory regardless of its age.</summary>
    private const string HeldFile = "held";

    private readonly string _root;
    private readonly string _folder;
    private readonly ILogger<SnapshotFiles> _logger;
    private FileStream? _held;
    private bool _used;

    /// <param name="directory">The parent of the silo's directory.</param>
    /// <param name="endpoint">The silo's endpoint.</param>
    /// <param name="generation">Distinguishes the silo from earlier ones at that endpoint.</param>
    /// <param name="logger">Logs files that cannot be deleted.</param>
    public SnapshotFiles(string directory, IPEndPoint endpoint, int generation, ILogger<SnapshotFiles> logger)
    {
        _root = Path.GetFullPath(directory);
        string name = string.Create(CultureInfo.InvariantCulture, $"{endpoint}-{generation}-{Environment.ProcessId}");
        _folder = Path.Combine(_root, name.Replace(':', '-'));
        _logger = logger;
    }

    /// <summary>The free space in bytes, or null if it is unknown. The directory may not exist yet.</summary>
    public long? FreeBytes
    {
        get
        {
            string? existing = _root;
            while (existing is not null && !Directory.Exists(existing))
                existing = Path.GetDirectoryName(existing);
            return existing is null ? null : DiskSpace.FreeBytes(existing);
        }
    }

    /// <summary>Returns the path for a snapshot file.</summary>
    /// <exception cref="IOException">The directory cannot be created.</exception>
    public string PathOf(int shard, long snapshotId, bool compressed)
    {
        bool isFirst = !Interlocked.Exchange(ref _used, true);
        if (isFirst)
            RemoveLeftovers();

        // Create the directory every time, so that cleaning the temporary directory does not break all later syncs.
        PrivateFiles.CreateDirectory(_folder);
        if (isFirst)
            _held = Hold(_folder, FileMode.Create);
        return Path.Combine(_folder, string.Create(CultureInfo.InvariantCulture, $"shard-{shard:D4}-{snapshotId:x16}.{(compressed ? "vcs" : "rdb")}"));
    }

    /// <summary>Deletes a file. A failure is logged, and the file is left for a later cleanup.</summary>
    public void Delete(string path)
    {
        try
        {
            File.Delete(path);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            LogNotDeleted(failure, path);
        }
    }

    public void Dispose()
    {
        _held?.Dispose();
        if (Directory.Exists(_folder))
            RemoveFolder(_folder);
    }

    private void RemoveLeftovers()
    {
        if (!Directory.Exists(_root))
            return;

        // The root may hold other directories, such as the data directory.
        foreach (string folder in Directory.EnumerateDirectories(_root).Where(static folder => FolderName().IsMatch(Path.GetFileName(folder))))
        {
            if (DateTime.UtcNow - Directory.GetLastWriteTimeUtc(folder) > LeftoverAge && !IsHeld(folder))
                RemoveFolder(folder);
        }
    }

    /// <summary>Matches the name of a silo's directory: IP address, port, generation and process ID.</summary>
    [GeneratedRegex(@"^(\d+(\.\d+){3}|\[.+\])-\d+--?\d+-\d+$")]
    private static partial Regex FolderName();

    private static FileStream Hold(string folder, FileMode mode) =>
        PrivateFiles.Open(Path.Combine(folder, HeldFile), mode, FileAccess.ReadWrite, FileShare.None);

    private static bool IsHeld(string folder)
    {
        try
        {
            Hold(folder, FileMode.Open).Dispose();
            return false;
        }
        catch (FileNotFoundException)
        {
            return false;
        }
        catch (Exception held) when (held is IOException or UnauthorizedAccessException)
        {
            return true;
        }
    }

    private void RemoveFolder(string folder)
    {
        try
        {
            Directory.Delete(folder, recursive: true);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            LogNotDeleted(failure, folder);
        }
    }

    [LoggerMessage(EventId = 2901, Level = LogLevel.Warning,
        Message = "Failed to delete the snapshot {Path}; a silo that starts at least an hour from now will clean it up")]
    private partial void LogNotDeleted(Exception failure, string path);
}

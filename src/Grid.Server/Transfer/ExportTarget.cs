using Grid.Node.Files;
using Grid.Server.Terminals;

namespace Grid.Server.Transfer;

/// <summary>
/// The destination of an export. A file is written under a temporary name, flushed and renamed into place, following symbolic links. A
/// pipe, a device or standard output is written directly.
/// </summary>
internal sealed class ExportTarget
{
    private readonly string _path;
    private readonly FileKind _kind;
    private readonly Func<Stream>? _openStandardOutput;

    private ExportTarget(string name, string path, FileKind kind, Func<Stream>? openStandardOutput = null)
    {
        Name = name;
        _path = path;
        _kind = kind;
        _openStandardOutput = openStandardOutput;
    }

    /// <summary>The display name, for messages.</summary>
    public string Name { get; }

    /// <summary>The full path, or <c>-</c> for standard output.</summary>
    public string FullName => IsStandardOutput ? "-" : _path;

    /// <summary>Whether the export goes to standard output, in which case nothing else may be written there.</summary>
    public bool IsStandardOutput => _openStandardOutput is not null;

    /// <summary>Whether a failed export can start over.</summary>
    public bool CanRestart => _kind != FileKind.Stream;

    /// <summary>A description of the target's state after a failed export.</summary>
    public string AfterFailure => _kind == FileKind.Stream ? $"the data written to {Name} is incomplete" : $"{Name} is unchanged";

    public static ExportTarget OfStandardOutput(Func<Stream> open) => new("standard output", "", FileKind.Stream, open);

    /// <summary>Resolves a path to an export target.</summary>
    /// <exception cref="CommandException">The path cannot be written.</exception>
    public static ExportTarget Find(string path)
    {
        string full = GivenPath.Full(path, "FILE");
        FileKind kind = FileStatus.Of(full).Kind;
        if (kind == FileKind.Folder)
            throw new CommandException(ExitCode.Usage, $"{full} is a directory; expected a file name.");
        if (kind == FileKind.Stream)
            return new ExportTarget(Path.GetFileName(full), full, kind);
        string final = Final(full);
        if (!Directory.Exists(Path.GetDirectoryName(final)))
            throw new CommandException(ExitCode.Usage,
                $"the directory {Path.GetDirectoryName(final)} does not exist. Create it, or specify another file.");
        return new ExportTarget(Path.GetFileName(full), final, kind);
    }

    /// <summary>Opens the target and calls <paramref name="write"/> to write the export.</summary>
    /// <exception cref="IOException">A write or flush failed. An existing file is unchanged, or replaced by the complete export.</exception>
    /// <exception cref="UnauthorizedAccessException">Access was denied. An existing file is unchanged.</exception>
    public async Task<T> WriteAsync<T>(Func<Stream, Task<T>> write, CancellationToken cancellation)
    {
        if (_kind != FileKind.Stream)
            return await ReplaceAsync(write);
        await using Stream stream = _openStandardOutput?.Invoke() ?? await OpenAsync(_path, cancellation);
        T written = await write(stream);
        await stream.FlushAsync(cancellation);
        return written;
    }

    private async Task<T> ReplaceAsync<T>(Func<Stream, Task<T>> write)
    {
        // Process IDs repeat across containers, so the temporary name is random.
        string temporary = $"{_path}.{Guid.NewGuid().ToString("N")[..12]}.tmp";
        await using FileStream stream = PrivateFiles.CreateReplacement(temporary, _path, FileOptions.Asynchronous);
        bool whole = false;
        try
        {
            T written = await write(stream);
            DiskFlush.Flush(stream);
            await stream.DisposeAsync();
            File.Move(temporary, _path, overwrite: true);
            whole = true;
            DiskFlush.FlushDirectory(Path.GetDirectoryName(_path)!);
            return written;
        }
        finally
        {
            if (!whole)
            {
                // Windows cannot delete an open file.
                await stream.DisposeAsync();
                File.Delete(temporary);
            }
        }
    }

    /// <summary>Opens a pipe on another thread, because opening blocks until there is a reader and cannot be canceled.</summary>
    private static async Task<Stream> OpenAsync(string path, CancellationToken cancellation)
    {
        Task<FileStream> opening = Task.Run(() => new FileStream(path, new FileStreamOptions { Mode = FileMode.Open, Access = FileAccess.Write, Share = FileShare.ReadWrite, BufferSize = 0 }), CancellationToken.None);
        return await opening.WaitAsync(cancellation);
    }

    /// <summary>Resolves symbolic links. The final target does not have to exist.</summary>
    private static string Final(string path)
    {
        try
        {
            return new FileInfo(path).LinkTarget is null ? path : File.ResolveLinkTarget(path, returnFinalTarget: true)!.FullName;
        }
        catch (IOException circle)
        {
            throw new CommandException(ExitCode.Usage, $"{path} cannot be written: {circle.Message}", circle);
        }
    }
}

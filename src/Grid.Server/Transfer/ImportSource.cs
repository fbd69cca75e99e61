using System.Text;
using Grid.Formats;
using Grid.Formats.Aof;
using Grid.Node.Files;
using Grid.Server.Terminals;

namespace Grid.Server.Transfer;

/// <summary>One file of an import.</summary>
/// <param name="Name">The display name, for messages.</param>
/// <param name="Length">The maximum number of bytes to read.</param>
/// <param name="TornBytes">The number of trailing bytes to skip because they are an incomplete command or transaction.</param>
/// <param name="Open">Opens the file.</param>
internal sealed record ImportPart(string Name, long Length, long TornBytes, Func<Stream> Open);

/// <summary>The input of an import: a single file, or the files of an append-only log in order.</summary>
/// <param name="Title">The display name, for messages.</param>
/// <param name="Parts">The files.</param>
/// <param name="IsLog">Whether the source is an append-only log.</param>
/// <param name="TotalBytes">The total length, or 0 if unknown.</param>
internal sealed record ImportSource(string Title, IReadOnlyList<ImportPart> Parts, bool IsLog, long TotalBytes)
{
    /// <summary>The file name pattern of an append-only log's manifest.</summary>
    private const string ManifestPattern = "*.manifest";

    private const int PieceBytes = 128 << 10;

    public static ImportSource OfStandardInput(Func<Stream> open) =>
        new("standard input", [new ImportPart("standard input", long.MaxValue, 0, open)], IsLog: false, TotalBytes: 0);

    /// <summary>Resolves a path to an import source. A log is scanned once so that its end is known before anything is written.</summary>
    /// <param name="path">A file, a manifest, or a directory with a manifest.</param>
    /// <param name="baseOnly">Whether to allow importing only a log's base file.</param>
    /// <param name="cancellation">Cancels the operation.</param>
    /// <exception cref="CommandException">The path is not an importable source.</exception>
    /// <exception cref="PayloadException">A log is corrupt.</exception>
    public static async Task<ImportSource> FindAsync(string path, bool baseOnly, CancellationToken cancellation)
    {
        try
        {
            return await InspectAsync(path, baseOnly, cancellation);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            throw new CommandException(ExitCode.Usage, $"{path} cannot be read: {failure.Message}", failure);
        }
    }

    /// <summary>Opens a file for sequential reading.</summary>
    /// <exception cref="CommandException">The file cannot be opened.</exception>
    public static FileStream OpenFile(string path)
    {
        try
        {
            return new FileStream(path, new FileStreamOptions { Mode = FileMode.Open, Access = FileAccess.Read, Share = FileShare.ReadWrite | FileShare.Delete, BufferSize = 0, Options = FileOptions.Asynchronous | FileOptions.SequentialScan });
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            throw new CommandException(ExitCode.Usage, $"{path} cannot be read: {failure.Message}", failure);
        }
    }

    private static async Task<ImportSource> InspectAsync(string path, bool baseOnly, CancellationToken cancellation)
    {
        string full = GivenPath.Full(path, "FILE");
        FileKind kind = FileStatus.Of(full).Kind;
        if (kind == FileKind.Folder)
            return await OfManifestAsync(ManifestIn(full), cancellation);
        if (kind == FileKind.Missing)
            throw new CommandException(ExitCode.Usage,
                $"{full} does not exist. Specify an RDB file, such as the dump.rdb of a redis-server, or the directory of an append-only " +
                $"log.");
        if (full.EndsWith(".manifest", StringComparison.OrdinalIgnoreCase))
            return await OfManifestAsync(full, cancellation);
        string name = Path.GetFileName(full);
        if (!baseOnly && kind == FileKind.Regular && LogWith(full) is { } folder)
            throw new CommandException(ExitCode.Usage,
                $"{name} is only one file of an append-only log, and newer writes are in the others. Import the directory with 'grid " +
                $"import {folder}', or add --base-only to import only this file.");
        return await OfFileAsync(full, name, baseOnly, cancellation);
    }

    private static async Task<ImportSource> OfFileAsync(string path, string name, bool baseOnly, CancellationToken cancellation)
    {
        FileStream opened = OpenFile(path);

        // A pipe can be read only once.
        if (!opened.CanSeek)
            return new ImportSource(name, [new ImportPart(name, long.MaxValue, 0, () => opened)], IsLog: false, TotalBytes: 0);
        await using FileStream file = opened;
        long length = file.Length;
        if (!await BeginsLogAsync(file, cancellation))
            return new ImportSource(name, [new ImportPart(name, long.MaxValue, 0, () => OpenFile(path))], IsLog: false, length);

        file.Position = 0;
        Measure measure = await MeasureAsync(file, cancellation);
        if (measure is { IsBase: true, HasCommands: false } && !baseOnly)
            throw new CommandException(ExitCode.Usage,
                $"{name} is the base file of an append-only log, but the manifest and the files with later writes are missing. Import the " +
                $"server's entire log directory (usually appendonlydir), or add --base-only to import only this file.");
        return new ImportSource(name, [new ImportPart(name, measure.Whole, length - measure.Whole, () => OpenFile(path))], IsLog: true, length);
    }

    private static async Task<ImportSource> OfManifestAsync(string manifest, CancellationToken cancellation)
    {
        string folder = Path.GetDirectoryName(manifest)!;
        IReadOnlyList<string> files = AofManifest.Parse(await ReadTextAsync(manifest, cancellation)).Files;
        if (files.Count == 0)
            throw new CommandException(ExitCode.Usage, $"{manifest} lists no files.");
        List<ImportPart> parts = [];
        long total = 0;
        foreach (string name in files)
        {
            string path = Path.Combine(folder, name);
            if (!File.Exists(path))
                throw new CommandException(ExitCode.Usage,
                    $"{path} is missing, but {Path.GetFileName(manifest)} lists it. Copy the entire directory and import it again. Nothing " +
                    $"was written.");
            await using FileStream file = OpenFile(path);
            Measure measure = await MeasureAsync(file, cancellation);
            long torn = file.Length - measure.Whole;
            if (torn > 0 && measure.HasCommands && name != files[^1])
                throw new AofFormatException(PayloadFault.Corrupt,
                    $"{name} ends within a command, but is not the last file of the log", measure.Whole);
            parts.Add(new ImportPart(name, measure.HasCommands ? measure.Whole : file.Length, measure.HasCommands ? torn : 0, () => OpenFile(path)));
            total += file.Length;
        }

        return new ImportSource(Path.GetFileName(folder), parts, IsLog: true, total);
    }

    private static string ManifestIn(string folder)
    {
        string[] manifests = Directory.GetFiles(folder, ManifestPattern);
        if (manifests.Length == 1)
            return manifests[0];
        if (manifests.Length > 1)
            throw new CommandException(ExitCode.Usage,
                $"{folder} contains several logs. Specify one of the manifests: " +
                $"{string.Join(", ", manifests.Select(Path.GetFileName).Order(StringComparer.Ordinal))}.");
        string[] inside = [.. Directory.GetDirectories(folder).Where(static one => Directory.GetFiles(one, ManifestPattern).Length > 0).Concat(Directory.GetFiles(folder, "*.rdb")).Concat(Directory.GetFiles(folder, "*.aof"))];
        throw new CommandException(ExitCode.Usage,
            $"{folder} is a directory without the manifest of an append-only log; expected an RDB file or a " +
            $"log.{(inside.Length > 0 ? $" It contains: {string.Join(", ", inside.Select(Path.GetFileName).Order(StringComparer.Ordinal))}." : "")}");
    }

    /// <summary>Returns the directory of the log whose manifest lists the file, or null if there is none.</summary>
    private static string? LogWith(string file)
    {
        string folder = Path.GetDirectoryName(file)!;
        string name = Path.GetFileName(file);
        try
        {
            return Directory.GetFiles(folder, ManifestPattern).Any(manifest => Names(manifest, name)) ? folder : null;
        }
        catch (UnauthorizedAccessException)
        {
            // The file may be readable even though the directory cannot be listed.
            return null;
        }
    }

    private static bool Names(string manifest, string file)
    {
        try
        {
            return AofManifest.Parse(File.ReadAllText(manifest, Encoding.UTF8)).Files.Contains(file);
        }
        catch (Exception other) when (other is PayloadException or IOException or UnauthorizedAccessException)
        {
            // The manifest belongs to another program.
            return false;
        }
    }

    private static async Task<string> ReadTextAsync(string path, CancellationToken cancellation)
    {
        try
        {
            return await File.ReadAllTextAsync(path, Encoding.UTF8, cancellation);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            throw new CommandException(ExitCode.Usage, $"{path} cannot be read: {failure.Message}", failure);
        }
    }

    /// <summary>Returns whether the file is a log: either its first fields mark it as one, or it begins with a command.</summary>
    private static async Task<bool> BeginsLogAsync(FileStream file, CancellationToken cancellation)
    {
        using SourceReader reader = new(new IgnoringHandler());
        byte[] piece = new byte[PieceBytes];
        int read;
        try
        {
            while (!reader.HasStarted && (read = await file.ReadAtLeastAsync(piece, piece.Length, throwOnEndOfStream: false, cancellation)) > 0)
            {
                int at = 0;
                while (reader.Read(piece.AsSpan(0, read), ref at, out _) && !reader.IsLog)
                {
                }
            }
        }
        catch (PayloadException)
        {
            // The import reports this error later, after it has imported the data before it.
        }

        return reader.IsLog;
    }

    /// <summary>Scans a log file to find the end of its last complete command outside a transaction.</summary>
    private static async Task<Measure> MeasureAsync(Stream file, CancellationToken cancellation)
    {
        using SourceReader reader = new(new IgnoringHandler());
        byte[] piece = new byte[PieceBytes];
        long whole = 0;
        bool inTransaction = false;
        int read;
        while (!reader.IsDone && (read = await file.ReadAsync(piece, cancellation)) > 0)
        {
            int at = 0;
            bool more;
            do
            {
                more = reader.Read(piece.AsSpan(0, read), ref at, out LoggedCommand? command);
                if (command is not null)
                    inTransaction = command.Name.ToUpperInvariant() switch { "MULTI" => true, "EXEC" => false, _ => inTransaction };
                if (!reader.IsInCommands || (reader.IsBetweenCommands && !inTransaction))
                    whole = reader.Position;
            }
            while (more);
        }

        if (file.Length > 0)
            reader.Complete();
        return new Measure(whole, reader.IsInCommands, reader.IsBase);
    }

    /// <param name="Whole">The offset at which the complete data ends.</param>
    /// <param name="HasCommands">Whether the file contains commands.</param>
    /// <param name="IsBase">Whether the file is the base of a multi-part log.</param>
    private sealed record Measure(long Whole, bool HasCommands, bool IsBase);
}

using System.Security.Cryptography;
using System.Text.Json;
using Grid.Server.Programs;

namespace Grid.Server.Installation.Programs;

/// <summary>One build of <c>grid</c>, in a directory or in a tar.gz archive.</summary>
internal sealed class ProgramBuild
{
    private const string Assembly = "grid.dll";
    private const string Dependencies = "grid.deps.json";

    private static readonly string[] ForeignExtensions = [".gz", ".zip", ".key", ".pem", ".pfx", ".rdb"];

    private readonly Lazy<byte[]> _archive;

    private ProgramBuild(string origin, string dependencies, Func<byte[]> pack)
    {
        using JsonDocument document = JsonDocument.Parse(dependencies);
        string target = document.RootElement.GetProperty("runtimeTarget").GetProperty("name").GetString()!;
        string[] libraries = [.. document.RootElement.GetProperty("libraries").EnumerateObject().Select(static library => library.Name)];
        Origin = origin;
        Version = libraries.First(static name => name.Split('/')[0] is "grid" or "Grid.Server").Split('/')[^1];
        Platform = target.Split('/') is [_, string platform and not "any"] ? platform : null;
        IsSelfContained = libraries.Any(static name => name.StartsWith("runtimepack.", StringComparison.Ordinal));
        _archive = new Lazy<byte[]>(pack);
    }

    /// <summary>The path, or another description for messages.</summary>
    public string Origin { get; }

    public string Version { get; }

    /// <summary>The runtime identifier, such as linux-x64, or null if the build is portable.</summary>
    public string? Platform { get; }

    public bool IsSelfContained { get; }

    /// <summary>The files, under one top directory.</summary>
    public byte[] Archive => _archive.Value;

    /// <exception cref="CommandException">The path does not hold a build.</exception>
    public static ProgramBuild Open(string path) => File.Exists(path)
        ? FromArchive(path, File.ReadAllBytes(path))
        : Read(path, () => File.ReadAllText(Path.Combine(path, Dependencies)), () => TarArchive.OfFiles("grid", path, FilesOf(path)));

    /// <inheritdoc cref="Open"/>
    public static ProgramBuild FromArchive(string origin, byte[] archive) => Read(
        origin,
        () => TarArchive.ReadText(archive, Dependencies) ?? throw new InvalidDataException($"It lacks {Dependencies}."),
        () => archive);

    /// <summary>Hashes a build on this machine. The hash also distinguishes two builds of one version.</summary>
    public string ComputeFingerprint()
    {
        using IncrementalHash hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        foreach (string file in File.Exists(Origin) ? [Origin] : FilesOf(Origin))
        {
            using FileStream content = File.OpenRead(file);
            hash.AppendData(SHA256.HashData(content));
        }

        return Convert.ToHexStringLower(hash.GetCurrentHash());
    }

    /// <summary>Returns the words that start the build in a directory of this machine.</summary>
    /// <exception cref="CommandException">The directory does not hold a build.</exception>
    public static string[] CommandOf(string directory)
    {
        if (!File.Exists(Path.Combine(directory, Assembly)))
            throw new CommandException(ExitCode.Usage, $"{directory} is not a directory with {Assembly}. Specify one with --program.");
        return BundledProgram.CommandOf(directory, BundledProgram.Grid);
    }

    private static ProgramBuild Read(string origin, Func<string> readDependencies, Func<byte[]> pack)
    {
        try
        {
            return new ProgramBuild(origin, readDependencies(), pack);
        }
        catch (Exception invalid)
            when (invalid is IOException or InvalidDataException or JsonException or KeyNotFoundException or InvalidOperationException)
        {
            string problem = $"{origin} is neither a directory with {Assembly} nor a release archive for Linux";
            throw new CommandException(ExitCode.Usage, $"{problem}. Specify one with --program. {invalid.Message}", invalid);
        }
    }

    /// <summary>Omits the keys and data of a user who works in the directory of an unpacked release.</summary>
    private static string[] FilesOf(string directory) =>
    [
        .. Directory.GetDirectories(directory)
            .Where(static folder => !File.Exists(Path.Combine(folder, Assembly)))
            .Select(static folder => Directory.GetFiles(folder, "*", SearchOption.AllDirectories))
            .Where(static files => files.Any(static file => Path.GetExtension(file) is ".dll" or ".so"))
            .Append(Directory.GetFiles(directory))
            .SelectMany(static files => files)
            .Where(static file => !ForeignExtensions.Contains(Path.GetExtension(file)))
            .Order(StringComparer.Ordinal),
    ];
}

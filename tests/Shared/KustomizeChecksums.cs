using System.Security.Cryptography;

namespace Grid.Testing;

/// <summary>The checksums of the Helm chart and of the files generated from it. They reveal outdated files without Helm.</summary>
/// <param name="root">The repository's root.</param>
internal sealed class KustomizeChecksums(string root)
{
    private const string Separator = "  ";

    private readonly string _path = Path.Combine(root, "deploy", "kubernetes", "generated.sha256");

    /// <summary>The files in the generated folders, relative to the root.</summary>
    public IEnumerable<string> GeneratedFiles => FilesIn("kubernetes/base", "kubernetes/components", "kubernetes/overlays");

    /// <summary>The list of settings and the alert rules affect no generated file, so a contributor can change them without Helm.</summary>
    private IEnumerable<string> ChartFiles =>
        FilesIn("helm").Except(["deploy/helm/grid/silo-settings.yaml", .. FilesIn("helm/grid/rules")]);

    public void Record() => File.WriteAllText(_path, string.Join('\n', Compute()) + '\n');

    /// <summary>Returns the files that were changed, added or deleted since <see cref="Record"/>.</summary>
    public string[] FindChanges()
    {
        HashSet<string> lines = [.. Compute()];
        lines.SymmetricExceptWith(File.ReadLines(_path));
        return [.. lines.Select(static line => line.Split(Separator, 2)[^1]).Distinct()];
    }

    private IEnumerable<string> Compute() => ChartFiles.Concat(GeneratedFiles)
        .Select(file => Convert.ToHexStringLower(SHA256.HashData(File.ReadAllBytes(Path.Combine(root, file)))) + Separator + file);

    /// <summary>Skips hidden files, such as those of editors.</summary>
    private IEnumerable<string> FilesIn(params string[] folders) => folders
        .Select(folder => Path.Combine(root, "deploy", folder))
        .Where(Directory.Exists)
        .SelectMany(static folder => Directory.EnumerateFiles(folder, "*", new EnumerationOptions { RecurseSubdirectories = true }))
        .Select(file => Path.GetRelativePath(root, file).Replace('\\', '/'))
        .Order(StringComparer.Ordinal);
}

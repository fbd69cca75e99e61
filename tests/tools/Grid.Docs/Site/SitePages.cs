using System.Text.RegularExpressions;

namespace Grid.Docs.Site;

/// <summary>
/// Copies every page that the README leads to into DocFX's input. The pages link to files of the repository, so that they also work
/// without the site. A link to the source of a documented type becomes a link to its API page, and any other source file gets a page.
/// </summary>
/// <param name="root">The repository.</param>
/// <param name="staging">DocFX's input, which already has the API metadata.</param>
internal sealed partial class SitePages(string root, string staging)
{
    private const string Manual = "src/docs/";

    private readonly HashSet<string> _copied = [];

    public void CopyAll()
    {
        Copy("README.md");
        Copy("src/icon.png");
    }

    /// <summary>Returns a file's path in the site. Both paths are relative and have forward slashes.</summary>
    private static string SitePath(string file)
    {
        string path = file.StartsWith(Manual, StringComparison.Ordinal) ? file[Manual.Length..] : file;
        if (Path.GetFileName(path) == "README.md")
            return path[..^"README.md".Length] + "index.md";
        return Path.GetExtension(path) is ".md" or ".svg" or ".png" ? path : $"{path}.md";
    }

    private void Copy(string file)
    {
        if (!_copied.Add(file))
            return;

        string source = Path.Combine(root, file);
        string target = Path.Combine(staging, SitePath(file));
        Directory.CreateDirectory(Path.GetDirectoryName(target)!);
        string extension = Path.GetExtension(file);
        if (extension is ".svg" or ".png")
            File.Copy(source, target);
        else if (extension is ".md")
            File.WriteAllText(target, CodeOrLink().Replace(File.ReadAllText(source), match => Rewrite(match, file)));
        else
            File.WriteAllText(target, $"# {file}\n\n````{extension.TrimStart('.')}\n{File.ReadAllText(source)}````\n");
    }

    private string Rewrite(Match match, string page)
    {
        if (!match.Groups["path"].Success)
            return match.Value;

        string fullPath = Path.GetFullPath(Path.Combine(root, Path.GetDirectoryName(page)!, match.Groups["path"].Value));
        string text = match.Groups["text"].Value;
        if (Directory.Exists(fullPath))
            return text;
        if (!File.Exists(fullPath))
            throw new InvalidDataException($"{page} links to {match.Groups["path"].Value}, which doesn't exist. Correct the link.");

        string file = Relative(root, fullPath);
        string? target = ApiPage(file);
        if (target is null)
        {
            Copy(file);
            target = SitePath(file);
        }

        string folder = Path.GetDirectoryName(Path.Combine(staging, SitePath(page)))!;
        return $"[{text}]({Relative(folder, Path.Combine(staging, target))}{match.Groups["anchor"].Value})";
    }

    /// <summary>Returns the API page of the type that a source file is named after, or null if there is none.</summary>
    private string? ApiPage(string file)
    {
        if (Path.GetExtension(file) != ".cs")
            return null;
        string space = Namespace().Match(File.ReadAllText(Path.Combine(root, file))).Groups[1].Value;
        string page = $"api/{space}.{Path.GetFileNameWithoutExtension(file)}.yml";
        return File.Exists(Path.Combine(staging, page)) ? page : null;
    }

    private static string Relative(string folder, string path) => Path.GetRelativePath(folder, path).Replace('\\', '/');

    /// <summary>Matches a link to a file of the repository. It also matches code, so that nothing in it is taken for a link.</summary>
    [GeneratedRegex(@"^```(?s:.*?)^```|^    .*|`[^`]*`|\[(?<text>[^\[\]]*)\]\((?!https?:)(?<path>[^)#\s]+)(?<anchor>#[^)\s]*)?\)",
        RegexOptions.Multiline)]
    private static partial Regex CodeOrLink();

    [GeneratedRegex(@"^namespace ([\w.]+);", RegexOptions.Multiline)]
    private static partial Regex Namespace();
}

using System.Text.Json;
using System.Text.RegularExpressions;

namespace Grid.Docs.Site;

/// <summary>Writes the site's menus. A section's menu has the headings and links of its index page.</summary>
internal static partial class Navigation
{
    private static readonly string[] Sections = ["getting-started", "guides", "operating", "reference", "internals"];

    public static void Write(string staging)
    {
        List<string> top = [];
        foreach (string section in Sections)
        {
            string[] index = File.ReadAllLines(Path.Combine(staging, section, "index.md"));
            File.WriteAllLines(Path.Combine(staging, section, "toc.yml"), index.SelectMany(Entry));
            top.AddRange([Name(index[0].TrimStart('#', ' ')), $"  href: {section}/", $"  homepage: {section}/index.md"]);
        }

        top.AddRange([Name("API"), "  href: api/", "  homepage: api/Grid.Client.yml"]);
        File.WriteAllLines(Path.Combine(staging, "toc.yml"), top);
    }

    private static string[] Entry(string line)
    {
        if (line.StartsWith("## ", StringComparison.Ordinal))
            return [Name(line[3..])];
        Match link = ListedLink().Match(line);
        return link.Success ? [Name(link.Groups["text"].Value), $"  href: {link.Groups["path"].Value}"] : [];
    }

    private static string Name(string text) => $"- name: {JsonSerializer.Serialize(text)}";

    [GeneratedRegex(@"^- \[(?<text>[^\]]+)\]\((?<path>[^)]+)\)")]
    private static partial Regex ListedLink();
}

using System.Runtime.CompilerServices;
using System.Text.RegularExpressions;

namespace Grid.Examples.Running;

/// <summary>A C# code block on a page.</summary>
/// <param name="Name">The name of the quoted example, or null if the block names none.</param>
/// <param name="Text">The text of the block.</param>
public sealed record Quote(string? Name, string Text);

/// <summary>Finds the code blocks on pages and the examples that they can quote.</summary>
internal static partial class Quotes
{
    private static readonly Lazy<Dictionary<string, string>> Examples = new(ReadExamples);

    /// <summary>Returns every page that has C# code and quotes an example.</summary>
    public static IEnumerable<string> Pages() => Directory.EnumerateFiles(Root(), "*.md", new EnumerationOptions { RecurseSubdirectories = true })
        .Select(static path => Path.GetRelativePath(Root(), path))
        .Where(static page => !page.Split(Path.DirectorySeparatorChar)
            .Any(static folder => folder is "artifacts" or "bin" or "obj" or "node_modules" or ".git"))
        .Where(static page => File.ReadLines(Path.Combine(Root(), page)).Any(static line => Mark().IsMatch(line)));

    /// <summary>Returns the C# blocks on a page.</summary>
    public static IEnumerable<Quote> On(string page) => In(File.ReadAllLines(Path.Combine(Root(), page)));

    /// <summary>Returns the C# blocks in the given lines.</summary>
    public static IEnumerable<Quote> In(string[] lines)
    {
        string? name = null;
        for (int i = 0; i < lines.Length; i++)
        {
            if (Mark().Match(lines[i]) is { Success: true } mark)
                name = mark.Groups[1].Value;
            if (!lines[i].StartsWith("```", StringComparison.Ordinal))
                continue;
            int end = Array.IndexOf(lines, "```", i + 1);
            if (lines[i] is "```csharp" or "```cs" or "```c#")
                yield return new Quote(name, string.Join('\n', lines[(i + 1)..end]));
            name = null;
            i = end;
        }
    }

    /// <summary>Returns the text of an example.</summary>
    public static string Example(string name) => Examples.Value.TryGetValue(name, out string? text)
        ? text
        : throw new ArgumentException($"There is no example '{name}'. There are: {string.Join(", ", Examples.Value.Keys.Order(StringComparer.Ordinal))}.");

    private static Dictionary<string, string> ReadExamples()
    {
        Dictionary<string, string> examples = [];
        foreach (string file in Directory.EnumerateFiles(Path.Combine(Root(), "tests", "Grid.Examples"), "*.cs"))
        {
            foreach (IGrouping<string, string> regions in Regions(File.ReadAllLines(file)).GroupBy(static region => region.Name, static region => region.Text))
                examples.Add(regions.Key, regions.Aggregate(static (before, next) => $"{before}\n{(IsImports(before) && IsImports(next) ? "" : "\n")}{next}"));
        }

        return examples;
    }

    private static IEnumerable<(string Name, string Text)> Regions(string[] lines)
    {
        for (int i = 0; i < lines.Length; i++)
        {
            if (!lines[i].TrimStart().StartsWith("#region ", StringComparison.Ordinal))
                continue;
            int indent = lines[i].IndexOf('#');
            int end = Array.FindIndex(lines, i, static line => line.Trim() == "#endregion");
            yield return (lines[i].Trim()["#region ".Length..], string.Join('\n', lines[(i + 1)..end].Select(line => line.Length > indent ? line[indent..] : "")));
            i = end;
        }
    }

    private static bool IsImports(string text) => text.Split('\n').All(static line => line.StartsWith("using ", StringComparison.Ordinal) && line.EndsWith(';'));

    private static string Root([CallerFilePath] string file = "") => Path.GetFullPath(Path.Combine(Path.GetDirectoryName(file)!, "..", "..", ".."));

    [GeneratedRegex(@"^\s*<!-- example: ([\w-]+) -->\s*$")]
    private static partial Regex Mark();
}

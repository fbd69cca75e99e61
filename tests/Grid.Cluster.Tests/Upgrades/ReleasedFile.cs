using System.Text.RegularExpressions;

namespace Grid.Cluster.Tests.Upgrades;

/// <summary>A source file of a test project, as the previous release had it.</summary>
/// <remarks>A member begins after an empty line, with an indentation of four spaces.</remarks>
/// <param name="Path">The path in the release's repository.</param>
/// <param name="Text">The release's text.</param>
internal sealed partial record ReleasedFile(string Path, string Text)
{
    private const string ExtendedTrait = "[Trait(Suite.Name, Suite.Extended)]";

    private static readonly string[] ApplicationNamespaces = ["Client", "Silo", "Caching", "OrleansProviders", "Streams"];

    /// <summary>The path that the file has now, unless it was deleted.</summary>
    public string CurrentPath { get; init; } = Path;

    public IEnumerable<string> Tests => MembersOf(Text).Select(TestIn).OfType<string>();

    public IEnumerable<string> ExtendedTests => Text.Contains($"\n{ExtendedTrait}", StringComparison.Ordinal)
        ? Tests
        : MembersOf(Text).Where(static member => member.Contains(ExtendedTrait, StringComparison.Ordinal)).Select(TestIn).OfType<string>();

    /// <summary>Whether the file imports a namespace of Grid that applications use, and none of the engine.</summary>
    public bool ImportsOnlyPublicApi
    {
        get
        {
            string[] imports = [.. GridImport().Matches(Text).Select(static match => match.Groups[1].Value).Except(["Testing"])];
            return imports.Length > 0 && imports.All(ApplicationNamespaces.Contains);
        }
    }

    /// <summary>Returns the tests that the current text does not have verbatim, or all tests if another member has changed.</summary>
    public IEnumerable<string> TestsChangedIn(string current)
    {
        string?[] changed = [.. MembersOf(Text).Except(MembersOf(current)).Select(TestIn)];
        return changed.Contains(null) ? Tests : changed.OfType<string>();
    }

    private static IEnumerable<string> MembersOf(string text) => MemberBoundary()
        .Split(ImportOrNamespace().Replace(text.ReplaceLineEndings("\n"), ""))
        .Select(static member => member.Trim())
        .Where(static member => member.Length > 0);

    private static string? TestIn(string member) => TestMethod().Match(member) is { Success: true } test ? test.Groups[1].Value : null;

    [GeneratedRegex(@"\n\n(?= {4}\S)|^[{}]$", RegexOptions.Multiline)]
    private static partial Regex MemberBoundary();

    [GeneratedRegex(@"^(?:using|using static|namespace) [\w.]+;\n", RegexOptions.Multiline)]
    private static partial Regex ImportOrNamespace();

    [GeneratedRegex(@"^using Grid\.([\w.]+);", RegexOptions.Multiline)]
    private static partial Regex GridImport();

    [GeneratedRegex(@"(?ms)^ *\[\w*(?:Fact|Theory)\b.*?^ *public (?:static )?(?:async )?\w+ (\w+)[(<]")]
    private static partial Regex TestMethod();
}

using System.Text.RegularExpressions;
using Grid.Tests.Pages;
using Xunit;

namespace Grid.Tests.Tidy;

/// <summary>Checks that the build has an analyzer for each code style rule that <c>.editorconfig</c> enforces.</summary>
public sealed partial class CodeStyleTests
{
    private static readonly string Settings = string.Join('\n', ((string[])["src", "tests"])
        .SelectMany(static folder => Directory.GetFiles(Path.Combine(Page.Root, folder), ".editorconfig", SearchOption.AllDirectories))
        .Append(Path.Combine(Page.Root, ".editorconfig"))
        .Select(File.ReadAllText));

    [Fact]
    public void The_enforced_rules_are_the_listed_ones()
    {
        string list = File.ReadAllText(Path.Combine(Page.Root, "tests", "tools", "Grid.CodeStyle", "EnforcedRules.cs"));
        string[] listed = Rules(ListedRule().Matches(list));

        // The analyzer of IDE0051 reports IDE0052 too.
        Assert.Equal(Rules(EnforcedRule().Matches(Settings)), listed.Append("IDE0052").Order());

        static string[] Rules(MatchCollection matches) => [.. matches.Select(static match => match.Groups[1].Value).Distinct().Order()];
    }

    [Fact]
    public void No_rule_is_enforced_without_its_id() => Assert.DoesNotMatch(SeverityWithoutId(), Settings);

    [GeneratedRegex(@"dotnet_diagnostic\.(IDE\d+)\.severity *= *(warning|error)")]
    private static partial Regex EnforcedRule();

    [GeneratedRegex(@"^\[DiagnosticAnalyzer\(LanguageNames\.CSharp\)\]\npublic sealed class (IDE\d+) : SdkRule;", RegexOptions.Multiline)]
    private static partial Regex ListedRule();

    [GeneratedRegex(@": *(warning|error)|dotnet_analyzer_diagnostic")]
    private static partial Regex SeverityWithoutId();
}

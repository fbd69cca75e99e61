using System.Text.RegularExpressions;
using Grid.Cluster.Tests.Server;
using Xunit;

namespace Grid.Cluster.Tests.Deploy;

/// <summary>Checks that each alert has a runbook.</summary>
public sealed partial class RunbookTests
{
    private static readonly string Deploy = Path.Combine(ConfigurationPagesTests.Root(), "deploy");
    private static readonly string Page = Path.Combine(Deploy, "runbooks.md");

    [Fact]
    public void Each_alert_links_to_a_section_of_the_page()
    {
        string rules = Path.Combine(Deploy, "observability", "rules", "grid.alerts.yml");
        string text = File.ReadAllText(rules);
        string[] alerts = [.. Alert().Matches(text).Select(match => match.Groups[1].Value)];
        string[] links = [.. Link().Matches(text).Select(match => match.Groups[1].Value)];
        HashSet<string> anchors = Anchors(Page);

        Assert.NotEmpty(alerts);
        Assert.Equal(alerts.Length, links.Length);
        Assert.All(alerts, alert => Assert.Contains(alert.ToLowerInvariant(), links));
        Assert.All(links, link => Assert.Contains(link, anchors));
        Assert.Empty(Headings(Page).Where(heading => heading.StartsWith("Grid", StringComparison.Ordinal)).Except(alerts));
    }

    private static HashSet<string> Anchors(string page) => [.. Headings(page).Select(heading => NoLetter().Replace(heading.ToLowerInvariant(), "").Replace(' ', '-'))];

    private static IEnumerable<string> Headings(string page) => File.ReadLines(page).Where(line => line.StartsWith('#')).Select(line => line.TrimStart('#').Trim());

    [GeneratedRegex(@"^\s*-?\s*alert:\s*(\w+)", RegexOptions.Multiline)]
    private static partial Regex Alert();

    [GeneratedRegex(@"runbook_url:.*deploy/runbooks\.md#([\w-]+)")]
    private static partial Regex Link();

    [GeneratedRegex(@"[^\w\- ]")]
    private static partial Regex NoLetter();
}

using Grid.Server.Configuration;
using Grid.Tests.Pages;
using Xunit;

namespace Grid.Tests.Setup;

/// <summary>Keeps the facts that the Helm chart repeats equal to the binary's.</summary>
public sealed class ChartFilesTests
{
    [Fact]
    public void The_chart_knows_every_setting_and_whether_it_needs_a_restart()
    {
        string[] expected = [.. SettingsCatalog.All.Concat(SettingsCatalog.Keyspaces.Settings).Select(static setting =>
            $"{setting.Key}: {(setting.Rule.Secret ? "secret" : setting.AtStart ? "restart" : "reload")}")];
        string[] listed = [.. Read("silo-settings.yaml").Where(static line => !line.StartsWith('#'))];
        Assert.Empty(expected.Except(listed));
        Assert.Empty(listed.Except(expected));
    }

    [Fact]
    public void The_chart_installs_this_version()
    {
        string version = typeof(SettingsCatalog).Assembly.GetName().Version!.ToString(3);
        Assert.Contains($"version: {version}", Read("Chart.yaml"));
        Assert.Contains($"appVersion: {version}", Read("Chart.yaml"));
    }

    /// <summary>A chart cannot read a file outside its folder. Only the series for users' own queries differ.</summary>
    [Theory]
    [InlineData("grid.alerts.yml")]
    [InlineData("grid.recording.yml")]
    public void The_chart_has_the_current_rules(string name)
    {
        string source = $"deploy/observability/rules/{name}", copy = $"deploy/helm/grid/rules/{name}";
        bool isCurrent = File.Exists(Path.Combine(Page.Root, copy))
            && SharedPart(File.ReadLines(Path.Combine(Page.Root, source))).SequenceEqual(SharedPart(Read($"rules/{name}")));
        Assert.True(isCurrent, $"Copy the changes of {source} to {copy}.");
    }

    [Fact]
    public void The_chart_records_the_same_names()
    {
        string[] source = File.ReadAllLines(Path.Combine(Page.Root, "deploy", "observability", "rules", "grid.recording.yml"));
        Assert.Equal(source.Where(IsName), Read("rules/grid.recording.yml").Where(IsName));

        static bool IsName(string line) => line.Contains("- record:", StringComparison.Ordinal);
    }

    private static IEnumerable<string> SharedPart(IEnumerable<string> rules) =>
        rules.TakeWhile(static line => !line.Contains("# The series below are for your own queries.", StringComparison.Ordinal));

    private static string[] Read(string file) => File.ReadAllLines(Path.Combine(Page.Root, "deploy", "helm", "grid", file));
}

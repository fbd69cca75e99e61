using System.Diagnostics;
using System.Text.RegularExpressions;
using Grid.Cluster.Tests.Server;
using Xunit;

namespace Grid.Cluster.Tests.Observability;

/// <summary>Validates the rules and scrape configurations in deploy/observability with promtool.</summary>
public sealed partial class RulesTests
{
    [Fact]
    public async Task The_rules_pass_their_unit_tests()
    {
        string rules = Path.Combine(Deployed.Observability, "rules");
        await PromtoolAsync(["check", "rules", .. Directory.GetFiles(rules, "*.yml")]);
        string output = await PromtoolAsync(["test", "rules", .. Directory.GetFiles(Path.Combine(rules, "tests"), "*.yml")]);
        Assert.Equal(Directory.GetFiles(Path.Combine(rules, "tests"), "*.yml").Length, Regex.Count(output, "SUCCESS"));
    }

    [Fact]
    public void Every_alert_has_a_unit_test_a_description_and_a_runbook()
    {
        string tests = File.ReadAllText(Path.Combine(Deployed.Observability, "rules", "tests", "grid.alerts.test.yml"));
        string[] alerts = File.ReadAllText(Path.Combine(Deployed.Observability, "rules", "grid.alerts.yml")).Split("      - alert: ")[1..];
        Assert.NotEmpty(alerts);
        foreach (string alert in alerts)
        {
            string name = alert.Split('\n')[0];
            Assert.Contains($"  - name: {name} fires\n", tests, StringComparison.Ordinal);
            Assert.Contains($"  - name: {name} is silent\n", tests, StringComparison.Ordinal);
            Assert.Matches(@"severity: (info|warning|critical)\n", alert);
            Assert.Contains("          summary: ", alert, StringComparison.Ordinal);
            Assert.Contains("          description: ", alert, StringComparison.Ordinal);
            Assert.Contains($"          runbook_url: deploy/runbooks.md#{name.ToLowerInvariant()}\n", alert, StringComparison.Ordinal);
        }
    }

    [Fact]
    public async Task The_scrape_configurations_are_accepted()
    {
        string folder = Path.Combine(Deployed.Observability, "prometheus");
        await PromtoolAsync(["check", "config", Path.Combine(folder, "prometheus.yml")]);

        // Debian's build lacks Kubernetes support, so check everything except the discovery itself.
        string kubernetes = File.ReadAllText(Path.Combine(folder, "kubernetes.yml"));
        Assert.Single(Discovery().Matches(kubernetes));
        using TemporaryDirectory home = new();
        string copy = Path.Combine(home.Sub("prometheus"), "kubernetes.yml");
        await File.WriteAllTextAsync(
            copy,
            Discovery().Replace(kubernetes, "    static_configs: []\n").Replace("../rules/", $"{Deployed.Observability}/rules/", StringComparison.Ordinal),
            TestContext.Current.CancellationToken);
        await PromtoolAsync(["check", "config", copy]);
    }

    private static async Task<string> PromtoolAsync(string[] arguments)
    {
        Assert.True(PrometheusServer.IsInstalled, "This test needs promtool: apt-get install prometheus");
        ProcessStartInfo start = new("promtool", arguments) { RedirectStandardOutput = true, RedirectStandardError = true };

        // Fewer garbage collections save a fifth of the CPU time.
        start.Environment["GOGC"] = "800";
        using Process tool = Process.Start(start)!;
        Task<string> errors = tool.StandardError.ReadToEndAsync(TestContext.Current.CancellationToken);
        string output = await tool.StandardOutput.ReadToEndAsync(TestContext.Current.CancellationToken);
        await tool.WaitForExitAsync(TestContext.Current.CancellationToken);
        Assert.True(tool.ExitCode == 0, $"promtool {string.Join(' ', arguments)}:\n{output}\n{await errors}");
        return output;
    }

    [GeneratedRegex(@"    kubernetes_sd_configs:\n      - role: pod\n")]
    private static partial Regex Discovery();
}

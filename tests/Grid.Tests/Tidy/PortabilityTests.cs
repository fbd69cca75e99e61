using System.Text.Json.Nodes;
using System.Xml.Linq;
using Grid.Tests.Pages;
using Xunit;

namespace Grid.Tests.Tidy;

/// <summary>Checks the settings that let a clone work with another Git configuration, SDK or runtime.</summary>
public sealed class PortabilityTests
{
    [Theory]
    [InlineData(".ci")]
    [InlineData("deploy")]
    [InlineData("src")]
    [InlineData("tests")]
    public void Git_checks_out_text_with_LF(string folder) =>
        Assert.Contains("* text=auto eol=lf", File.ReadLines(Path.Combine(Page.Root, folder, ".gitattributes")));

    [Theory]
    [InlineData("AnalysisLevel")]
    [InlineData("LangVersion")]
    public void The_installed_SDK_does_not_choose_the_rules(string property) =>
        Assert.Matches(@"^\d", XDocument.Load(Path.Combine(Page.Root, "src/Directory.Build.props")).Descendants(property).Single().Value);

    [Fact]
    public void The_server_runs_on_a_newer_runtime()
    {
        JsonNode configuration = JsonNode.Parse(File.ReadAllText(Path.Combine(AppContext.BaseDirectory, "grid.runtimeconfig.json")))!;
        Assert.Equal("Major", (string?)configuration["runtimeOptions"]!["rollForward"]);
    }
}

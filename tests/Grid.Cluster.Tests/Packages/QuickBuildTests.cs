using System.Text.Json.Nodes;
using Grid.Cluster.Tests.Server;
using Xunit;

namespace Grid.Cluster.Tests.Packages;

/// <summary>Checks that only CI and releases pay for analysis and precompilation.</summary>
public sealed class QuickBuildTests
{
    [Theory]
    [InlineData("_IsPacking=true", false)]
    [InlineData("_IsPacking=true;GridRelease=true", true)]
    [InlineData("_IsPacking=false", true)]
    public async Task A_build_of_the_solution_is_full_unless_it_is_a_plain_pack(string properties, bool isFull)
    {
        string root = ConfigurationPagesTests.Root();
        string[] arguments =
        [
            "msbuild", "src/Grid.Storage", $"-p:{properties}", $"-p:SolutionPath={Path.GetFullPath("Grid.sln", root)}",
            "-getProperty:RunAnalyzersDuringBuild,Nullable,TargetsForTfmSpecificContentInPackage",
        ];
        await using ChildProcess msbuild = ChildProcess.Start("dotnet", arguments, root);
        Assert.Equal(0, await msbuild.ExitAsync(TimeSpan.FromMinutes(2)));

        JsonNode values = JsonNode.Parse(msbuild.Output)!["Properties"]!;
        Assert.Equal(isFull, $"{values["RunAnalyzersDuringBuild"]}" != "false");
        Assert.Equal(isFull ? "enable" : "annotations", $"{values["Nullable"]}");
        Assert.Equal(isFull, $"{values["TargetsForTfmSpecificContentInPackage"]}".Contains("PackPrecompiled", StringComparison.Ordinal));
    }
}

using Grid.Cluster.Tests.Server;
using Xunit;

namespace Grid.Cluster.Tests.Upgrades;

/// <summary>
/// Compiles the examples and tests of the previous release, unchanged, against the current assemblies, and runs them. Those that the
/// repository still has verbatim run in their own projects, so only the edited and deleted ones run here.
/// </summary>
[Collection(FewProcesses.Name)]
public sealed class ReleasedTests
{
    private const string RetiredFile = "tests/Grid.Cluster.Tests/Upgrades/RetiredTests.txt";

    private const string Advice = $"""
        A program for Grid {PreviousRelease.Version} may be broken. If the test depends on internal code or asserts a wrong result, add it
        to {RetiredFile}.
        """;

    private const string Sample = """
        using Grid.Client;

        public sealed class SampleTests
        {
            private const int Limit = 1;

            [Fact]
            public void First() => Check(1);

            [Theory]
            [InlineData(2)]
            public async Task Second(int number)
            {
                Check(number);

                await Task.Yield();
            }
        }
        """;

    [Theory]
    [InlineData("Grid.Examples")]
    [InlineData("Grid.Tests")]
    public Task The_tests_of_the_previous_release_pass_unchanged(string name) => RunChangedTestsAsync(name);

    /// <summary>This compiles the largest project again, and repeats scenarios that CI runs in their current form.</summary>
    [Fact]
    [Trait(Suite.Name, Suite.Extended)]
    public Task The_cluster_tests_of_the_previous_release_pass_unchanged() => RunChangedTestsAsync("Grid.Cluster.Tests");

    /// <summary>After a release, an entry would hide a later break.</summary>
    [Fact]
    public async Task Every_retired_test_has_changed_since_the_previous_release()
    {
        List<ReleasedFile> files = await PreviousRelease.ReadChangedFilesAsync("tests");

        Assert.Empty(ReadRetired().Except(files.SelectMany(static file => ChangedTestsOf(file).Append(file.Path))));
    }

    [Theory]
    [InlineData("Check(1)", "Check(3)", "First")]
    [InlineData("    await Task.Yield();", "", "Second")]
    [InlineData("[InlineData(2)]", "[InlineData(3)]", "Second")]
    [InlineData("Limit = 1", "Limit = 2", "First Second")]
    [InlineData(Sample, "", "First Second")]
    [InlineData("using Grid.Client;", "using Grid.Silo;", "")]
    [InlineData("using Grid.Client;", "using static Grid.Silo.Limits;\n\nnamespace Grid.Moved;", "")]
    [InlineData("    }\n}", "    }\n\n    [Fact]\n    public void Third() => Check(3);\n}", "")]
    public void An_edit_selects_the_tests_that_it_can_affect(string before, string after, string expected)
    {
        string current = Sample.Replace(before, after, StringComparison.Ordinal);

        Assert.NotEqual(Sample, current);
        Assert.Equal(expected, string.Join(' ', new ReleasedFile("SampleTests.cs", Sample).TestsChangedIn(current)));
    }

    private static async Task RunChangedTestsAsync(string name)
    {
        List<ReleasedFile> files = [];
        HashSet<string> tests = [];
        string[] retired = ReadRetired();
        foreach (ReleasedFile file in await PreviousRelease.ReadChangedFilesAsync($"tests/{name}"))
        {
            string[] selected = [.. ChangedTestsOf(file).Except(retired).Except(Suite.IsFullRun ? [] : file.ExtendedTests)];
            bool isIncluded = name switch
            {
                "Grid.Examples" => selected.Length > 0 || !file.Tests.Any(),
                "Grid.Tests" => selected.Length > 0 && file.ImportsOnlyPublicApi,

                // A test of an upgrade would now start from another release.
                _ => selected.Length > 0 && !file.Text.Contains(nameof(PreviousRelease), StringComparison.Ordinal),
            };
            if (!isIncluded || retired.Contains(file.Path))
                continue;
            files.Add(file);
            tests.UnionWith(selected);
        }

        TestContext.Current.TestOutputHelper?.WriteLine($"{tests.Count} tests in {files.Count} files have changed.");
        if (files.Count > 0)
            await BuildAndTestAsync(name, files, tests);
    }

    private static async Task BuildAndTestAsync(string name, List<ReleasedFile> files, HashSet<string> tests)
    {
        using ReleasedProject project = new(name);
        ExpectSuccess(await project.BuildAsync(files));
        if (tests.Count == 0)
            return;
        (CommandOutcome outcome, string[] run) = await project.TestAsync(tests);
        ExpectSuccess(outcome);
        Assert.Empty(tests.Except(run));
    }

    private static void ExpectSuccess(CommandOutcome outcome)
    {
        // The examples log to the console.
        string output = string.Join('\n', outcome.Output.Split('\n').TakeLast(400));
        Assert.True(outcome.ExitCode == 0, $"{Advice}\n{output}\n{outcome.Errors}");
    }

    private static IEnumerable<string> ChangedTestsOf(ReleasedFile file)
    {
        string current = Path.Combine(ConfigurationPagesTests.Root(), file.CurrentPath);
        return file.TestsChangedIn(File.Exists(current) ? File.ReadAllText(current) : "");
    }

    private static string[] ReadRetired() =>
        [.. File.ReadLines(Path.Combine(ConfigurationPagesTests.Root(), RetiredFile)).Where(static line => line is not ("" or ['#', ..]))];
}

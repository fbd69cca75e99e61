using System.Text.Json.Nodes;
using Grid.Harness;
using Grid.Server;
using Grid.Server.Serving;
using Xunit;

namespace Grid.Tests.Harness;

/// <summary>Checks that the harness is a program of its own, which can share a folder with <c>grid</c> and run the same silo.</summary>
public sealed class HarnessProgramTests
{
    [Theory]
    [InlineData("Grid.Harness")]
    [InlineData("Grid.Histories")]
    [InlineData("EntityFrameworkCore")]
    [InlineData("Orleans.Transactions")]
    public void Only_the_harness_depends_on_its_libraries(string name)
    {
        IEnumerable<string> references = typeof(GridCommand).Assembly.GetReferencedAssemblies().Select(static assembly => assembly.Name!);

        Assert.Contains(LibrariesOf("Grid.Harness").Keys, library => library.Contains(name, StringComparison.Ordinal));
        Assert.DoesNotContain(LibrariesOf("grid").Keys.Concat(references), library => library.Contains(name, StringComparison.Ordinal));
    }

    /// <summary>Both programs load the file that grid has resolved, and the runtime rejects one that is older than the reference.</summary>
    [Fact]
    public void The_harness_needs_no_newer_version_of_a_common_library()
    {
        Dictionary<string, string> own = LibrariesOf("grid");
        KeyValuePair<string, string>[] common = [.. LibrariesOf("Grid.Harness").Where(library => own.ContainsKey(library.Key))];

        Assert.NotEmpty(common);
        Assert.DoesNotContain(common, library => NumberOf(library.Value) > NumberOf(own[library.Key]));

        static Version NumberOf(string version) => Version.Parse(version.Split('-')[0]);
    }

    [Fact]
    public void Both_programs_have_the_same_runtime_settings()
    {
        Assert.Equal(SettingsOf("grid"), SettingsOf("Grid.Harness"));

        // One setting is the program's own name.
        static string SettingsOf(string program) =>
            Read($"{program}.runtimeconfig.json").ToJsonString().Replace($"\"{program}\"", "NAME", StringComparison.Ordinal);
    }

    [Fact]
    public void The_harness_does_not_make_its_silos_load_the_providers_of_metadata_stores()
    {
        string[] parts = [.. typeof(HarnessEntry).Assembly.GetCustomAttributes(typeof(ApplicationPartAttribute), inherit: false)
            .Cast<ApplicationPartAttribute>().Select(static part => part.AssemblyName)];

        Assert.Contains("Grid.Silo", parts);
        Assert.DoesNotContain(parts, static part => part.Split('.')[^1] is "Redis" or "AdoNet");
    }

    [Fact]
    public void Serve_has_no_hidden_options() => Assert.DoesNotContain(ServeCommand.Create().Options, static option => option.Hidden);

    [Theory]
    [InlineData(true, "bench", "--keys", "10")]
    [InlineData(true, "--help", "chaos")]
    [InlineData(true, "[suggest:9]", "bench --m")]
    [InlineData(true, "[suggest:14]", "grid bench --m")]
    [InlineData(false, "get", "bench")]
    [InlineData(false, "--help")]
    [InlineData(false, "")]
    public void The_first_command_selects_the_program(bool isHarness, params string[] arguments) =>
        Assert.Equal(isHarness, HarnessCommands.IsSelectedBy(arguments));

    [Fact]
    public void A_harness_that_runs_as_a_child_passes_on_its_exit_code()
    {
        string[] command = OperatingSystem.IsWindows() ? ["cmd", "/c", "exit 4"] : ["sh", "-c", "exit 4"];

        Assert.Equal(4, HarnessCommands.RunAsChild(command));
    }

    private static Dictionary<string, string> LibrariesOf(string program) => Read($"{program}.deps.json")["libraries"]!.AsObject()
        .Select(static library => library.Key.Split('/'))
        .ToDictionary(static parts => parts[0], static parts => parts[1]);

    private static JsonNode Read(string file) => JsonNode.Parse(File.ReadAllText(Path.Combine(AppContext.BaseDirectory, file)))!;
}

using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using System.Xml.Linq;
using Grid.Tests.Pages;
using Xunit;

namespace Grid.Tests.Tidy;

/// <summary>Checks that the solution, its filter and the picture of the architecture agree with the projects.</summary>
public sealed partial class SolutionTests
{
    /// <summary>The directory of each solution folder that is not part of the product.</summary>
    private static readonly Dictionary<string, string> TestFolders = new()
    {
        ["Tests"] = "tests",
        ["Samples"] = "tests/samples",
        ["Development tools"] = "tests/tools",
    };

    /// <summary>The solution folder of each project.</summary>
    private static readonly Dictionary<string, string> Folders = ReadFolders();

    [Fact]
    public void Every_project_is_in_a_solution_folder()
    {
        Assert.Equal(ProjectsIn("src"), Folders.Keys.Where(static project => !TestFolders.ContainsKey(Folders[project])).Order());
        foreach ((string folder, string directory) in TestFolders)
            Assert.Equal(ProjectsIn(directory), Folders.Keys.Where(project => Folders[project] == folder).Order());
    }

    [Fact]
    public void The_filter_has_every_project_but_the_tests()
    {
        JsonArray listed = JsonNode.Parse(Read("src/Grid.slnf"))!["solution"]!["projects"]!.AsArray();
        Assert.Equal(ProjectsIn("src").Select(static name => $@"src\{name}\{name}.csproj").Order(), listed.GetValues<string>().Order());
    }

    [Fact]
    public void The_picture_shows_every_project_in_its_solution_folder()
    {
        XNamespace svg = "http://www.w3.org/2000/svg";
        IEnumerable<(string, string)> shown =
            from box in XDocument.Parse(Read("src/docs/images/projects.svg")).Descendants(svg + "g")
            from label in box.Elements(svg + "text").Skip(1)
            select ($"Grid.{label.Value}", box.Descendants(svg + "tspan").Single().Value);
        Assert.Equal(ProjectsIn("src").Select(static project => (project, Folders[project])), shown.Order());
    }

    private static Dictionary<string, string> ReadFolders()
    {
        string solution = Read("Grid.sln");
        Dictionary<string, string> names = Entry().Matches(solution)
            .ToDictionary(static entry => entry.Groups["id"].Value, static entry => entry.Groups["name"].Value);
        return Nesting().Matches(solution).ToDictionary(pair => names[pair.Groups[1].Value], pair => names[pair.Groups[2].Value]);
    }

    private static IEnumerable<string> ProjectsIn(string folder) => Directory.GetDirectories(Path.Combine(Page.Root, folder))
        .SelectMany(static project => Directory.GetFiles(project, "*.csproj"))
        .Select(static file => Path.GetFileNameWithoutExtension(file))
        .Order();

    private static string Read(string file) => File.ReadAllText(Path.Combine(Page.Root, file));

    [GeneratedRegex("""= "(?<name>[^"]+)", "[^"]+", "(?<id>[^"]+)""")]
    private static partial Regex Entry();

    [GeneratedRegex(@"(\{[\w-]+\}) = (\{[\w-]+\})")]
    private static partial Regex Nesting();
}

using System.CommandLine.Parsing;
using System.Text.RegularExpressions;
using Grid.Tests.Server;
using Xunit;

namespace Grid.Tests.Pages;

/// <summary>Checks that the manual is consistent with itself and with the code.</summary>
public sealed partial class PagesTests
{
    public static TheoryData<string> Projects =>
        [.. Directory.GetFiles(Path.Combine(Page.Root, "src"), "*.csproj", SearchOption.AllDirectories).Select(file => Path.GetFileNameWithoutExtension(file)).Order(StringComparer.Ordinal)];

    [Fact]
    public void Every_link_leads_to_an_existing_file_and_heading()
    {
        Page[] pages = [.. Page.All()];
        Assert.NotEmpty(pages);
        AssertNone(pages.SelectMany(Broken));
    }

    [Fact]
    public void A_link_that_leads_nowhere_is_found()
    {
        Page page = Page.Of("src/docs/x.md", "# A `b` c\n[1](nowhere.md) [2](#a-b-c) [3](#a-b) `[4](code.md)`\n```\n[5](code.md)\n```\n[6](client.md#no-such-heading) [7](../../README.md)\n# A b c\n[8](#a-b-c-1)");
        Assert.Equal(["src/docs/x.md: nowhere.md", "src/docs/x.md: #a-b", "src/docs/x.md: client.md#no-such-heading"], Broken(page));
    }

    [Fact]
    public void Every_page_of_the_manual_can_be_reached_from_the_first_one()
    {
        HashSet<string> reached = ["README.md"];
        Queue<string> next = new(reached);
        while (next.TryDequeue(out string? name))
        {
            foreach (string target in Page.Read(name).Links().Select(link => Target(name, link)).Where(target => target.EndsWith(".md", StringComparison.Ordinal) && reached.Add(target)))
                next.Enqueue(target);
        }

        AssertNone(Page.All().Select(page => page.Name).Except(reached));
    }

    /// <summary>Newcomers find a folder through its project's page.</summary>
    [Theory]
    [MemberData(nameof(Projects))]
    public void The_page_of_a_project_names_its_folders_and_no_others(string project)
    {
        string home = Path.Combine(Page.Root, "src", project);
        IEnumerable<string> folders = Directory.GetDirectories(home)
            .Where(folder => Directory.EnumerateFiles(folder, "*.cs", SearchOption.AllDirectories).Any())
            .Select(folder => Path.GetFileName(folder)!)
            .Where(folder => folder is not ("bin" or "obj"));
        IEnumerable<string> named = Page.Read($"src/{project}/README.md").Lines
            .Where(line => line.StartsWith("| `", StringComparison.Ordinal))
            .SelectMany(line => FolderName().Matches(line.Split('|')[1]))
            .Select(match => match.Groups[1].Value);

        Assert.Equal(folders.Order(StringComparer.Ordinal), named.Order(StringComparer.Ordinal));
    }

    /// <summary>Catches references to folders that were renamed.</summary>
    [Fact]
    public void Every_folder_that_a_page_names_exists()
    {
        string[] folders = [.. new[] { "src", "tests", "deploy" }.SelectMany(top => Directory.EnumerateDirectories(Path.Combine(Page.Root, top), "*", SearchOption.AllDirectories)).Select(folder => folder.Replace('\\', '/'))];
        AssertNone(
            from page in Page.All()
            from line in page.Lines
            from Match named in NamedFolder().Matches(line)
            where !folders.Any(folder => folder.EndsWith($"/{named.Groups[1].Value}", StringComparison.Ordinal))
            select $"{page.Name}: {named.Value}");
    }

    /// <summary>The program must parse every command that a reader can copy from a page.</summary>
    [Fact]
    public void Every_command_on_a_page_can_be_used_as_it_is_printed()
    {
        (string Page, string Text)[] commands = [.. Page.All().SelectMany(page => page.Lines.SelectMany(line => Command().Matches(line)).Select(match => (page.Name, match.Groups[1].Value)))];
        Assert.NotEmpty(commands);
        IEnumerable<string> wrong =
            from command in commands
            from error in CommandTree.Create().Parse(CommandLineParser.SplitCommandLine(command.Text).ToArray()).Errors
            select $"{command.Page}: grid {command.Text}: {error.Message}";
        AssertNone(wrong);
    }

    /// <summary>Interactive zsh, the default shell of macOS, passes a comment to the program as arguments.</summary>
    [Fact]
    public void No_command_has_a_trailing_comment() =>
        AssertNone(from page in Page.All() from line in page.Lines where TrailingComment().IsMatch(line) select $"{page.Name}: {line}");

    /// <summary>Fails with the complete list of problems, so that all pages can be fixed in one pass.</summary>
    private static void AssertNone(IEnumerable<string> wrong)
    {
        string text = string.Join('\n', wrong);
        Assert.True(text.Length == 0, text);
    }

    private static IEnumerable<string> Broken(Page page) =>
        page.Links().Where(link => !Leads(page, link)).Select(link => $"{page.Name}: {link}");

    private static bool Leads(Page page, string link)
    {
        string target = Target(page.Name, link);
        bool itself = target == page.Name;
        if (!itself && !Path.Exists(Path.Combine(Page.Root, target)))
            return false;
        return link.Split('#', 2) is not [_, string anchor]
            || (target.EndsWith(".md", StringComparison.Ordinal) && (itself ? page : Page.Read(target)).Anchors().Contains(anchor));
    }

    /// <summary>Resolves a link on a page to a path from the repository root.</summary>
    private static string Target(string page, string link)
    {
        string path = link.Split('#')[0];
        return path.Length == 0 ? page : Path.GetRelativePath(Page.Root, Path.GetFullPath(Path.Combine(Page.Root, Path.GetDirectoryName(page)!, path))).Replace('\\', '/');
    }

    /// <summary>Matches a command line up to the first shell operator, or inline code that has options and no placeholders.</summary>
    [GeneratedRegex(@"(?:^ *(?:\$ )?grid |`grid (?=[^`\[|]* --[^`\[|]*`))([a-z](?:(?! [#&|><]|`).)*)")]
    private static partial Regex Command();

    [GeneratedRegex(@"^(?: {4,}|\$ )[\w./-]+ (?:.* )?# ")]
    private static partial Regex TrailingComment();

    [GeneratedRegex(@"`(\w+)/`")]
    private static partial Regex FolderName();

    [GeneratedRegex(@"`([\w./-]*\w)/`")]
    private static partial Regex NamedFolder();
}

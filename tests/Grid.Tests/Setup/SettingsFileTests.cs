using System.Text;
using Grid.Server;
using Grid.Server.Configuration;
using Xunit;

namespace Grid.Tests.Setup;

/// <summary>Tests the configuration file as editors save it, including partial writes.</summary>
public sealed class SettingsFileTests : IDisposable
{
    private readonly string _path = Path.GetTempFileName();

    public void Dispose()
    {
        if (Directory.Exists(_path))
            Directory.Delete(_path);
        else
            File.Delete(_path);
    }

    [Theory]
    [InlineData("", "it is empty")]
    [InlineData(" \r\n", "it is empty")]
    [InlineData("null", "it contains null instead of an object")]
    [InlineData("[1]", "it contains an array instead of an object")]
    [InlineData("\"Grid\"", "it contains a string instead of an object")]
    [InlineData("{\n \"Grid\": {\n \"Repl", "it ends unexpectedly in line 3")]
    [InlineData("{ \"Grid\": { \"Replicas\": 1 }", "it ends unexpectedly in line 1")]
    [InlineData("{\n \"Grid\": }", "line 2 is not valid JSON")]
    [InlineData("{\n} {}", "line 2 is not valid JSON")]
    [InlineData("{ \"Grid\": {\n \"Replicas\": 1,\n \"replicas\": 2 } }", "line 3 sets Grid:replicas a second time")]
    public void An_invalid_file_is_rejected_in_one_sentence(string content, string expected)
    {
        File.WriteAllText(_path, content);

        CommandException refused = Assert.Throws<CommandException>(() => Load());

        Assert.Equal(ExitCode.Usage, refused.ExitCode);
        Assert.StartsWith($"{_path} cannot be read: {expected}", refused.Message, StringComparison.Ordinal);
        Assert.DoesNotContain('\n', refused.Message);
    }

    [Fact]
    public void A_directory_in_the_place_of_the_file_is_named_as_one()
    {
        File.Delete(_path);
        Directory.CreateDirectory(_path);

        Assert.Contains("it is a directory", Assert.Throws<CommandException>(() => Load()).Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("utf-8", true)]
    [InlineData("utf-8", false)]
    [InlineData("utf-16", true)]
    [InlineData("utf-16", false)]
    [InlineData("utf-16BE", true)]
    [InlineData("utf-16BE", false)]
    [InlineData("utf-32", true)]
    public void Every_Unicode_encoding_gives_the_same_text(string name, bool mark)
    {
        Encoding encoding = Encoding.GetEncoding(name);
        File.WriteAllBytes(_path, [.. mark ? encoding.GetPreamble() : [], .. encoding.GetBytes("{\r\n // Größe\r\n \"Silo\": { \"Zone\": \"Köln\", },\r\n}\r\n")]);

        Assert.Equal("Köln", Load().Root["Silo:Zone"]);
    }

    [Fact]
    public void Letters_of_a_code_page_are_refused_in_a_value_by_their_line_and_do_no_harm_in_a_comment()
    {
        File.WriteAllBytes(_path, Encoding.Latin1.GetBytes("{\n // Größe\n \"Silo\": { \"Zone\": \"west\" }\n}"));
        Assert.Equal("west", Load().Root["Silo:Zone"]);

        File.WriteAllBytes(_path, Encoding.Latin1.GetBytes("{\n // Größe\n \"Silo\": { \"Zone\": \"Köln\" }\n}"));
        Assert.Contains("cannot be read: line 3 contains invalid UTF-8", Assert.Throws<CommandException>(() => Load()).Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Null_means_the_default()
    {
        File.WriteAllText(_path, """{ "Silo": { "SiloPort": null, "Zone": null }, "Grid": { "SnapshotDirectory": null, "ShardCount": null, "Replicas": 2 } }""");

        ServerSettings settings = ServerSettings.Read(Load());

        Assert.Equal((11111, "", "", 64, 2), (settings.Silo.SiloPort, settings.Silo.Zone, settings.Grid.SnapshotDirectory, settings.Grid.ShardCount, settings.Grid.Replicas));
        Assert.Equal("default", Load().OriginOf("Grid:ShardCount").ToString());
        Assert.Equal(_path, Load().OriginOf("Grid:Replicas").ToString());
        Assert.Empty(settings.Warnings);
    }

    [Theory]
    [InlineData("""{ "Grid": { "ShardCount": {} } }""", "Grid:ShardCount must be a single value, not a section.")]
    [InlineData("""{ "Grid": { "ShardCount": [ 5 ] } }""", "Grid:ShardCount must be a single value, not a section.")]
    [InlineData("""{ "Grid": 5 }""", "Grid is '5'; expected a JSON object with keys.")]
    public void A_section_in_place_of_a_value_is_rejected_and_vice_versa(string content, string expected)
    {
        File.WriteAllText(_path, content);

        Assert.Contains(expected, Assert.Throws<CommandException>(() => ServerSettings.Read(Load())).Message, StringComparison.Ordinal);
    }

    private ServerConfiguration Load() => ServerConfiguration.Load(_path, new Dictionary<string, string?>());
}

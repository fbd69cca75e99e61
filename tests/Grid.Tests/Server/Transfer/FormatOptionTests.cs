using System.CommandLine;
using System.Text;
using Grid.Core.Tests.Formats.Oracles;
using Grid.Server.Commands.Transfer;
using Grid.Server.Transfer.Rows;
using Grid.Tests.Pages;
using Xunit;

namespace Grid.Tests.Server.Transfer;

/// <summary>Tests how <c>grid import</c> and <c>grid export</c> choose the format of a file.</summary>
public sealed class FormatOptionTests
{
    [Theory]
    [InlineData("dump.csv")]
    [InlineData("dump.tsv")]
    [InlineData("dump.jsonl")]
    public void A_snapshot_of_an_earlier_release_is_recognized_under_any_name(string name)
    {
        string golden = Path.Combine(Page.Root, "tests/Grid.Tests/Server/Backups/Format1/shard-0000-000001.rdb");
        Assert.Equal(FileFormat.Rdb, FormatOf(name, File.ReadAllBytes(golden)));
    }

    [Theory]
    [InlineData("REDIS0009\u00FA")]
    [InlineData("REDIS0009\u00FF")]
    [InlineData("VALKEY080\u00FE")]
    [InlineData("VCS\u0001\u0002")]
    [InlineData("*2\r\n$6\r\nSELECT\r\n")]
    public void A_signature_overrides_the_extension_but_not_the_option(string start)
    {
        byte[] content = Encoding.Latin1.GetBytes(start);
        Assert.Equal(FileFormat.Rdb, FormatOf("dump.csv", content));
        Assert.Equal(FileFormat.Tsv, FormatOf("dump.csv", content, "--format", "tsv"));
    }

    [Theory]
    [InlineData("")]
    [InlineData("REDIS0009,host\n1,a\n")]
    [InlineData("VCS\turl\ngit\ta\n")]
    [InlineData("*id,name\r\n$1,a\r\n")]
    public void Text_that_resembles_a_signature_is_read_as_rows(string text) =>
        Assert.Equal(FileFormat.Csv, FormatOf("rows.CSV", Encoding.UTF8.GetBytes(text)));

    [Theory]
    [InlineData("dump.csv", "", "Rdb", 1)]
    [InlineData("dump.ndjson", "", "Rdb", 1)]
    [InlineData("dump.rdb", "", "Rdb", 0)]
    [InlineData("dump.csv", "--format rdb", "Rdb", 0)]
    [InlineData("dump.csv", "--format csv", "Csv", 0)]
    public void Only_the_option_makes_an_export_write_rows(string name, string arguments, string format, int warningCount)
    {
        FormatOption option = new();
        List<string> warnings = [];
        Assert.Equal(format, option.OutputFormatOf(new Command("export") { option }.Parse(arguments), name, warnings.Add).ToString());
        Assert.Equal(warningCount, warnings.Count);
    }

    private static FileFormat FormatOf(string name, byte[] content, params string[] arguments)
    {
        using TemporaryFolder folder = new();
        File.WriteAllBytes(folder.File(name), content);
        FormatOption option = new();
        return option.InputFormatOf(new Command("import") { option }.Parse(arguments), folder.File(name));
    }
}

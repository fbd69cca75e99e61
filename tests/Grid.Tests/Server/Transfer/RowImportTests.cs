using System.CommandLine;
using System.Text;
using CsCheck;
using Grid.Server;
using Grid.Server.Commands.Transfer;
using Grid.Server.Transfer;
using Grid.Server.Transfer.Rows;
using Xunit;

namespace Grid.Tests.Server.Transfer;

/// <summary>Tests how CSV and JSON Lines files, as people save them, become entries.</summary>
public sealed class RowImportTests
{
    private const string Clean = "id,name,zip,total,paid\n1,Zoë,00123,1234.50,true\n2,\"B, \"\"b\"\"\",10115,,false\n";

    private static readonly string[] Expected =
    [
        """1={"id":1,"name":"Zoë","zip":"00123","total":1234.50,"paid":true}""",
        """2={"id":2,"name":"B, \"b\"","zip":"10115","paid":false}""",
    ];

    public static TheoryData<string> SameTable =>
    [
        Clean,
        Clean.TrimEnd(),
        Clean.Replace("\n", "\r\n"),
        Clean.Replace("\n", "\r"),
        Clean.Replace("\n", ",\n"),
        Clean.Replace("e\n", "e,\n"),
        Clean.Replace("\n", "\n\n  \n,,,,\n"),
        Clean.Replace("true", "TRUE"),
        $"Orders; \"May\nExported,2024-05-31\n\n{Clean}",
        $"sep=;\n{SeparatedBy(";")}",
        SeparatedBy("\t"),
        SeparatedBy("|"),
        SeparatedBy(" , "),
    ];

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("NULL", "", ".000", "")]
    [InlineData(@"\N", "", ".25+02", ".25+02:00")]
    [InlineData("-", "--null -", " UTC", "Z")]
    public void The_missing_values_and_timestamps_of_a_database_need_no_types(string none, string options, string end, string expected) =>
        Assert.Equal(
            [$$"""1={"id":1,"name":"a","total":2.5,"at":"2026-07-16T09:30:00{{expected}}"}""", """2={"id":2}"""],
            Import($"id,name,total,at\n1,a,2.5,2026-07-16 09:30:00{end}\n2,{none},{none},{none}\n", options));

    [Theory]
    [InlineData("5")]
    [InlineData("true")]
    [InlineData("1/2/2026")]
    public void A_column_that_is_mostly_NULL_is_text(string cell) => Assert.Equal(
        [$$"""1={"id":1,"a":"{{cell}}"}""", """2={"id":2,"a":"NULL"}""", """3={"id":3,"a":"NULL"}"""],
        Import($"id,a\n1,{cell}\n2,NULL\n3,NULL\n"));

    /// <summary>This takes hours if each cell examines the others.</summary>
    [Fact]
    public void A_wide_row_of_quoted_markers_is_imported()
    {
        IEnumerable<int> columns = Enumerable.Range(0, 100_000);
        string header = string.Join(',', columns.Select(static column => $"\"c{column}\""));
        string Row(int id, string cell) => $"\"{id}\",{string.Join(',', columns.Select(_ => $"\"{cell}\""))}\n";

        Assert.Equal("""2={"id":2}""", Import($"\"id\",{header}\n{Row(1, "5")}{Row(2, "NULL")}")[1]);
    }

    [Fact]
    public void Another_column_can_show_that_NULL_is_missing() => Assert.Equal(
        ["""1={"id":1,"a":5,"b":1}""", """2={"id":2,"b":2}""", """3={"id":3}"""], Import("id,a,b\n1,5,1\n2,NULL,2\n3,NULL,NULL\n"));

    [Theory]
    [InlineData("NULL", "NULL", "")]
    [InlineData(@"\N", @"\\N", "")]
    [InlineData("NULL", "NULL", "--null NULL")]
    [InlineData("NULL", "NULL", "--type name=text")]
    public void A_quoted_marker_is_text(string marker, string json, string options) => Assert.Equal(
        [$$"""1={"id":1,"name":"{{json}}","a":5}""", """2={"id":2}"""],
        Import($"id,name,a\n1,\"{marker}\",5\n2,{marker},{marker}\n", options));

    [Fact]
    public void A_quoted_marker_is_text_although_no_value_is_missing() => Assert.Equal(
        ["""1={"id":1,"name":"NULL"}""", """2={"id":2,"name":"Ada"}"""], Import("id,name\n1,\"NULL\"\n2,Ada\n", "--null NULL"));

    [Fact]
    public void A_quoted_marker_among_plain_numbers_is_refused() =>
        Assert.Contains("--null NULL", Assert.ThrowsAny<Exception>(() => Import("id,a\n1,5\n2,6\n3,\"NULL\"\n")).Message);

    [Theory]
    [InlineData("", """1={"id":1,"name":"NULL"}""")]
    [InlineData("--null NULL", """1={"id":1}""")]
    public void A_file_that_quotes_every_cell_can_lack_a_number(string options, string first) => Assert.Equal(
        [first, """2={"id":2,"name":"b","a":5}"""], Import("id,name,a\n\"1\",\"NULL\",\"NULL\"\n\"2\",\"b\",\"5\"\n", options));

    [Fact]
    public void NULL_in_text_alone_is_a_value() => Assert.Equal(["""1={"id":1,"name":"NULL"}"""], Import("id,name\n1,NULL\n"));

    [Theory]
    [MemberData(nameof(SameTable))]
    public void The_layout_does_not_change_the_entries(string file) => Assert.Equal(Expected, Import(file));

    [Fact]
    public void Unicode_is_detected_and_other_encodings_must_be_named()
    {
        foreach (Encoding encoding in (Encoding[])[Encoding.UTF8, Encoding.Unicode, Encoding.BigEndianUnicode, Encoding.UTF32])
            Assert.Equal(Expected, Import([.. encoding.Preamble, .. encoding.GetBytes(Clean)], "--key ID"));
        Assert.Equal(Expected, Import(Encoding.Unicode.GetBytes(Clean), "--key id"));

        byte[] ansi = Encoding.Latin1.GetBytes(Clean);
        Assert.StartsWith("line 2: the text is not valid utf-8", Assert.Throws<RowException>(() => Import(ansi, "--key id")).Message);
        Assert.Equal(Expected, Import(ansi, "--key id --encoding windows-1252"));
    }

    [Theory]
    [InlineData("", "it is empty")]
    [InlineData("id,a\n", "no rows")]
    [InlineData("PK\u0003\u0004", "workbook")]
    [InlineData("Title\nno;a\n1;2", "line 2: there is no column 'id'. Choose one with --key: 'no', 'a'")]
    [InlineData("code,name\nDE,Germany\nID,Indonesia\nIT,Italy", "'code', 'name'. If this is a title, add --header-line 3")]
    [InlineData("_key,id,zip\n'1,1,'00123", "Omit --key")]
    [InlineData("\uFEFFid,a\nx,y\n\uFEFFid,a\nz,y", "line 3: the row repeats the header")]
    [InlineData("id,a,A\n1,2,3", "line 1: two columns are named")]
    [InlineData("id,a\n1,\"x\r\ny\"\n\n1,z", "line 5: the key '1' is also in line 2")]
    [InlineData("id,a\r\n\r\n,x\r\n", "line 3: the key ('id') is empty")]
    [InlineData("id,a\n1.23E+15,x", "line 2: '1.23E+15' in column 'id'")]
    [InlineData("id,a\n1,x\n2", "line 3: the row that begins with '2' has 1 cells")]
    [InlineData("id,a\n1,x,y", "line 2: column 3 has a value")]
    [InlineData("id,a,b\n1,x,\n2,x,y,", "line 3: the row has 4 cells")]
    [InlineData("id,a\n1,x\n2,\"y\n3,z\n", "line 3: a quote")]
    [InlineData("id,a\n1,x\n2,\"y\n3,\"z\"\n", "line 3: a quote")]
    [InlineData("id,a\nx,y\nid,a", "line 3: the row repeats the header")]
    [InlineData("id,a\nx,1\nTotal,1", "line 3: the row seems to hold totals")]
    [InlineData("id,a\n1,5\n2,n/a\n3,6", "line 3: 'n/a' in column 'a' is not a plain number")]
    [InlineData("id;a\n1;12,5", "--decimal comma")]
    [InlineData("id;a\n1;12\n2;1.234", "line 3: '1.234' in column 'a' can have a decimal point or a thousands separator")]
    [InlineData("id,a\n1,01/02/2024", "--type a=date:")]
    [InlineData("id;a\n1;12.5", "line 2: '12.5'", "--decimal comma")]
    [InlineData("id,a\n1,x", "line 2: 'x' in column 'a' is not of the type number", "--type a=number")]
    [InlineData("id,a\n1,x", "there is no column 'b'", "--type b=text")]
    [InlineData("{\"id\":1}\n\n{\"id\":2,}", "line 3: the JSON is not valid", "--format jsonl")]
    [InlineData("{\"id\":1,\"a\":1,\"a\":2}", "line 1: the JSON is not valid", "--format jsonl")]
    [InlineData("{\"id\":1}\n{\"id\":\"1\"}", "line 2: the key '1' is also in line 1", "--format jsonl")]
    [InlineData("{\"id\":null}", "expected a string or an integer", "--format jsonl")]
    [InlineData("[{\"id\":1}]", "JSON array", "--format jsonl")]
    public void A_doubtful_file_is_refused_before_any_write(string file, string expected, string options = "")
    {
        RowException refused = Assert.Throws<RowException>(() => Examine(Encoding.UTF8.GetBytes(file), $"--key id {options}"));
        Assert.Contains(expected, refused.Message);
    }

    [Theory]
    [InlineData("Exported,today\nid,a\n1,x", "--header-line 2")]
    [InlineData("_key,id,a\nk,1,x", "--type _key=skip")]
    [InlineData("\uFEFF\n\uFEFF{\"id\":1,\"a\":\"x\"}", "--format jsonl")]
    public void An_unusual_layout_can_be_imported(string file, string options) =>
        Assert.Equal(["""1={"id":1,"a":"x"}"""], Import(file, options));

    [Theory]
    [InlineData("+4930123", "", "\"+4930123\"")]
    [InlineData("12345678901234567890", "", "\"12345678901234567890\"")]
    [InlineData("9007199254740993", "", "9007199254740993")]
    [InlineData("12E3", "", "\"12E3\"")]
    [InlineData("10.0.0.1", "", "\"10.0.0.1\"")]
    [InlineData("2024-01-31", "", "\"2024-01-31\"")]
    [InlineData("\" 'x \"", "", "\" 'x \"")]
    [InlineData("\u2212.5", "", "-0.5")]
    [InlineData("12.0", "", "12")]
    [InlineData("-1.20E+01", "", "-12")]
    [InlineData("1.5E-40", "", "1.5E-40")]
    [InlineData("[1,2]", "", "[1,2]")]
    [InlineData("1.234,5", "--decimal comma", "1234.5")]
    [InlineData("1,234", "--decimal point", "1234")]
    [InlineData("007", "--type a=number", "7")]
    [InlineData("7", "--type A=text", "\"7\"")]
    [InlineData("Yes", "--type a=boolean", "true")]
    [InlineData("01/02/2024", "--type a=date:d/M/yyyy", "\"2024-02-01\"")]
    [InlineData("1/2/2024 13:05", "--type \"a=date:M/d/yyyy H:mm\"", "\"2024-01-02T13:05:00\"")]
    public void A_cell_keeps_its_meaning(string cell, string options, string json) =>
        Assert.Equal([$$"""007={"b":{{json}}}"""], Import($"id;a\n007;{cell}", $"--type id=skip --rename a=b {options}"));

    [Theory]
    [InlineData("--separator ab")]
    [InlineData("--encoding klingon")]
    [InlineData("--type a=date:d/M")]
    [InlineData("--type a")]
    [InlineData("--format jsonl --decimal comma")]
    public void A_wrong_option_is_a_usage_error(string options) =>
        Assert.Equal(ExitCode.Usage, Assert.Throws<CommandException>(() => Import(Clean, options)).ExitCode);

    [Fact]
    public void Mixed_types_and_spaces_around_a_key_cause_warnings()
    {
        using RowImport import = Examine("{\"id\":1}\n{\"id\":\"2 \"}\n{\"id\":\"3 \"}"u8.ToArray(), "--key id --format jsonl");
        Assert.Collection(
            import.Notes,
            static note => Assert.Contains("'2 ' in line 2 has spaces", note),
            static note => Assert.Contains("'id' has another type in line 2", note));
    }

    [Fact]
    public void An_unclosed_quote_does_not_read_the_whole_file_into_memory() => Assert.StartsWith(
        "line 2: the row is longer", Assert.Throws<RowException>(() => Import($"id,a\n1,\"{new string('\n', 9 << 20)}")).Message);

    [Theory]
    [InlineData("first", 1)]
    [InlineData("last", 3)]
    public async Task Only_the_chosen_row_of_a_repeated_key_is_written(string policy, int expected)
    {
        using RowImport import = Examine("id,a\nx,1\nx,2\nx,3\ny,4"u8.ToArray(), $"--key id --type id=skip --duplicates {policy}");
        MemoryTarget target = new() { Refused = 100 };
        using EntryWriter writer = new(target, new ImportSettings { Keyspaces = new Dictionary<int, string>() }, import.Report);

        await import.WriteAsync(writer, "k", static _ => { }, Token);

        Assert.Equal([$$"""k/x={"a":{{expected}}}""", """k/y={"a":4}"""], target.Lines);
        Assert.Equal((2, 2), (import.Report.Written, import.Report.Duplicates));
    }

    [Fact]
    public void Repeated_keys_are_found_when_they_do_not_fit_in_memory() => Gen.Select(Gen.Int[0, 80].Array[0, 200], Gen.Bool).Sample(
        static sample =>
        {
            (int[] keys, bool keepsLast) = sample;
            using RepeatedKeys repeated = new(keepsLast ? DuplicatePolicy.Last : DuplicatePolicy.First, maxKeysInMemory: 4);
            foreach ((int line, int key) in keys.Index())
                repeated.Add($"{key}", line);

            Assert.Equal(keys.Length - keys.Distinct().Count(), repeated.Resolve(CancellationToken.None));
            foreach ((int line, int key) in keys.Index())
                Assert.Equal(line != (keepsLast ? Array.LastIndexOf(keys, key) : Array.IndexOf(keys, key)), repeated.IsSkipped(line));
            long? first = keys.Index().Where(row => Array.IndexOf(keys, row.Item) < row.Index).Min(static row => (long?)row.Index);
            Assert.Equal(first, repeated.First?.Line);
        },
        iter: 30);

    internal static RowImport Examine(byte[] file, string arguments)
    {
        RowOptions options = new();
        FormatOption formats = new();
        Command command = new("import") { formats };
        Array.ForEach(options.All, command.Add);
        ParseResult parsed = command.Parse(arguments);
        Assert.Empty(parsed.Errors);
        FileFormat format = parsed.GetValue(formats) ?? FileFormat.Csv;
        RowImport import = new(new MemoryStream(file), format, options.Read(parsed, format));
        import.Examine(static _ => { }, CancellationToken.None);
        return import;
    }

    private static string SeparatedBy(string separator) => Clean.Replace(",", separator).Replace($"B{separator}", "B,");

    private static string[] Import(string file, string options = "") => Import(Encoding.UTF8.GetBytes(file), $"--key id {options}");

    private static string[] Import(byte[] file, string arguments)
    {
        using RowImport import = Examine(file, arguments);
        return [.. import.Rows.Select(static row => $"{row.Key}={Encoding.UTF8.GetString(row.Value.Span)}")];
    }
}

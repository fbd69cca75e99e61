using System.Buffers;
using System.Text;
using System.Text.Json.Nodes;
using CsCheck;
using Grid.Formats.Rdb;
using Grid.Server.Transfer.Rows;
using Xunit;

namespace Grid.Tests.Server.Transfer;

/// <summary>Tests the CSV and JSON Lines files of <c>grid export</c>.</summary>
public sealed class RowExportTests
{
    private static readonly Gen<string> Texts = Gen.OneOf(
            "a", "A", "0", "1", "00123", ".", ",", ";", "\"", "'", "=", "-", " ", "\t", "\r", "\n", "true", "[", "]", "{",
            "é", "🙂", "1/2/2024", "E", "_key", "_value", "\u00A0", "|", "NULL", @"\N")
        .Array[0, 3].Select(static parts => string.Concat(parts));

    private static readonly Gen<string> Members = Gen.OneOf(
        Texts.Select(static text => JsonValue.Create(text).ToJsonString()),
        Gen.OneOf("0", "-1.50", "1E5", "123456789012345678901234", "true", "[]", """{"a":[null,"\n"]}"""));

    private static readonly Gen<string> Objects = Gen.Select(Texts, Members).Array[0, 4].Select(static members =>
        new JsonObject(members.DistinctBy(static one => one.Item1)
            .Select(static one => KeyValuePair.Create(one.Item1, JsonNode.Parse(one.Item2)))).ToJsonString());

    [Theory]
    [InlineData("csv")]
    [InlineData("tsv")]
    [InlineData("jsonl")]
    public void An_import_restores_the_exported_entries(string format) =>
        Gen.Select(Texts.Where(static key => key.Length > 0), Gen.OneOf(Objects, Texts), Gen.OneOf(0, 4_000_000_000_000, 4_000_000_000_120))
            .Array[1, 8].Sample(sample =>
            {
                (string Key, string Value, long Expiry)[] entries = [.. sample.DistinctBy(static entry => entry.Item1)];
                using RowImport import = RowImportTests.Examine(Export(Enum.Parse<FileFormat>(format, true), entries), $"--format {format}");

                Assert.Equal(entries.Length, import.Rows.Count());
                foreach ((Row row, (string key, string value, long expiry)) in import.Rows.Zip(entries))
                {
                    string read = Encoding.UTF8.GetString(row.Value.Span);
                    Assert.Equal((key, expiry), (row.Key, row.Expiry?.ToUnixTimeMilliseconds() ?? 0));
                    Assert.True(read == value || JsonNode.DeepEquals(JsonNode.Parse(read), JsonNode.Parse(value)), $"{value} became {read}");
                }
            });

    [Theory]
    [InlineData("=1+1", "'=1+1")]
    [InlineData("NULL", "\"NULL\"")]
    [InlineData("@SUM(A1)", "'@SUM(A1)")]
    [InlineData("-x", "'-x")]
    [InlineData("00123", "'00123")]
    [InlineData("1-2", "'1-2")]
    [InlineData("SEPT2", "'SEPT2")]
    [InlineData("3 pm", "'3 pm")]
    [InlineData("TRUE", "'TRUE")]
    [InlineData("x;=1", "\"x;=1\"")]
    [InlineData("12 Main Street", "12 Main Street")]
    [InlineData("order:17", "order:17")]
    public void Text_stays_text_in_a_spreadsheet(string text, string cell) => Assert.Equal(
        $"\uFEFF_key,{cell},n\r\n{cell},{cell},-5\r\n",
        Encoding.UTF8.GetString(Export(FileFormat.Csv, (text, $$"""{"{{text}}":"{{text}}","n":-5}""", 0))));

    [Fact]
    public void A_binary_value_is_named() =>
        Assert.Contains("'b' is binary", Assert.Throws<NotSupportedException>(() => Export(FileFormat.Jsonl, ("b", "\0\u0001", 0))).Message);

    private static byte[] Export(FileFormat format, params (string Key, string Value, long Expiry)[] entries)
    {
        ArrayBufferWriter<byte> file = new();
        RdbWriter rdb = new(file);
        rdb.WriteExportHeader();
        foreach ((string key, string value, long expiry) in entries)
            rdb.WriteEntry(Encoding.UTF8.GetBytes(key), Encoding.UTF8.GetBytes(value), expiry);
        rdb.WriteEnd();
        RdbWriter.WriteChecksum(file, 0);
        using MemoryStream output = new();
        using RowExport export = new(output, format, skipsUnsupported: false);
        Assert.True(export.WriteAsync(file.WrittenMemory, CancellationToken.None).AsTask().IsCompletedSuccessfully);
        export.Complete(CancellationToken.None);
        return output.ToArray();
    }
}

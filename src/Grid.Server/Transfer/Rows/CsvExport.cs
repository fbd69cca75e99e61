using System.Text.Json;
using CsvHelper;

namespace Grid.Server.Transfer.Rows;

/// <summary>Converts exported JSON Lines to a table with a column for each member that any row has.</summary>
internal static class CsvExport
{
    /// <summary>The limit of spreadsheets.</summary>
    private const int MaxColumns = 16_384;

    /// <exception cref="NotSupportedException">The rows have too many different members.</exception>
    public static void Write(Stream rows, Stream output, char separator, CancellationToken cancellation)
    {
        OrderedDictionary<string, string> cells = new() { [ExportColumns.Key] = "" };
        foreach (JsonProperty member in Read(rows, cancellation).SelectMany(static row => row.EnumerateObject()))
        {
            if (cells.TryAdd(member.Name, "") && cells.Count > MaxColumns)
                throw new NotSupportedException($"the values have more than {MaxColumns} different members. Export them as JSON Lines.");
        }

        // Excel needs the byte order mark. It splits at the separator of the user's region, so any of those needs quotes.
        // Databases read NULL without quotes as a missing value.
        CsvWriterOptions options = new()
        {
            Separator = separator,
            WriteByteOrderMark = true,
            Quoting = CsvQuoting.WhenNeededOrWhitespace,
            ShouldQuote = static (cell, _, _, _) => cell.ContainsAny(",;\t|") || cell is "NULL",
        };
        using CsvWriter csv = CsvWriter.Create(output, options, leaveOpen: true);
        foreach (string name in cells.Keys)
            csv.WriteField(CellText.Protect(name));
        csv.EndRecord();
        foreach (JsonElement row in Read(rows, cancellation))
        {
            foreach (JsonProperty member in row.EnumerateObject())
                cells[member.Name] = CellOf(member.Value);
            for (int column = 0; column < cells.Count; column++)
            {
                csv.WriteField(cells.GetAt(column).Value);
                cells.SetAt(column, "");
            }

            csv.EndRecord();
        }
    }

    private static string CellOf(JsonElement value) => value.ValueKind switch
    {
        JsonValueKind.String => CellText.Protect(value.GetString()!),
        JsonValueKind.Null => "",
        _ => value.GetRawText(),
    };

    private static IEnumerable<JsonElement> Read(Stream rows, CancellationToken cancellation)
    {
        rows.Position = 0;
        using StreamReader lines = new(rows, leaveOpen: true);
        while (lines.ReadLine() is { } line)
        {
            cancellation.ThrowIfCancellationRequested();
            using JsonDocument row = JsonDocument.Parse(line);
            yield return row.RootElement;
        }
    }
}

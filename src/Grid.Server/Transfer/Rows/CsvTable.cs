using CsvHelper;

namespace Grid.Server.Transfer.Rows;

/// <summary>A row of a CSV file: its first line, its cells, and whether each cell is in quotes.</summary>
internal readonly record struct CsvRow(long Line, string[] Cells, bool[] IsQuoted)
{
    /// <summary>Whether the row has a value without quotes.</summary>
    public bool HasUnquotedCell { get; } = Cells.Where((cell, index) => cell.Length > 0 && !IsQuoted[index]).Any();
}

/// <summary>The table in a CSV file. Its header is the first row that names the key column, which also reveals the separator.</summary>
internal sealed class CsvTable
{
    private const int MaxTitleLines = 50;
    private const string QuoteAdvice = "Enclose cells that contain the separator in quotes";

    private static readonly char[] Separators = [',', ';', '\t', '|'];

    private readonly Stream _file;
    private readonly RowSettings _settings;

    /// <exception cref="RowException">The file has no header.</exception>
    public CsvTable(Stream file, RowSettings settings)
    {
        _file = file;
        _settings = settings;
        (HeaderLine, Separator) = FindHeader();
        Header = Records().First().Cells;
    }

    public int HeaderLine { get; }

    public char Separator { get; }

    public string[] Header { get; }

    /// <summary>Returns the rows below the header that are not empty. Each has a cell for every named column.</summary>
    public IEnumerable<CsvRow> Rows()
    {
        int width = Array.FindLastIndex(Header, static name => !string.IsNullOrWhiteSpace(name)) + 1;
        int? firstLength = null;
        foreach (CsvRow row in Records().Skip(1).Where(static record => !record.Cells.All(string.IsNullOrWhiteSpace)))
        {
            (long line, string[] cells, _) = row;
            if (cells.Length < width)
            {
                throw new RowException(line, $"the row that begins with {RowException.Show(cells[0])} has {cells.Length} cells, but the " +
                    $"header has {width}. Complete or remove it.");
            }

            // Extra cells are empty in every row, or they come from a separator in a value.
            firstLength ??= cells.Length;
            if (cells.Length != firstLength && Math.Max(cells.Length, firstLength.Value) > Header.Length)
                throw new RowException(line, $"the row has {cells.Length} cells, but the first one has {firstLength}. {QuoteAdvice}.");
            ExpectNamed(line, cells);
            if (RepeatsHeader(cells))
                throw new RowException(line, "the row repeats the header. Remove it.");
            yield return row;
        }
    }

    private static CsvReader CreateReader(RowText text, char separator, Action<CsvMalformedRecord>? onMalformed)
    {
        CsvReaderOptions options = new()
        {
            Separator = separator,
            HasHeader = false,
            SkipEmptyLines = false,
            TrimWhitespace = true,
            OnMalformedRecord = onMalformed,
        };
        return CsvReader.Create(text, options, leaveOpen: true);
    }

    private static string[] CellsOf(CsvReader reader) => [.. Enumerable.Range(0, reader.FieldCount).Select(index => reader.GetString(index))];

    private static bool[] QuotesOf(CsvReader reader) =>
        [.. Enumerable.Range(0, reader.FieldCount).Select(index => reader.GetRawSpan(index).Contains((byte)'"'))];

    private static int LinesOf(ReadOnlySpan<byte> record) => 1 + record.Count("\n"u8) + record.Count("\r"u8) - record.Count("\r\n"u8);

    /// <summary>Detects concatenated files. An exported entry can equal the header, but never begins with a byte order mark.</summary>
    private bool RepeatsHeader(string[] cells) => cells[0].StartsWith('\uFEFF')
        ? cells[0][1..] == Header[0]
        : !_settings.IsExport && cells.AsSpan().SequenceEqual(Header);

    private void ExpectNamed(long line, string[] cells)
    {
        for (int index = 0; index < cells.Length; index++)
        {
            if (string.IsNullOrWhiteSpace(Header.ElementAtOrDefault(index)) && !string.IsNullOrWhiteSpace(cells[index]))
            {
                throw new RowException(line, $"column {index + 1} has a value, but no name in line {HeaderLine}. {QuoteAdvice}, name the " +
                    "column, or specify --header-line.");
            }
        }
    }

    private IEnumerable<CsvRow> Records()
    {
        using RowText text = OpenAt(HeaderLine);
        using CsvReader reader = CreateReader(text, Separator, _ => throw new RowException(
            text.Line, "a quote is misplaced or not closed. Enclose the whole cell in quotes, and double each quote in it."));
        while (reader.Read())
        {
            string[] cells = CellsOf(reader);
            Array.ForEach(cells, text.ExpectDecoded);
            yield return new CsvRow(text.Line, cells, QuotesOf(reader));
            text.BeginRow(text.Line + LinesOf(reader.RawRecord));
        }
    }

    /// <summary>Skips the title lines as plain text, because they need not be valid CSV.</summary>
    private RowText OpenAt(int line)
    {
        RowText text = new(_file, _settings.Encoding);
        bool hasMore = true;
        while (hasMore && text.Line < line - 1)
            hasMore = text.ReadLine() is not null;
        text.BeginRow(line);
        return text;
    }

    private (int Line, char Separator) FindHeader()
    {
        (int Line, string[] Cells) widest = (0, []);
        foreach (int line in _settings.HeaderLine is { } stated ? [stated] : Enumerable.Range(1, MaxTitleLines + 1))
        {
            (char Separator, string[] Cells)[] readings = [.. (_settings.Separator is { } chosen ? [chosen] : Separators)
                .Select(separator => (Separator: separator, Cells: NamesAt(line, separator)))
                .OrderByDescending(static reading => reading.Cells.Length)];
            if (readings.FirstOrDefault(reading => reading.Cells.Any(_settings.IsKey)) is (char found, not null))
            {
                if (_settings.HeaderLine is null)
                    ExpectOnlyTitlesAbove(line, found);
                return (line, found);
            }

            if (readings[0].Cells.Length > widest.Cells.Length)
                widest = (line, readings[0].Cells);
        }

        throw widest.Line == 0
            ? new RowException(_settings.HeaderLine is null ? "it is empty." : $"line {_settings.HeaderLine} (--header-line) is empty.")
            : new RowException(widest.Line, _settings.DescribeMissingKey(widest.Cells));
    }

    /// <summary>A value can equal the name in a wrong <c>--key</c>. Taking its row for the header would drop those above.</summary>
    private void ExpectOnlyTitlesAbove(int header, char separator)
    {
        int width = Math.Max(2, NamesAt(header, separator).Length);
        for (int line = 1; line < header; line++)
        {
            string[] names = NamesAt(line, separator);
            if (names.Length >= width)
                throw new RowException(line, $"{_settings.DescribeMissingKey(names)} If this is a title, add --header-line {header}.");
        }
    }

    private string[] NamesAt(int line, char separator)
    {
        using RowText text = OpenAt(line);
        using CsvReader reader = CreateReader(text, separator, onMalformed: null);
        try
        {
            return reader.Read() ? [.. CellsOf(reader).Where(static cell => cell.Length > 0)] : [];
        }
        catch (RowException)
        {
            // With this separator, a quote in the line is never closed.
            return [];
        }
    }
}

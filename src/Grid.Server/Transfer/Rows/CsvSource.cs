using System.Buffers;
using System.Text.Json;
using Grid.Client.Serialization;
using Grid.Server.Formatting;

namespace Grid.Server.Transfer.Rows;

/// <summary>Converts the rows of a CSV file to JSON objects. An empty cell leaves its member out.</summary>
/// <remarks>Each column has one type, except in an export, whose text is marked wherever it looks like anything else.</remarks>
internal sealed class CsvSource : IRowSource
{
    private readonly ArrayBufferWriter<byte> _value = new();
    private readonly List<string> _notes = [];
    private readonly RowSettings _settings;
    private readonly CsvTable _table;
    private readonly Column[] _members;
    private readonly Column _key;

    /// <summary>The inferred markers that stand for a missing value in every column.</summary>
    private readonly HashSet<string> _nulls = [];

    /// <summary>Whether the stated marker occurs without quotes, so that quotes distinguish a text from it.</summary>
    private bool _hasUnquotedNull;

    /// <exception cref="RowException">The header is missing, or does not match the settings.</exception>
    public CsvSource(Stream file, RowSettings settings)
    {
        _settings = settings;
        _table = new CsvTable(file, settings);
        Column[] columns = [.. _table.Header.Index().Where(static cell => !string.IsNullOrWhiteSpace(cell.Item)).Select(CreateColumn)];
        string[] names = [.. columns.Select(static column => column.Name)];
        if (settings.Types.Keys.Concat(settings.Names.Keys).Except(names, StringComparer.OrdinalIgnoreCase).FirstOrDefault() is { } unknown)
            throw new RowException(_table.HeaderLine, $"there is no column '{unknown}'. The columns are: {RowSettings.List(names)}.");

        // Queries and typed keyspaces ignore the case of names.
        StringComparer comparer = settings.IsExport ? StringComparer.Ordinal : StringComparer.OrdinalIgnoreCase;
        if (columns.CountBy(static column => column.Member, comparer).FirstOrDefault(static name => name.Value > 1).Key is { } repeated)
            throw new RowException(_table.HeaderLine, $"two columns are named {RowException.Show(repeated)}. Rename one in the file.");
        if (!settings.IsExport && columns[0] is { Name: ExportColumns.Key, Type: null })
        {
            throw new RowException(_table.HeaderLine, "the file seems to be from 'grid export', and --key would keep the apostrophes that " +
                $"mark its text. Omit --key, or add --type {ExportColumns.Key}=text to import the cells unchanged.");
        }

        _key = columns.First(column => settings.IsKey(column.Name));
        _members = [.. columns.Where(column => column.Type != ColumnType.Skip && !(settings.IsExport && ExportColumns.Contains(column.Name)))];
        if (_table.HeaderLine > 1)
            _notes.Add($"The header is line {_table.HeaderLine}. The lines above it are ignored.");
    }

    public IReadOnlyList<string> Notes => _notes;

    public IEnumerable<Row> Examine() => _settings.IsExport ? Read() : ExamineColumns();

    public IEnumerable<Row> Read() => _table.Rows().Select(ToRow);

    private Column CreateColumn((int Index, string Cell) header)
    {
        string name = _settings.IsExport ? CellText.Unprotect(header.Cell) : header.Cell.Trim();
        return new Column(header.Index, name, _settings.Names.GetValueOrDefault(name, name)) { Type = _settings.Types.GetValueOrDefault(name) };
    }

    private IEnumerable<Row> ExamineColumns()
    {
        (Column Column, ColumnProfile Profile)[] untyped = [.. _members
            .Where(static column => column.Type is null)
            .Select(column => (column, new ColumnProfile(column.Name, _settings.Decimal, _table.Separator == ',')))];
        (long Line, string[] Cells) last = (0, []);
        foreach (CsvRow row in _table.Rows())
        {
            (long line, string[] cells, _) = row;
            foreach ((Column column, ColumnProfile profile) in untyped)
            {
                if (IsNull(column, row))
                    column.NullCells++;
                else if (!string.IsNullOrWhiteSpace(cells[column.Index]))
                    profile.Add(line, cells[column.Index]);
            }

            // A spreadsheet turns long IDs into 1.23E+15, and data frames turn 12 into 12.0.
            string key = cells[_key.Index];
            if (_key.Type is null && !CellText.IsInteger(key) && CellText.KindOf(key, _settings.Decimal) == CellKind.Number)
                throw ColumnProfile.Ambiguous(line, _key.Name, key, CellKind.Number, "is a number, but not an integer as a key must be");
            last = (line, cells);
            yield return ToRow(row);
        }

        if (_key.Type is null && last.Line > 0 && last.Cells[_key.Index].TrimEnd(':').ToUpperInvariant() is "TOTAL" or "GRAND TOTAL" or "SUM")
            throw new RowException(last.Line, $"the row seems to hold totals. Remove it, or add --type {ToolName.Quote($"{_key.Name}=text")}.");
        KeepUnprovenMarkers(untyped);
        InferTypes(untyped);
        InferNulls();
    }

    /// <summary>Makes the columns with markers text, unless the file would be refused if its markers were values.</summary>
    /// <remarks>Only a column that is not text shows that a marker stands for a missing value.</remarks>
    private void KeepUnprovenMarkers((Column Column, ColumnProfile Profile)[] untyped)
    {
        Column[] marked = Array.FindAll(_members, static column => column.Markers.Count > 0);
        bool isProven = marked.Any(static column => column.Type is not null && column.Type != ColumnType.Text)
            || untyped.Any(static one => one.Column.Markers.Count > 0 && one.Profile.IsTypedDespite(one.Column.NullCells));
        if (!isProven)
            Array.ForEach(marked, static column => column.Type = ColumnType.Text);
    }

    /// <summary>A marker among numbers or dates shows that the file uses it. In text alone, it could be a value.</summary>
    private void InferNulls()
    {
        _nulls.UnionWith(_members.Where(static column => column.Type != ColumnType.Text).SelectMany(static column => column.Markers));
        foreach (string marker in _members.SelectMany(static column => column.Markers).Distinct())
        {
            _notes.Add(_nulls.Contains(marker)
                ? $"{marker} stands for a missing value in all columns, except as quoted text."
                : $"{marker} is imported as text. If it stands for a missing value, add --null {ToolName.Quote(marker)}.");
        }
    }

    /// <summary>Returns whether a cell stands for a missing value, and records the markers of databases in its column.</summary>
    private bool IsNull(Column column, CsvRow row)
    {
        if (column.Index == _key.Index)
            return false;
        string cell = row.Cells[column.Index];
        if (cell == _settings.Null)
        {
            _hasUnquotedNull |= !row.IsQuoted[column.Index];
            return !(row.IsQuoted[column.Index] && column.Type == ColumnType.Text && (_hasUnquotedNull || row.HasUnquotedCell));
        }

        bool isMarker = cell is "NULL" or @"\N" && _settings is { Null: null, IsExport: false };
        if (isMarker && row.IsQuoted[column.Index] && IsQuotedText(column, row))
            return false;
        if (isMarker)
            column.Markers.Add(cell);
        return _nulls.Contains(cell) || (isMarker && column.Type != ColumnType.Text);
    }

    /// <summary>Returns whether a quoted marker is a value. Among numbers or dates, it is not if the file quotes every cell.</summary>
    private static bool IsQuotedText(Column column, CsvRow row) => column.Type == ColumnType.Text || row.HasUnquotedCell;

    /// <summary>Reports all doubtful columns at once, because each attempt reads the whole file.</summary>
    private void InferTypes((Column Column, ColumnProfile Profile)[] untyped)
    {
        List<string> problems = [];
        foreach ((Column column, ColumnProfile profile) in untyped)
        {
            try
            {
                column.Type ??= profile.Infer();
            }
            catch (RowException doubtful)
            {
                problems.Add(doubtful.Message);
            }
        }

        if (problems.Count > 0)
            throw new RowException(string.Join($"{Environment.NewLine}  ", problems));
        IEnumerable<string> types = _members.Select(static column => $"{RowException.Show(column.Member)} {column.Type!.Name}");
        _notes.Add($"Columns: {string.Join(", ", types)}.");
    }

    private Row ToRow(CsvRow row)
    {
        (long line, string[] cells, _) = row;
        _value.ResetWrittenCount();
        using (Utf8JsonWriter writer = new(_value, JsonSettings.Writer))
        {
            writer.WriteStartObject();
            foreach (Column column in _members)
                Write(writer, column, row);
            writer.WriteEndObject();
        }

        ReadOnlyMemory<byte> json = _value.WrittenMemory;
        return _settings.IsExport
            ? ExportColumns.ToRow(line, TextOf(_key.Name) ?? "", json, TextOf(ExportColumns.Value), TextOf(ExportColumns.Expires))
            : new Row(line, cells[_key.Index], json);

        string? TextOf(string name) =>
            Array.IndexOf(_table.Header, name) is >= 0 and int index && cells[index].Length > 0 ? CellText.Unprotect(cells[index]) : null;
    }

    /// <summary>Skips a column whose type is still being inferred.</summary>
    private void Write(Utf8JsonWriter writer, Column column, CsvRow row)
    {
        long line = row.Line;
        string cell = row.Cells[column.Index];
        bool isEmpty = column.Type == ColumnType.Text ? cell.Length == 0 : string.IsNullOrWhiteSpace(cell);
        if (isEmpty || IsNull(column, row) || (column.Type is null && !_settings.IsExport))
            return;
        ColumnType type = column.Type ?? TypeOfExported(line, column, cell);
        writer.WritePropertyName(column.Member);
        if (!type.TryWrite(writer, _settings.IsExport ? CellText.Unprotect(cell) : cell, _settings.Decimal))
        {
            throw new RowException(line, $"{RowException.Show(cell)} in column {RowException.Show(column.Name)} is not of the type " +
                $"{type.Name}. Correct the cell, --type or --decimal.");
        }
    }

    private ColumnType TypeOfExported(long line, Column column, string cell) => CellText.KindOf(cell, _settings.Decimal) switch
    {
        CellKind.Text => ColumnType.Text,
        CellKind.Number => ColumnType.Number,
        CellKind.Code when CellText.IsJsonNumber(cell) => ColumnType.Number,
        CellKind.Boolean => ColumnType.Boolean,
        CellKind.Json => ColumnType.Json,
        CellKind kind => throw ColumnProfile.Ambiguous(line, column.Name, cell, kind, "is neither a plain value nor marked as text"),
    };

    /// <summary>A column with its position, its name in the file and its name in JSON.</summary>
    private sealed record Column(int Index, string Name, string Member)
    {
        public ColumnType? Type { get; set; }

        public HashSet<string> Markers { get; } = [];

        /// <summary>The number of cells that the inference of the type has skipped as missing.</summary>
        public long NullCells { get; set; }
    }
}

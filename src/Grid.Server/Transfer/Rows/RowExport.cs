using System.Buffers;
using System.Text.Json;
using System.Text.Unicode;
using Grid.Admin.Data;
using Grid.Client;
using Grid.Client.Serialization;
using Grid.Formats.Collections;
using Grid.Formats.Rdb;
using Grid.Server.Formatting;

namespace Grid.Server.Transfer.Rows;

/// <summary>The result of a <see cref="RowExport"/>.</summary>
/// <param name="Written">The number of rows.</param>
/// <param name="Hashes">The number of those that were hashes.</param>
/// <param name="Skipped">The number of entries that have no form as a row.</param>
internal readonly record struct RowCounts(long Written, long Hashes, long Skipped);

/// <summary>Converts the RDB export of one keyspace to rows as it is produced, so all formats have the same consistency.</summary>
/// <remarks>The columns of a CSV file are known only at the end, so its rows first go to a temporary file as JSON Lines.</remarks>
internal sealed class RowExport : IRdbCollectionHandler, IDisposable
{
    public const string SkipOption = "--skip-unsupported";

    private static readonly SearchValues<byte> ControlBytes =
        SearchValues.Create([.. Enumerable.Range(0, ' ').Where(static code => code is not ('\t' or '\n' or '\r')).Select(Convert.ToByte)]);

    private readonly ArrayBufferWriter<byte> _row = new();
    private readonly Utf8JsonWriter _json;
    private readonly RdbReader _rdb;
    private readonly Stream _output;
    private readonly Stream _lines;
    private readonly FileFormat _format;
    private readonly bool _skipsUnsupported;

    /// <summary>The key of the hash whose fields are arriving, or null.</summary>
    private byte[]? _hash;
    private long _written;
    private long _hashes;
    private long _skipped;

    public RowExport(Stream output, FileFormat format, bool skipsUnsupported)
    {
        _output = output;
        _format = format;
        _skipsUnsupported = skipsUnsupported;
        _lines = format == FileFormat.Jsonl ? new BufferedStream(output, 64 << 10) : ScratchFile.Create();
        _json = new Utf8JsonWriter(_row, JsonSettings.Writer);
        _rdb = new RdbReader(this, new RdbReaderOptions { KeyBytesMax = GridLimits.KeyBytesMax, ValueBytesMax = GridLimits.ValueBytesMax });
    }

    /// <summary>Writes an export as rows.</summary>
    /// <exception cref="CommandException">The export failed.</exception>
    public static Task<RowCounts> RunAsync(ClusterExport export, FileFormat format, bool skipsUnsupported, CancellationToken cancellation)
    {
        return export.WriteAsync(WriteRowsAsync, cancellation);

        async Task<RowCounts> WriteRowsAsync(Stream stream, Action<double> progress)
        {
            using RowExport rows = new(stream, format, skipsUnsupported);
            await export.ReadAsync(rows.WriteAsync, progress, cancellation);
            return rows.Complete(cancellation);
        }
    }

    /// <summary>Converts the next bytes of an uncompressed RDB file.</summary>
    /// <exception cref="NotSupportedException">An entry has no form as a row.</exception>
    public ValueTask WriteAsync(ReadOnlyMemory<byte> bytes, CancellationToken cancellation)
    {
        cancellation.ThrowIfCancellationRequested();
        _rdb.Feed(bytes.Span);
        return ValueTask.CompletedTask;
    }

    public RowCounts Complete(CancellationToken cancellation)
    {
        _rdb.Complete();
        _lines.Flush();
        if (_format != FileFormat.Jsonl)
            CsvExport.Write(_lines, _output, _format == FileFormat.Tsv ? '\t' : ',', cancellation);
        return new RowCounts(_written, _hashes, _skipped);
    }

    public void OnSelectDb(int database)
    {
    }

    public void OnSkipped(string typeName, ReadOnlySpan<byte> key) => Skip(key, $"is a {typeName}");

    public void OnString(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long? expiryUnixMs)
    {
        if (!Utf8.IsValid(key) || !IsText(value))
        {
            Skip(key, "is binary");
            return;
        }

        BeginRow(key, expiryUnixMs);
        if (!TryWriteMembers(value))
        {
            BeginRow(key, expiryUnixMs);
            _json.WriteString(ExportColumns.Value, value);
        }

        EndRow();
    }

    public void OnCollection(ReadOnlySpan<byte> key, EntryType type, long? expiryUnixMs)
    {
        _hash = type.Visible() == EntryType.Hash && Utf8.IsValid(key) ? key.ToArray() : null;
        if (_hash is null)
            Skip(key, Utf8.IsValid(key) ? $"is a {CollectionText.NameOf(type)}" : "is binary");
        else
            BeginRow(key, expiryUnixMs);
    }

    public void OnItem(Item item, long expiryUnixMs)
    {
        if (_hash is null)
            return;
        if (StoredText.TryText(item.Key) is not { } field || ExportColumns.Contains(field) || !IsText(item.Value))
            Skip(_hash, "has a binary or reserved field");
        else if (_json.BytesCommitted > GridLimits.ValueBytesMax)
            Skip(_hash, "is too large");
        else
            _json.WriteString(field, item.Value);
    }

    public void OnCollectionEnd(ulong oversizedBytes)
    {
        if (_hash is not null && oversizedBytes > 0)
            Skip(_hash, "is too large");
        if (_hash is null)
            return;
        _hashes++;
        EndRow();
    }

    public void Dispose()
    {
        _rdb.Dispose();
        _json.Dispose();
        if (_format != FileFormat.Jsonl)
            _lines.Dispose();
    }

    private static bool IsText(ReadOnlySpan<byte> bytes) => Utf8.IsValid(bytes) && !bytes.ContainsAny(ControlBytes);

    /// <summary>Returns false unless the value is an object that an import can rebuild from its members.</summary>
    private bool TryWriteMembers(ReadOnlySpan<byte> value)
    {
        if (value.TrimStart(" \t\r\n"u8) is not [(byte)'{', ..])
            return false;
        try
        {
            using JsonDocument document = JsonDocument.Parse(value.ToArray(), JsonLinesSource.Strict);
            foreach (JsonProperty member in document.RootElement.EnumerateObject())
            {
                if (ExportColumns.Contains(member.Name))
                    return false;
                member.WriteTo(_json);
            }

            return true;
        }
        catch (Exception invalid) when (invalid is JsonException or InvalidOperationException)
        {
            return false;
        }
    }

    private void BeginRow(ReadOnlySpan<byte> key, long? expiryUnixMs)
    {
        _json.Reset();
        _row.ResetWrittenCount();
        _json.WriteStartObject();
        _json.WriteString(ExportColumns.Key, key);
        if (expiryUnixMs is { } expiry)
            _json.WriteString(ExportColumns.Expires, ExportColumns.FormatExpiry(expiry));
    }

    private void EndRow()
    {
        _json.WriteEndObject();
        _json.Flush();
        _lines.Write(_row.WrittenSpan);
        _lines.WriteByte((byte)'\n');
        _written++;
    }

    private void Skip(ReadOnlySpan<byte> key, string reason)
    {
        if (!_skipsUnsupported)
        {
            throw new NotSupportedException($"the entry '{EntryText.Line(key)}' {reason}, so it cannot be a row. Export to an RDB file, " +
                $"or add {SkipOption}.");
        }

        _hash = null;
        _skipped++;
    }
}

using System.Text;
using Grid.Client;
using Grid.Server.Terminals;

namespace Grid.Server.Transfer.Rows;

/// <summary>Imports a file of rows in two passes. The first validates all of it, so an invalid file writes nothing.</summary>
/// <param name="file">A seekable stream.</param>
/// <param name="format">Its format.</param>
/// <param name="settings">The user's statements about it.</param>
internal sealed class RowImport(Stream file, FileFormat format, RowSettings settings) : IDisposable
{
    private const int RowsPerReport = 256;

    private readonly IRowSource _source = format == FileFormat.Jsonl ? new JsonLinesSource(file, settings) : new CsvSource(file, settings);
    private readonly RepeatedKeys _repeated = new(settings.Duplicates);

    public ImportReport Report { get; } = new() { FileBytes = file.Length };

    /// <summary>Sentences about how the file is interpreted.</summary>
    public List<string> Notes { get; } = [];

    /// <summary>The rows of the examined file, without those that <c>--duplicates</c> skips.</summary>
    public IEnumerable<Row> Rows => _source.Read().Where(row => !_repeated.IsSkipped(row.Line));

    /// <exception cref="RowException">The file cannot be imported.</exception>
    public void Examine(Action<double> progress, CancellationToken cancellation)
    {
        long rows = 0;
        foreach (Row row in Track(_source.Examine(), progress, cancellation))
        {
            if (row.Key.Length == 0)
                throw new RowException(row.Line, $"the key ('{settings.KeyColumn}') is empty. Fill it in, or remove the row.");
            if (Encoding.UTF8.GetByteCount(row.Key) > GridLimits.KeyBytesMax)
                throw new RowException(row.Line, $"the key is longer than {GridLimits.KeyBytesMax >> 10} KiB.");
            if (Notes.Count == 0 && row.Key.AsSpan().Trim().Length < row.Key.Length)
                Notes.Add($"warning: the key {RowException.Show(row.Key)} in line {row.Line} has spaces around it, which are kept.");
            _repeated.Add(row.Key, row.Line);
            rows++;
        }

        if (rows == 0)
            throw new RowException("it has no rows of data.");
        Notes.AddRange(_source.Notes);
        Report.Duplicates = _repeated.Resolve(cancellation);
        if (_repeated.First is not (long line, long earlier))
            return;
        string key = Track(_source.Read(), progress, cancellation).FirstOrDefault(row => row.Line == earlier).Key ?? "";
        string problem = $"the key {RowException.Show(key)} is also in line {earlier}. " +
            $"Rows that repeat a key: {Amounts.Count(Report.Duplicates)}.";
        if (settings.Duplicates == DuplicatePolicy.Fail)
            throw new RowException(line, $"{problem} Choose another --key, or add --duplicates first or --duplicates last.");
        Notes.Add($"Line {line}: {problem} The {(settings.Duplicates == DuplicatePolicy.First ? "first" : "last")} row of each key is used.");
    }

    public async Task WriteAsync(EntryWriter writer, string keyspace, Action<double> progress, CancellationToken cancellation)
    {
        await using CancellationTokenRegistration interruption = cancellation.Register(writer.Stop);
        try
        {
            foreach (Row row in Track(Rows, progress, cancellation))
            {
                if (row.Expiry is { } expiry && expiry <= DateTimeOffset.UtcNow)
                {
                    Report.Expired++;
                    continue;
                }

                writer.Set(keyspace, Encoding.UTF8.GetBytes(row.Key), row.Value.Span, row.Expiry?.ToUnixTimeMilliseconds());
                Report.CountEntry(keyspace);
                await writer.DrainAsync();
            }

            await writer.FlushAsync();
        }
        catch
        {
            await writer.AbandonAsync();
            throw;
        }
    }

    public void Dispose() => _repeated.Dispose();

    private IEnumerable<Row> Track(IEnumerable<Row> rows, Action<double> progress, CancellationToken cancellation)
    {
        long count = 0;
        foreach (Row row in rows)
        {
            cancellation.ThrowIfCancellationRequested();
            if (++count % RowsPerReport == 0)
                progress(file.Position);
            yield return row;
        }
    }
}

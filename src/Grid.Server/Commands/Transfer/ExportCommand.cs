using System.CommandLine;
using System.Diagnostics;
using Grid.Client.Contracts.Operator;
using Grid.Formats.Rdb;
using Grid.Server.Clusters;
using Grid.Server.Formatting;
using Grid.Server.Terminals;
using Grid.Server.Transfer;
using Grid.Server.Transfer.Rows;
using Grid.Silo;
using Grid.Silo.Cuts;

namespace Grid.Server.Commands.Transfer;

/// <summary><c>grid export</c>: writes keyspaces to an RDB file, or one keyspace to CSV or JSON Lines.</summary>
internal static class ExportCommand
{
    public static Command Create()
    {
        Argument<string> file = new("FILE")
        {
            Description = "The file, or - for standard output. An existing file is replaced only when the new one is complete. " +
                "A pipe or device is written directly.",
        };
        Option<Packing> compression = new("--compression")
        {
            Description = "none: a plain RDB file that redis-server can load. lz4: the same in a VCS frame; decompress it with " +
                "'tail -c +8 FILE | lz4 -d'. zstd: a third to a half smaller, but slower; decompress it with " +
                "'tail -c +8 FILE | zstd -d'. grid import and Valkey 9.2 load both compressed formats directly.",
            HelpName = "none|lz4|zstd",
            DefaultValueFactory = _ => Packing.None,
        };
        Option<string[]> keyspace = new("--keyspace", "-k")
        {
            Description = "Export only this keyspace. Can be repeated. Default: all. CSV and JSON Lines need exactly one.",
            HelpName = "NAME",
        };
        Option<bool> newListpacks = new("--new-listpacks")
        {
            Description = "Write streams for Redis 8.8, Valkey 9.1 and later. This matters only for a few sizes of values, and a warning " +
                "is printed if the file has one.",
        };
        Option<FieldExpiryEncoding> fieldExpiry = new("--field-expiry")
        {
            Description = "How to write the expiry of hash fields. redis: for Redis 7.4 and later. valkey: for Valkey 9 and later, " +
                "the only servers that load such a file. none: leave it out, for older servers. grid import reads all three.",
            HelpName = "redis|valkey|none",
            DefaultValueFactory = _ => FieldExpiryEncoding.Redis,
        };
        FormatOption formats = new() { Description = "The format of the file. Default: rdb, whatever the extension." };
        Option<bool> skipUnsupported = new(RowExport.SkipOption)
        {
            Description = "CSV and JSON Lines: leave out binary entries and collections other than hashes, instead of failing.",
        };
        Option<bool> json = new("--json") { Description = "Print the result as JSON." };
        Option<bool> allowIncomplete = CaptureGuard.CreateOption();
        CutOption perShard = new();
        ConnectOptions connect = new();
        Command export = new("export",
            "Export keyspaces to an RDB file, or one to CSV or JSON Lines, reading from in-sync replicas where possible. Every " +
            "transaction is included completely or not at all.")
        { file, formats, compression, keyspace, newListpacks, fieldExpiry, skipUnsupported, perShard, allowIncomplete, json };
        connect.AddTo(export);
        export.SetAction(async (parsed, cancellation) =>
        {
            FileFormat format = formats.OutputFormatOf(parsed, parsed.GetValue(file)!, Terminal.Note);
            FormatOption.Reject(parsed, format, format == FileFormat.Rdb ? [skipUnsupported] : [compression, newListpacks, fieldExpiry]);
            string[] chosen = parsed.GetValue(keyspace) ?? [];
            if (format != FileFormat.Rdb && chosen.Length != 1)
                throw new CommandException(ExitCode.Usage, "a CSV or JSON Lines file holds one keyspace. Specify it with --keyspace.");
            ExportTarget target = ExportTarget.Find(parsed.GetValue(file)!);
            await using ClusterConnection cluster = await connect.OpenAsync(parsed, cancellation);
            ClusterStatus status = await cluster.Operator.AskStatusAsync(cancellation);
            ICutSource? cutSource = perShard.SourceOf(parsed, cluster.Operator, status);
            CaptureGuard guard = new(
                () => CaptureGuard.ReadStateAsync(cluster, cutSource is not null, cancellation), chosen, parsed.GetValue(allowIncomplete));
            await guard.BeginAsync();
            KeyspacePage known = await cluster.Operator.GetKeyspacesAsync(null).WaitAsync(cancellation);
            ExpectKnown(known, chosen);
            ExportSettings settings = new(
                parsed.GetValue(compression).ToCodec(),
                parsed.GetValue(newListpacks) ? ListpackDialect.Revised : ListpackDialect.Original,
                chosen.ToHashSet(StringComparer.Ordinal),
                new DatabaseNumbers(
                    chosen.Length > 0 ? chosen : known.Keyspaces.Select(static one => one.Name),
                    await ReadRespDatabasesAsync(cluster.Operator, cancellation)),
                (await KeyspaceDefinition.TryReadAllAsync(cluster.Grid, cluster.Operator, status, cancellation) ?? [])
                    .ToDictionary(static one => one.Name, static one => one.ToJson(), StringComparer.Ordinal))
            { FieldExpiry = parsed.GetValue(fieldExpiry) };
            ConsistentCut<ExportRead> cut = new(
                cutSource,
                status.Shards.Count,
                async (shard, token) => new ExportRead(await cluster.Operator.OpenExportAsync(shard).WaitAsync(token)),
                target.CanRestart ? new CutSettings() : new CutSettings { MaxRuns = 1 },
                TimeProvider.System);
            long began = Stopwatch.GetTimestamp();
            int shards = status.Shards.Count;
            if (format == FileFormat.Rdb)
            {
                ExportReport report =
                    await WriteAsync(cut, target, shards, (stream, progress) => ReadAsync(stream.WriteAsync, progress), cancellation);
                Announce(report, target, Stopwatch.GetElapsedTime(began), parsed.GetValue(json));
                Warn(report, settings);
            }
            else
            {
                RowCounts counts = await WriteAsync(cut, target, shards, WriteRowsAsync, cancellation);
                AnnounceRows(counts, target, Stopwatch.GetElapsedTime(began), parsed.GetValue(json));
            }

            return ExitCode.Done;

            async Task<ExportReport> ReadAsync(ExportWriter writer, Action<double> progress)
            {
                ExportReport read = await new RdbExport(cut, shards, settings, TimeProvider.System).RunAsync(writer, progress, cancellation);
                await guard.ConfirmAsync();
                return read;
            }

            async Task<RowCounts> WriteRowsAsync(Stream stream, Action<double> progress)
            {
                using RowExport rows = new(stream, format, parsed.GetValue(skipUnsupported));
                await ReadAsync(rows.WriteAsync, progress);
                return rows.Complete(cancellation);
            }
        });
        return export;
    }

    /// <summary>Rejects unknown keyspaces. A mistyped name would otherwise produce an empty file that looks like a valid export.</summary>
    private static void ExpectKnown(KeyspacePage page, string[] chosen)
    {
        string[] known = [.. page.Keyspaces.Select(static one => one.Name)];
        if (page.Silent.Count == 0 && chosen.FirstOrDefault(name => !known.Contains(name, StringComparer.Ordinal)) is { } missing)
        {
            string list = known.Length == 0 ? "none yet" : string.Join(", ", known);
            throw new CommandException(ExitCode.No, $"there is no keyspace '{missing}'; nothing was written. The keyspaces are: {list}.");
        }
    }

    /// <summary>Returns the silos' <c>Grid:RespDatabases</c>. Silos without a Redis port may leave it empty.</summary>
    private static async Task<string> ReadRespDatabasesAsync(IGridOperatorGrain grid, CancellationToken cancellation) =>
        (await grid.ExamineAsync().WaitAsync(cancellation))
            .Select(static silo => silo.Settings.GetValueOrDefault(nameof(GridOptions.RespDatabases)))
            .FirstOrDefault(static listed => !string.IsNullOrEmpty(listed)) ?? "";

    private static void Warn(ExportReport report, ExportSettings settings)
    {
        foreach (string keyspace in settings.Databases.Renumbered)
            Terminal.Note($"warning: keyspace '{keyspace}' was not listed when the export began, and its database number was taken. It " +
                $"is database {report.Databases[keyspace]} in the file. Export again to keep its number.");
        if (report.HashesWithFieldExpiry > 0 && settings.FieldExpiry != FieldExpiryEncoding.Valkey)
        {
            Terminal.Note($"warning: {Amounts.Count(report.HashesWithFieldExpiry)} hashes have fields with an expiry. " +
                (settings.FieldExpiry == FieldExpiryEncoding.None
                    ? "In this file, those fields no longer expire."
                    : "Only Grid and Redis 7.4 or later can load this file; for other servers, choose another --field-expiry."));
        }

        if (report.DialectDependentKey is ({ } keyspaceOfKey, var key))
        {
            Terminal.Note($"warning: stream '{EntryText.Line(key)}' in keyspace '{keyspaceOfKey}' has a value of a size that servers " +
                "encode differently. " +
                (settings.Dialect == ListpackDialect.Original
                    ? "Redis 8.8, Valkey 9.1 and later crash when they read it from this file; for those, export with --new-listpacks."
                    : "Servers before Redis 8.8 and Valkey 9.1 crash when they read it from this file; for those, omit --new-listpacks."));
        }
    }

    private static async Task<T> WriteAsync<T>(
        ConsistentCut<ExportRead> cut, ExportTarget target, int shards, Func<Stream, Action<double>, Task<T>> write,
        CancellationToken cancellation)
    {
        try
        {
            // A pipe is opened before the cut, because that waits for its reader.
            return await Terminal.ProgressAsync($"export {target.Name}", shards, bytes: false, progress => target.WriteAsync(
                stream => cut.RunAsync(() => RunAsync(stream, progress), cancellation), cancellation));
        }
        catch (CutException failure) when (cut.IsNeeded)
        {
            string message = $"the export failed and {target.AfterFailure}: {failure.Message} {CutOption.Hint}";
            throw new CommandException(ExitCode.Failed, message, failure);
        }
        catch (Exception failure) when (failure is CutException or NotSupportedException || CutPoint.IsTransient(failure))
        {
            throw new CommandException(ExitCode.Failed, $"the export failed and {target.AfterFailure}: {failure.Message}", failure);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            throw new CommandException(ExitCode.Failed, $"{target.FullName} cannot be written: {failure.Message}", failure);
        }

        Task<T> RunAsync(Stream stream, Action<double> progress)
        {
            if (target.CanRestart)
                stream.SetLength(0);
            return write(stream, progress);
        }
    }

    private static void AnnounceRows(RowCounts counts, ExportTarget target, TimeSpan took, bool json)
    {
        string summary = $"{Amounts.Count(counts.Written)} entries exported to {target.Name} in {Amounts.Seconds(took)}.";
        if (target.IsStandardOutput)
            Terminal.Note(summary);
        else if (json)
            Terminal.WriteJson(new { File = target.FullName, counts.Written, counts.Skipped, Seconds = Math.Round(took.TotalSeconds, 3) });
        else
            Console.WriteLine(summary);
        if (counts.Hashes > 0)
            Terminal.Note($"{Amounts.Count(counts.Hashes)} rows are hashes. An import stores them as JSON values, whose members do not expire.");
        if (counts.Skipped > 0)
            Terminal.Note($"warning: {Amounts.Count(counts.Skipped)} entries cannot be rows, and were skipped.");
    }

    private static void Announce(ExportReport report, ExportTarget target, TimeSpan took, bool json)
    {
        // When the export goes to standard output, messages must not be mixed into it.
        Action<string> print = target.IsStandardOutput ? Terminal.Note : Console.WriteLine;
        if (json && !target.IsStandardOutput)
        {
            Terminal.WriteJson(new
            {
                File = target.FullName,
                report.Written,
                report.Expired,
                report.RawBytes,
                report.FileBytes,
                report.FromReplicas,
                report.FromPrimaries,
                Keyspaces = report.ByKeyspace,
                report.Databases,
                Seconds = Math.Round(took.TotalSeconds, 3),
            });
            return;
        }

        string packed = report.FileBytes == report.RawBytes ? "" : $" ({Amounts.Bytes(report.RawBytes)} uncompressed)";
        print($"{Amounts.Count(report.Written)} entries exported to {target.Name}, {Amounts.Bytes(report.FileBytes)}{packed} in " +
            $"{Amounts.Seconds(took)}: {Amounts.Rate(report.Written, took)}, {Amounts.ByteRate(report.RawBytes, took)}; " +
            $"{report.FromReplicas} shards read from replicas, {report.FromPrimaries} from primaries.");
        foreach ((string name, int number) in report.Databases.OrderBy(pair => pair.Value))
            print($"  database {number}: keyspace '{name}', {Amounts.Count(report.ByKeyspace[name])} entries");
        if (report.Expired > 0)
            print($"{Amounts.Count(report.Expired)} entries had expired and were skipped.");
        if (report.Databases.Values.Any(number => number >= DatabaseNumbers.RedisDatabases))
            Terminal.Note($"warning: the file uses database numbers of {DatabaseNumbers.RedisDatabases} or higher. To load it, raise the " +
                $"'databases' setting of redis-server.");
    }
}

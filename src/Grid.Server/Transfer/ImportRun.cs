using System.Text;
using Grid.Formats;
using Grid.Formats.Aof;
using Grid.Formats.Binary;
using Grid.Formats.Collections;
using Grid.Formats.Rdb;

namespace Grid.Server.Transfer;

/// <summary>
/// Streams Redis, Valkey or export files and writes their entries to keyspaces concurrently. Replays the commands of an append-only log.
/// </summary>
internal sealed class ImportRun : IRdbCollectionHandler, IDisposable
{
    private const int PieceBytes = 128 << 10;

    private readonly IImportTarget _target;
    private readonly ImportSettings _settings;
    private readonly TimeProvider _time;
    private readonly EntryWriter _writer;
    private readonly PieceBuilder _pieces;

    /// <summary>The steps that must follow the commands that precede them in the file.</summary>
    private readonly Queue<Func<ValueTask>> _steps = new();

    /// <summary>Tracks the written keys if commands may follow; otherwise null.</summary>
    private ReplayStore? _store;

    /// <summary>Applies commands. Null until the first command, unless the source is a log.</summary>
    private LogReplayer? _replayer;
    private string _keyspace;
    private int _database;
    private Destination _collectionDestination;
    private bool _isSet;
    private bool _losesExpiry;
    private StreamActiveTimes? _activeTimes;

    /// <summary>The name that the file gives to the current keyspace, or null.</summary>
    private string? _keyspaceInFile;

    /// <summary>Whether the steps so far have written part of a collection. A round would then write it or interrupt its pieces.</summary>
    private bool _isInsideCollection;

    public ImportRun(IImportTarget target, ImportSettings settings, TimeProvider time)
    {
        _target = target;
        _settings = settings;
        _time = time;
        _writer = new EntryWriter(target, settings, Report);
        _pieces = new PieceBuilder(OnPiece);
        _keyspace = NameOf(0);
    }

    private enum Destination
    {
        Nowhere,
        Cluster,

        /// <summary>The replay store, for an expired entry that a later command may extend.</summary>
        Store,
    }

    /// <summary>The totals so far.</summary>
    public ImportReport Report { get; } = new();

    private long NowMs => _time.GetUtcNow().ToUnixTimeMilliseconds();

    /// <summary>Imports all files of a source in order.</summary>
    /// <exception cref="PayloadException">A file is invalid. The entries before the error have been imported.</exception>
    /// <exception cref="NotSupportedException">The log contains an unsupported operation. The data before it has been imported.</exception>
    /// <exception cref="Client.GridException">A write failed permanently. Earlier and later writes may have succeeded.</exception>
    public async Task RunAsync(ImportSource source, Action<double> progress, CancellationToken cancellation)
    {
        using CancellationTokenRegistration stopping = cancellation.Register(_writer.Stop);
        if (source.IsLog)
            BeginCommands();
        try
        {
            foreach (ImportPart part in source.Parts)
                await ReadAsync(part, source.IsLog, progress, cancellation);
            await FinishAsync();
        }
        catch (Exception stopped) when (stopped is PayloadException or NotSupportedException)
        {
            // The data before the error is valid. Steps queued after an unsupported operation would go to the wrong keys.
            DropIncompleteCollection();
            if (stopped is PayloadException)
                await RunStepsAsync();
            await FinishAsync();
            throw;
        }
        catch
        {
            await _writer.AbandonAsync();
            throw;
        }
    }

    public void Dispose()
    {
        _writer.Dispose();
        _store?.Dispose();
    }

    void IRdbHandler.OnHeader(int version, bool isValkey)
    {
        // Valkey files may interleave commands with entries. They must act on the file's entries, not on those left by an earlier import.
        if (isValkey)
            _store ??= NewStore();
    }

    void IRdbHandler.OnSelectDb(int database)
    {
        _database = database;
        _keyspace = NameOf(database);
    }

    void IRdbHandler.OnAux(ReadOnlySpan<byte> name, ReadOnlySpan<byte> value)
    {
        if (name.SequenceEqual(KeyspaceNames.Field))
        {
            _keyspaceInFile = Encoding.UTF8.GetString(value);
            _keyspace = _settings.Keyspaces.GetValueOrDefault(_database) ?? _keyspaceInFile;
        }
        else if (name.SequenceEqual(StreamActiveTimes.FieldName))
        {
            _activeTimes = new StreamActiveTimes(value.ToArray());
        }
        else if (name.SequenceEqual(KeyspaceDefinition.FieldName) && _settings.OnDefinition is { } onDefinition)
        {
            KeyspaceDefinition definition = KeyspaceDefinition.TryParse(value)
                ?? throw new RdbFormatException(RdbError.Corrupt, "a keyspace definition is invalid", Report.FileBytes);
            string target = definition.Name == _keyspaceInFile ? _keyspace : definition.Name;
            _steps.Enqueue(() => new ValueTask(onDefinition(definition with { Name = target })));
        }
    }

    void IRdbHandler.OnSkipped(string typeName, ReadOnlySpan<byte> key) => Skip(typeName, key);

    void IRdbHandler.OnTooLong(ReadOnlySpan<byte> key, ulong keyLength, ulong valueLength) => SkipTooLong(key, keyLength, valueLength);

    void IRdbHandler.OnCommand(LoggedCommand command)
    {
        if (_replayer is null)
            BeginCommands();
        (int database, LoggedCommand copy) = (_database, command.Copy());
        _steps.Enqueue(() =>
        {
            _replayer!.Database = database;
            return _replayer.ApplyAsync(copy);
        });
    }

    void IRdbHandler.OnString(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long? expiryUnixMs)
    {
        Destination destination = Route(key, expiryUnixMs);
        if (destination == Destination.Nowhere)
            return;
        if (destination == Destination.Store || (_steps.Count > 0 && _replayer is not null))
        {
            QueueString(key.ToArray(), value.ToArray(), ToStored(expiryUnixMs));
            return;
        }

        if (_steps.Count == 0)
            WriteString(_keyspace, _database, key, value, expiryUnixMs);
        else
            QueueWrite(key.ToArray(), value.ToArray(), expiryUnixMs);
    }

    void IRdbCollectionHandler.OnCollection(ReadOnlySpan<byte> key, EntryType type, long? expiryUnixMs)
    {
        (_collectionDestination, _isSet, _losesExpiry) = (Route(key, expiryUnixMs), type == EntryType.Set, false);

        // The cluster would remove overdue fields before the log extends their expiry.
        if (type == ExpiringHashLayout.Type && _replayer is not null && _collectionDestination == Destination.Cluster)
            _collectionDestination = Destination.Store;
        _pieces.Begin(key, type, ToStored(expiryUnixMs));
    }

    void IRdbItemHandler.OnItem(Item item, long expiryUnixMs)
    {
        // In a log, a later command may extend a field's expiry, and one that deletes the field follows if it did expire.
        if (_collectionDestination == Destination.Nowhere || (expiryUnixMs != 0 && expiryUnixMs <= NowMs && _replayer is null))
            return;
        _losesExpiry |= _isSet && expiryUnixMs != 0;
        _pieces.Add(_activeTimes is null ? item : _activeTimes.Apply(item));
    }

    void IRdbCollectionHandler.OnCollectionEnd(ulong oversizedBytes)
    {
        _activeTimes = null;
        if (_collectionDestination != Destination.Nowhere && oversizedBytes > 0)
        {
            DropIncompleteCollection();
            SkipTooLong(_pieces.Key, (ulong)_pieces.Key.Length, oversizedBytes);
            _pieces.Begin([], default, 0);
            return;
        }

        _pieces.End();
        if (_losesExpiry)
            Skip(SkippedKeys.FieldExpiry, _pieces.Key);
    }

    private static long ToStored(long? expiryUnixMs) => expiryUnixMs is { } expiry ? Math.Max(expiry, 1) : 0;

    /// <summary>Decides where an entry goes, and counts it if it is skipped.</summary>
    private Destination Route(ReadOnlySpan<byte> key, long? expiryUnixMs)
    {
        bool isExpired = expiryUnixMs is { } expiry && expiry <= NowMs;
        if (!key.IsEmpty && (!isExpired || _replayer is not null))
            return isExpired ? Destination.Store : Destination.Cluster;
        if (key.IsEmpty)
            Report.EmptyKeys++;
        else
            Report.Expired++;
        _settings.Skipped?.Add(_keyspace, key.IsEmpty ? SkippedKeys.EmptyKey : SkippedKeys.Expired, key);
        return Destination.Nowhere;
    }

    private void WriteString(string keyspace, int database, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long? expiryUnixMs)
    {
        Report.CountEntry(keyspace);
        _writer.Set(keyspace, key, value, expiryUnixMs);
        _store?.Note(database, key, EntryType.String);
    }

    private void QueueWrite(byte[] key, byte[] value, long? expiryUnixMs)
    {
        (string keyspace, int database) = (_keyspace, _database);
        _steps.Enqueue(() =>
        {
            WriteString(keyspace, database, key, value, expiryUnixMs);
            return default;
        });
    }

    private void QueueString(byte[] key, byte[] value, long expiryUnixMs)
    {
        int database = _database;
        _steps.Enqueue(async () =>
        {
            await _store!.OpenAsync(database, key, isReplaced: true);
            _store.Engine.Set(database, key, value, expiryUnixMs);
            _store.NoteChanged(database, key, value.Length);
        });
    }

    private void OnPiece(in CollectionPiece piece)
    {
        if (_collectionDestination == Destination.Cluster && _steps.Count == 0)
        {
            WritePiece(_keyspace, _database, piece);
            return;
        }

        (string keyspace, int database, Destination destination) = (_keyspace, _database, _collectionDestination);
        (byte[] key, byte[] bytes) = (piece.Key.ToArray(), piece.ToArray());
        _steps.Enqueue(async () =>
        {
            if (destination == Destination.Cluster)
            {
                WritePiece(keyspace, database, CollectionPiece.Read(bytes));
                return;
            }

            await _store!.OpenAsync(database, key, isReplaced: true);
            _store.Engine.Load(database, CollectionPiece.Read(bytes));
            _store.NoteChanged(database, key, bytes.Length);
            _isInsideCollection = !CollectionPiece.Read(bytes).IsLast;
        });
    }

    private void WritePiece(string keyspace, int database, in CollectionPiece piece)
    {
        _writer.Load(keyspace, piece);
        _isInsideCollection = !piece.IsLast;
        if (!piece.IsLast)
            return;
        Report.CountEntry(keyspace);
        _store?.Note(database, piece.Key, piece.Type);
    }

    /// <summary>Discards the part of the current collection that has been written, if any.</summary>
    private void DropIncompleteCollection()
    {
        if (!_pieces.IsIncomplete)
            return;
        (int database, Destination destination, byte[] key) = (_database, _collectionDestination, _pieces.Key.ToArray());
        _steps.Enqueue(async () =>
        {
            _isInsideCollection = false;
            if (destination == Destination.Store)
                _store!.Engine.Delete(database, key);
            else
                await _writer.DropUnfinishedAsync();
        });
    }

    private void Skip(string reason, ReadOnlySpan<byte> key)
    {
        ImportReport.Count(Report.SkippedByType, reason);
        _settings.Skipped?.Add(_keyspace, reason, key);
    }

    private void SkipTooLong(ReadOnlySpan<byte> key, ulong keyLength, ulong valueLength)
    {
        Report.AddTooLong(key, keyLength, valueLength);
        _settings.Skipped?.Add(_keyspace, SkippedKeys.TooLong, key);
        if (valueLength > 0)
            _store?.NoteTooLong(_database, key);
    }

    private ReplayStore NewStore()
    {
        _target.ExpectReads();
        return new ReplayStore(_writer, NameOf, _settings, Report, _time);
    }

    private void BeginCommands() => _replayer = new LogReplayer(_store ??= NewStore(), NameOf, _settings, Report);

    private async Task ReadAsync(ImportPart part, bool isLog, Action<double> progress, CancellationToken cancellation)
    {
        await using Stream file = part.Open();
        using SourceReader reader = new(this);
        byte[] piece = new byte[PieceBytes];
        long left = part.Length;
        if (_replayer is not null)
            _replayer.Database = 0;
        int read;
        while (left > 0 && !reader.IsDone && (read = await file.ReadAsync(piece.AsMemory(0, (int)Math.Min(piece.Length, left)), cancellation)) > 0)
        {
            int at = 0;
            while (reader.Read(piece.AsSpan(0, read), ref at, out LoggedCommand? command))
            {
                if (!isLog && reader.IsInCommands)
                    throw new NotSupportedException("it is an append-only log, which can be imported only from a file");
                if (command is not null)
                    _steps.Enqueue(() => _replayer!.ApplyAsync(command));
                await RunStepsAsync();
                await _writer.DrainAsync();
            }

            Report.IsNewer |= reader.IsNewer;
            left -= read;
            Report.FileBytes += read;
            progress(Report.FileBytes);
        }

        if (part.Length > 0)
            reader.Complete();
        Report.TornBytes += part.TornBytes;
    }

    private async Task RunStepsAsync()
    {
        while (_steps.TryDequeue(out Func<ValueTask>? step))
        {
            try
            {
                await step();
            }
            catch (MalformedException invalid)
            {
                _steps.Clear();
                throw new RdbFormatException(RdbError.Corrupt, invalid.Message.TrimEnd('.'), Report.FileBytes);
            }

            if (_store is { IsFull: true } && !_isInsideCollection)
                await _store.WriteRoundAsync();
        }
    }

    private async Task FinishAsync()
    {
        await _writer.FlushAsync();
        if (_replayer is not null)
            await _store!.FinishAsync();
    }

    private string NameOf(int database) => _settings.Keyspaces.GetValueOrDefault(database) ?? KeyspaceNames.Of(database);
}

using System.IO.Hashing;
using Grid.Client;
using Grid.Formats.Binary;
using Grid.Formats.Collections;
using Grid.Formats.Queries;
using Grid.Storage;

namespace Grid.Server.Transfer;

/// <summary>
/// The data against which a log's commands are replayed. The entries that recent commands used are in a <see cref="LocalEngine"/>, and the
/// rest is in the cluster. Entries are written in rounds, each one whole and once per round, so retries are safe.
/// </summary>
/// <remarks>
/// A log starts from an empty state, so keys in the cluster that the import did not write must be ignored. The store therefore tracks a
/// 64-bit hash of each imported key, using about 20 bytes of memory per key.
/// </remarks>
/// <param name="writer">Writes to the cluster.</param>
/// <param name="keyspaceOf">Maps a database number to its keyspace.</param>
/// <param name="settings">The limits of a round.</param>
/// <param name="report">Records skipped entries.</param>
/// <param name="time">The clock used for expiry.</param>
internal sealed class ReplayStore(EntryWriter writer, Func<int, string> keyspaceOf, ImportSettings settings, ImportReport report, TimeProvider time)
    : IDisposable
{
    private const int MaxKeysPerRound = 100_000;
    private const int KeyOverheadBytes = 64;

    /// <summary>
    /// The memory limit for entries that have expired since the log was written but that later commands may extend. There are usually few,
    /// because servers log expirations.
    /// </summary>
    private const long MaxOverdueBytes = 256 << 20;

    private readonly SortedDictionary<int, Database> _databases = [];
    private LocalEngine? _engine;
    private long _bytes;
    private long _overdueBytes;
    private int _keys;

    /// <summary>Runs commands on the keys that have been opened. It is not created for a file without commands.</summary>
    public LocalEngine Engine => _engine ??= new LocalEngine(time);

    /// <summary>Whether a round should be written.</summary>
    public bool IsFull => _bytes > settings.BytesOutstandingMax || _keys > MaxKeysPerRound;

    /// <summary>Returns whether Grid can have this key.</summary>
    public static bool IsValid(ReadOnlySpan<byte> key) => key.Length is > 0 and <= GridLimits.KeyBytesMax;

    /// <summary>Records an entry that was written directly, bypassing this store.</summary>
    public void Note(int database, ReadOnlySpan<byte> key, EntryType type)
    {
        Database keys = Find(database);
        if (keys.Close(key, out long overdueBytes))
            Engine.Delete(database, key);
        _overdueBytes -= overdueBytes;
        keys.NoteWritten(Hash(key), type);
    }

    /// <summary>Records that a key's value was skipped because it is too long, or that it has been replaced since.</summary>
    public void NoteTooLong(int database, ReadOnlySpan<byte> key, bool isTooLong = true)
    {
        if (isTooLong)
            Find(database).TooLong.Add(Hash(key));
        else
            Find(database).TooLong.Remove(Hash(key));
    }

    public bool IsTooLong(int database, ReadOnlySpan<byte> key) => Find(database).TooLong.Contains(Hash(key));

    /// <summary>Makes a valid key's entry available in the engine, and includes it in the next round.</summary>
    /// <param name="database">The database.</param>
    /// <param name="key">The key.</param>
    /// <param name="isReplaced">Whether the entry is about to be replaced or deleted, so that it need not be read.</param>
    /// <returns>Whether reading was omitted. If the entry is not replaced after all, the caller must call <see cref="ReadAsync"/>.</returns>
    public async ValueTask<bool> OpenAsync(int database, ReadOnlyMemory<byte> key, bool isReplaced)
    {
        bool isNew = Open(Find(database), key.Span);
        if (isNew && !isReplaced)
            await ReadAsync(database, key);
        return isNew && isReplaced;
    }

    /// <summary>Copies an open key's entry from the cluster to the engine, if the import wrote it.</summary>
    public async ValueTask ReadAsync(int database, ReadOnlyMemory<byte> key)
    {
        Database keys = Find(database);
        ulong hash = Hash(key.Span);
        if (!keys.Written.Contains(hash))
            return;
        string keyspace = keyspaceOf(database);
        if (keys.Collections.Contains(hash))
        {
            PieceBuilder pieces = new((in piece) => Engine.Load(database, piece));
            await CopyAsync(rank => writer.ReadPieceAsync(keyspace, key, rank), pieces, bytes => _bytes += bytes);
        }
        else if (await writer.GetAsync(keyspace, key) is { Found: true } found)
        {
            Engine.Set(database, key.Span, found.Value, found.ExpiresAt?.ToUnixTimeMilliseconds() ?? 0);
            _bytes += found.Value!.Length;
        }
    }

    /// <summary>Records that an open key has been written with about this many bytes, unless its entry does not exist.</summary>
    /// <remarks>If the log deletes the key later, so does the next round: an earlier, interrupted import may have written it.</remarks>
    public void NoteChanged(int database, ReadOnlySpan<byte> key, long bytes)
    {
        if (!Engine.TryGet(database, key, out EntryView entry))
            return;
        Find(database).Written.Add(Hash(key));
        _bytes += Math.Max(bytes, entry.Value.Length);
    }

    /// <summary>Deletes the keys that the import wrote to a database, or to all of them. Other keys in the keyspaces are kept.</summary>
    public async ValueTask ClearAsync(int? only)
    {
        foreach ((int database, Database keys) in _databases.Where(pair => pair.Key == (only ?? pair.Key)).ToArray())
        {
            foreach (byte[] key in keys.Used.Concat(keys.Kept.Keys).ToArray())
            {
                Open(keys, key);
                Engine.Delete(database, key);
            }

            await WriteRoundAsync();
            string keyspace = keyspaceOf(database);
            foreach (byte[] key in keys.Written.Count == 0 ? [] : await writer.FindKeysAsync(keyspace, key => keys.Written.Contains(Hash(key.Span))))
            {
                writer.Delete(keyspace, key);
                await writer.DrainAsync();
            }

            await writer.FlushAsync();
            _databases.Remove(database);
        }
    }

    /// <summary>Writes the entries that were opened since the last round, and waits for all of them.</summary>
    /// <param name="isLast">Whether the log has ended, so that nothing needs to stay in the engine.</param>
    public async Task WriteRoundAsync(bool isLast = false)
    {
        // Direct writes of the same keys may still be in flight.
        await writer.FlushAsync();
        foreach ((int database, Database keys) in _databases)
        {
            foreach (byte[] key in isLast ? [.. keys.Used, .. keys.Kept.Keys] : keys.Used.ToArray())
            {
                keys.Close(key, out long overdueBytes);
                _overdueBytes -= overdueBytes;
                await WriteAsync(database, keys, key, isLast);
                await writer.DrainAsync();
            }
        }

        (_bytes, _keys) = (0, 0);
        await writer.FlushAsync();
    }

    /// <summary>Writes the last round and computes the final entry counts.</summary>
    public async Task FinishAsync()
    {
        await WriteRoundAsync(isLast: true);
        report.ByKeyspace.Clear();
        foreach ((int database, Database keys) in _databases.Where(static pair => pair.Value.Written.Count > 0))
            report.ByKeyspace[keyspaceOf(database)] = report.ByKeyspace.GetValueOrDefault(keyspaceOf(database)) + keys.Written.Count;
        report.Written = report.ByKeyspace.Values.Sum();
    }

    public void Dispose() => _engine?.Dispose();

    private static ulong Hash(ReadOnlySpan<byte> key) => XxHash3.HashToUInt64(key);

    /// <summary>Passes all pieces of a collection, if it exists, from a reader to a builder.</summary>
    private static async ValueTask CopyAsync(Func<long, ValueTask<byte[]?>> read, PieceBuilder destination, Action<int> onBytes)
    {
        for (long rank = 0; await read(rank) is { } bytes;)
        {
            CollectionPiece piece = CollectionPiece.Read(bytes);
            if (piece.IsFirst)
                destination.Begin(piece.Key, piece.Type, piece.ExpiryUnixMs);
            for (SpanReader items = new(piece.Items); items.Remaining > 0; rank++)
                destination.Add(Item.Read(ref items));
            onBytes(bytes.Length);
            if (!piece.IsLast)
                continue;
            destination.End();
            return;
        }
    }

    /// <summary>Includes a key in the next round. Returns whether its entry is not in the engine yet.</summary>
    private bool Open(Database keys, ReadOnlySpan<byte> key)
    {
        if (!keys.Used.GetAlternateLookup<ReadOnlySpan<byte>>().Add(key))
            return false;
        (_keys, _bytes) = (_keys + 1, _bytes + KeyOverheadBytes + key.Length);
        bool wasKept = keys.Kept.GetAlternateLookup<ReadOnlySpan<byte>>().Remove(key, out _, out long overdueBytes);
        _overdueBytes -= overdueBytes;
        return !wasKept;
    }

    private async ValueTask WriteAsync(int database, Database keys, byte[] key, bool isLast)
    {
        string keyspace = keyspaceOf(database);
        if (!Engine.TryGet(database, key, out EntryView entry))
        {
            if (keys.Written.Remove(Hash(key)))
                writer.Delete(keyspace, key);
            return;
        }

        EntryType type = entry.Type;
        bool isExpired = entry.IsExpiredAt(time.GetUtcNow().ToUnixTimeMilliseconds());
        if (type == EntryType.String && !isExpired)
            writer.Set(keyspace, key, entry.Value, entry.ExpiryUnixMs == 0 ? null : entry.ExpiryUnixMs);
        long bytes = entry.Value.Length;
        byte[]? first = type == EntryType.String ? null : Engine.ReadPiece(database, key, rank: 0);
        if (!isLast && first is not null && (type == ExpiringHashLayout.Type || !CollectionPiece.Read(first).IsLast))
        {
            // Writing a large collection in every round, and reading it back for the next command, would take quadratic time.
            // The cluster would also remove overdue fields before a later command extends their expiry.
            keys.Kept[key] = 0;
            return;
        }

        if (isExpired && KeepOverdue(keyspace, keys, key, isLast ? long.MaxValue : KeyOverheadBytes + key.Length + bytes + (first?.Length ?? 0)))
            return;
        if (!isExpired)
            keys.NoteWritten(Hash(key), type);
        if (!isExpired && first is not null)
            await CopyAsync(ReadPieceAsync, new PieceBuilder((in piece) => writer.Load(keyspace, piece)), static _ => { });
        Engine.Delete(database, key);

        async ValueTask<byte[]?> ReadPieceAsync(long rank)
        {
            await writer.DrainAsync();
            return rank == 0 ? first : Engine.ReadPiece(database, key, rank);
        }
    }

    /// <summary>Removes an expired entry from the cluster. Returns whether it stays in the engine, where a later command may extend it.</summary>
    private bool KeepOverdue(string keyspace, Database keys, byte[] key, long bytes)
    {
        keys.Written.Remove(Hash(key));
        writer.Delete(keyspace, key);
        if (bytes > MaxOverdueBytes - _overdueBytes)
        {
            report.Expired++;
            settings.Skipped?.Add(keyspace, SkippedKeys.Expired, key);
            return false;
        }

        _overdueBytes += keys.Kept[key] = bytes;
        return true;
    }

    private Database Find(int number)
    {
        if (!_databases.TryGetValue(number, out Database? keys))
            _databases.Add(number, keys = new Database());
        return keys;
    }

    private sealed class Database
    {
        /// <summary>The keys of the next round. The engine has their current state.</summary>
        public HashSet<byte[]> Used { get; } = new(ByteOrder.Instance);

        /// <summary>The other keys that are in the engine: large collections, and expired entries with their sizes.</summary>
        public Dictionary<byte[], long> Kept { get; } = new(ByteOrder.Instance);

        /// <summary>The hashes of the keys that belong to the import. Unless such a key is in the engine, its entry is in the cluster.</summary>
        public HashSet<ulong> Written { get; } = [];

        /// <summary>The hashes of the keys that were last written as collections.</summary>
        public HashSet<ulong> Collections { get; } = [];

        /// <summary>The hashes of the keys whose values exceed a size limit.</summary>
        public HashSet<ulong> TooLong { get; } = [];

        public void NoteWritten(ulong hash, EntryType type)
        {
            Written.Add(hash);
            if (type == EntryType.String)
                Collections.Remove(hash);
            else
                Collections.Add(hash);
        }

        /// <summary>Stops tracking a key as being in the engine. Returns whether it was.</summary>
        public bool Close(ReadOnlySpan<byte> key, out long overdueBytes) =>
            Kept.GetAlternateLookup<ReadOnlySpan<byte>>().Remove(key, out _, out overdueBytes)
            || Used.GetAlternateLookup<ReadOnlySpan<byte>>().Remove(key);
    }
}

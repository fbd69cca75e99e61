using Grid.Client;
using Grid.Formats.Binary;
using Grid.Formats.Collections;
using Grid.Formats.Mutations;
using Grid.Formats.Snapshots;
using Grid.Formats.Transactions;

namespace Grid.Server.Backups;

/// <summary>Receives the entries of a backup, with wall-clock expiry times or 0 for none. Spans are valid only during the call.</summary>
internal interface IBackupHandler
{
    void OnString(string keyspace, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long expiryUnixMs);

    /// <summary>Receives the next piece of a collection, as a <see cref="PieceBuilder"/> makes it.</summary>
    void OnPiece(string keyspace, in CollectionPiece piece);
}

/// <summary>
/// Reads a shard's state from a backup: first the surviving checkpoint entries, then the values written by later mutations. Each key is
/// returned once. Collections that were still being loaded are left out.
/// </summary>
/// <param name="files">Reads the backup's files.</param>
/// <param name="log">The mutations to apply after those files, or null.</param>
internal sealed class ShardBackupReader(BackupFileReader files, ShardLog? log = null)
{
    /// <summary>Entries that expire sooner, such as locks and cached values, come and go without any loss of data.</summary>
    private static readonly TimeSpan LastingTime = TimeSpan.FromDays(1);

    /// <summary>Reads all entries of a shard.</summary>
    /// <param name="shard">The shard.</param>
    /// <param name="handler">Receives the entries.</param>
    /// <param name="between">Called periodically so that the caller can apply backpressure.</param>
    /// <param name="cancellation">Cancels the read.</param>
    /// <returns>The state of transactions at the end of the files. It has no meaning if a log is applied.</returns>
    /// <exception cref="BackupException">A file is invalid. No error was detected in the entries already delivered.</exception>
    public async Task<StagingState> ReadAsync(
        ShardBackup shard, IBackupHandler handler, Func<ValueTask> between, CancellationToken cancellation)
    {
        ShardChanges changes = new();
        for (int i = 1; i < shard.Files.Count; i++)
            await files.ReadMutationsAsync(shard, i, changes.Add, static () => default, cancellation);
        if (log is not null)
        {
            shard = shard with { WallAheadMs = log.WallAheadMs };
            changes.SkipTransactionRecords(log.Staging);
            await log.ReadAsync(changes.Add, static () => default, cancellation);
        }

        Entries entries = new(shard, changes, handler);
        await files.ReadBaseAsync(shard, entries, between, cancellation);
        foreach ((int id, string name) in changes.Named)
            entries.Names[id] = name;

        // The keyspace to which a value moved may be named only after the value, so those need another pass.
        if (entries.BeginMoved())
        {
            await files.ReadBaseAsync(shard, entries, () => entries.AddCopiesAsync(between), cancellation);
            await entries.AddCopiesAsync(between);
        }

        for (int i = 1; i < shard.Files.Count; i++)
            await files.ReadMutationsAsync(shard, i, entries.OnMutation, between, cancellation);
        if (log is not null)
            await log.ReadAsync(entries.OnMutation, between, cancellation);
        await entries.AddCreatedAsync(between);
        if (log is null && entries.Count != shard.Entries)
            throw new BackupException($"shard {shard.Shard} has {entries.Count} entries in its files ({string.Join(", ", shard.Files.Select(static file => file.Name))}), not {shard.Entries}");
        int? staging = changes.Named.Select(static one => one.Id).Concat(entries.Names.Keys)
            .Where(id => entries.Names[id] == StagingKeyspace.Name).Cast<int?>().FirstOrDefault();
        return new StagingState(staging, entries.Prepared);
    }

    /// <summary>Verifies all files of a shard, and returns it with its <see cref="ShardBackup.LastingEntries"/>.</summary>
    /// <exception cref="BackupException">A file is invalid.</exception>
    public async Task<ShardBackup> CountAsync(ShardBackup shard, CancellationToken cancellation)
    {
        EntryCounter counter = new((shard.At + LastingTime).ToUnixTimeMilliseconds());
        await ReadAsync(shard, counter, static () => default, cancellation);
        return shard with { LastingEntries = counter.Report.ByKeyspace };
    }

    private sealed class Entries(ShardBackup shard, ShardChanges changes, IBackupHandler handler) : ISnapshotHandler
    {
        private static readonly EditedItems Unedited = new(hasOriginal: true);

        /// <summary>The further destinations of copied collections. The pieces of two collections must not alternate.</summary>
        private readonly Queue<(MovedEntry Destination, EntryType Type, List<byte[]> Pieces)> _copies = new();
        private PieceBuilder? _pieces;
        private EditedItemsReader? _edits;
        private int _keyspace;
        private int _destination;

        /// <summary>Null during the first pass over the checkpoint.</summary>
        private MovedEntries? _moved;

        /// <summary>The pieces so far of a collection that has several destinations, or null.</summary>
        private List<byte[]>? _copiedPieces;
        private bool _isInCollection;

        public Dictionary<int, string> Names { get; } = [];

        public Dictionary<TransactionId, byte[]> Prepared { get; } = [];

        public long Count { get; private set; }

        private PieceBuilder Pieces => _pieces ??= new PieceBuilder((in piece) =>
        {
            Count += piece.IsLast ? 1 : 0;
            handler.OnPiece(NameOf(_destination), piece);
        });

        public void OnMetadata(SnapshotMetadata metadata)
        {
            BackupFile file = shard.Files[0];
            if (metadata.Shard != shard.Shard || metadata.BasePosition != file.Position() || metadata.Lineage != shard.Lineage.ToString("N"))
                throw new BackupException(
                    $"{file.Name} contains shard {metadata.Shard} at {metadata.BasePosition}, not shard {shard.Shard} at " +
                    $"{file.Position()}, or belongs to another cluster");
        }

        public void OnKeyspace(int database, string name)
        {
            _keyspace = database;
            if (_moved is null)
                Names[database] = name;
        }

        public void OnEntry(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long expiryUnixMs)
        {
            if (_moved is not null)
                AddMovedString(EntryChanges.NotSet, _keyspace, key, value);
            else if (changes.Keeps(_keyspace, key, expiryUnixMs, out EntryChanges changed))
                AddString(_keyspace, key, value, changed);
        }

        public void OnCollection(in CollectionPiece piece)
        {
            if (piece.IsFirst && _moved is null)
            {
                bool isKept = changes.Keeps(_keyspace, piece.Key, piece.ExpiryUnixMs, out EntryChanges changed);
                _edits = isKept ? BeginCollection(_keyspace, piece.Key, piece.Type, changed) : null;
            }
            else if (piece.IsFirst)
            {
                BeginMovedCollection(_moved!.Find(EntryChanges.NotSet, _keyspace, piece.Key), piece.Type);
            }

            _copiedPieces?.Add(piece.Items.ToArray());
            AddItems(_edits, piece.Items);
            _isInCollection = !piece.IsLast;
            if (piece.IsLast)
                _edits?.End();
        }

        /// <summary>Restricts the next pass over the checkpoint to its moved values. Returns whether there are any.</summary>
        public bool BeginMoved() => (_moved = new MovedEntries(changes)).HasCheckpointEntries;

        /// <summary>Passes on the waiting copies, unless a collection is incomplete. It calls the callback at least once.</summary>
        public async ValueTask AddCopiesAsync(Func<ValueTask> between)
        {
            await between();
            while (!_isInCollection && _copies.TryDequeue(out var copy))
            {
                (int keyspace, byte[] key, EntryChanges changed) = copy.Destination;
                EditedItemsReader? reader = BeginCollection(keyspace, key, copy.Type, changed);
                foreach (byte[] items in copy.Pieces)
                {
                    AddItems(reader, items);
                    await between();
                }

                reader?.End();
            }
        }

        /// <summary>Passes on the collections that the mutations created.</summary>
        public async ValueTask AddCreatedAsync(Func<ValueTask> between)
        {
            foreach ((int keyspace, byte[] key, EntryChanges created) in changes.All)
            {
                if (created.Type == EntryType.String || BeginCollection(keyspace, key, created.Type, created) is not { } reader)
                    continue;
                while (reader.TryAddInserted())
                    await between();
                reader.End();
            }
        }

        public void OnVersions(ReadOnlySpan<ulong> versions)
        {
        }

        public void OnExtra(string name, ReadOnlySpan<byte> value)
        {
        }

        public void OnEnd(SnapshotTotals totals)
        {
        }

        public void OnMutation(in Mutation mutation, LogPosition at)
        {
            if (mutation.Kind == MutationKind.Set)
                OnSet(at.Offset, mutation.Keyspace, mutation.Key, mutation.Value);
            for (SpanReader compound = new(mutation.Changes); compound.Remaining > 0;)
            {
                KeyChange change = KeyChange.Read(ref compound);
                if (change.Kind == KeyChangeKind.Set)
                    OnSet(at.Offset, change.Keyspace, change.Key, change.Body);
            }
        }

        private static void AddItems(EditedItemsReader? reader, ReadOnlySpan<byte> encoded)
        {
            for (SpanReader items = new(encoded); reader is not null && items.Remaining > 0;)
                reader.Add(Item.Read(ref items));
        }

        private static byte[] Patched(ReadOnlySpan<byte> value, List<byte[]> patches)
        {
            int length = value.Length;
            foreach (byte[] patch in patches)
                length = StringPart.LengthAfter(patch, length, GridLimits.ValueBytesMax);
            byte[] patched = new byte[length];
            value.CopyTo(patched);
            foreach (byte[] patch in patches)
                StringPart.Apply(patch, patched, length);
            return patched;
        }

        private void OnSet(long offset, int keyspace, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
        {
            if (changes.IsLeft(keyspace, key, offset, out EntryChanges changed))
                AddString(keyspace, key, value, changed);
            else
                AddMovedString(offset, keyspace, key, value);
        }

        private void AddMovedString(long setAt, int keyspace, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
        {
            if (_moved!.Find(setAt, keyspace, key) is [var moved])
                AddString(moved.Keyspace, moved.Key, value, moved.Changes);
        }

        private void BeginMovedCollection(IReadOnlyList<MovedEntry> destinations, EntryType type)
        {
            _edits = destinations is [var first, ..] ? BeginCollection(first.Keyspace, first.Key, type, first.Changes) : null;
            _copiedPieces = destinations.Count > 1 ? [] : null;
            for (int i = 1; i < destinations.Count; i++)
                _copies.Enqueue((destinations[i], type, _copiedPieces!));
        }

        /// <returns>Null if the collection is left out.</returns>
        private EditedItemsReader? BeginCollection(int keyspace, ReadOnlySpan<byte> key, EntryType type, in EntryChanges changed)
        {
            if (changed.Patches is not null)
                throw new MalformedException("A patch refers to a collection.");
            if (NameOf(keyspace) == StagingKeyspace.Name)
                return null;
            _destination = keyspace;
            Pieces.WallAheadMs = shard.WallAheadMs;
            Pieces.Begin(key, type, ToWall(changed.ExpiryUnixMs));
            return new EditedItemsReader(changed.Edits ?? Unedited, Pieces);
        }

        private void AddString(int keyspace, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, in EntryChanges changed)
        {
            if (changed.Edits is not null)
                throw new MalformedException("An edit refers to a string.");
            if (NameOf(keyspace) == StagingKeyspace.Name)
            {
                bool isRecord = TransactionId.TryReadKey(key, out TransactionRecordKind kind, out TransactionId id);
                if (isRecord && kind == TransactionRecordKind.Prepare)
                    Prepared[id] = PrepareRecord.Read(value).Changes.ToArray();
                return;
            }

            Count++;
            handler.OnString(NameOf(keyspace), key, changed.Patches is { } patches ? Patched(value, patches) : value, ToWall(changed.ExpiryUnixMs));
        }

        private long ToWall(long expiryUnixMs) =>
            expiryUnixMs == 0 ? 0 : (long)Int128.Clamp((Int128)expiryUnixMs + shard.WallAheadMs, 1, long.MaxValue);

        private string NameOf(int keyspace) => Names.GetValueOrDefault(keyspace)
            ?? throw new BackupException($"an entry of shard {shard.Shard} is in keyspace {keyspace}, which no file defines");
    }
}

using System.Buffers.Binary;
using System.Text;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Mutations;
using Grid.Formats.Operations;
using Grid.Replication.Primary;
using Grid.Replication.Primary.Execution;
using Grid.Replication.Time;
using Grid.Storage;

namespace Grid.Replication.Stores;

/// <summary>
/// Logs marks and fences. They are entries of the staging keyspace, so replicas, journals, snapshots and delta syncs carry them like any
/// other data. A mark is in the same mutation as the write that needs it.
/// </summary>
/// <remarks>The methods that add to a mutation must be followed by <see cref="TryAppend"/>.</remarks>
internal sealed class MarkLog(PrimaryTerm term, KeyspaceTable keyspaces, EntryWriter entries, MemoryLimits limits)
{
    private readonly ReusableBuffer _changes = new();
    private readonly ReusableBuffer _value = new();

    /// <summary>The marks that the next mutation sets. The entries get their histories if it is appended.</summary>
    private readonly List<(BackedShard Backing, UnsavedEntry Entry, RowHistory? History, bool IsNew)> _added = [];

    /// <summary>The keys that the next mutation gives the states of their rows.</summary>
    private readonly List<(PrimaryKeyspace Keyspace, ulong Hash, bool IsRemoved)> _replaced = [];
    private readonly uint _lineage = BinaryPrimitives.ReadUInt32LittleEndian(term.InSync.Record.Lineage.ToByteArray());
    private long _marks;

    /// <summary>The time of the current step.</summary>
    public Instant Now { get; set; }

    /// <summary>The write that the next mutation makes.</summary>
    public UnsavedWrite NextWrite => new(EntryVersion.Pack(term.Epoch, term.LogEnd + 1), Now.UnixMs);

    /// <summary>Reads the marks of the copy, oldest first. A mark is stale if it is from before an accepted loss.</summary>
    public IEnumerable<(string Keyspace, UnsavedEntry Entry, bool IsStale)> Read()
    {
        MarkSink sink = new(this);
        Scan(sink);
        return sink.Found.OrderBy(static mark => mark.Entry.MarkId);
    }

    /// <summary>Passes all entries of the staging keyspace to a sink.</summary>
    public void Scan(IEntrySink sink)
    {
        ulong cursor = 0;
        do
            cursor = term.Copy.Store.Staging?.Scan(cursor, entriesMax: 1024, bytesMax: int.MaxValue, nowMs: 0, sink) ?? 0;
        while (cursor != 0);
    }

    /// <summary>Reports the write of a key by the next mutation. Returns whether that has added a mark to the mutation.</summary>
    public bool NoteWrite(BackedShard backing, ReadOnlySpan<byte> key, ulong hash, RowState next)
    {
        int before = _added.Count;
        if (backing.Unsaved.Find(key, hash) is { } known)
            NoteRewrite(backing, known, next);
        else if (backing.Settings.MarksWrites)
            AddMark(backing, key, hash, backing.Settings.Rules is null ? null : BeginHistory(backing, key, hash));
        backing.Fetches.Void(key, hash);
        return _added.Count > before;
    }

    /// <summary>Appends a set or delete together with the mark that <see cref="NoteWrite"/> has added.</summary>
    /// <returns>The mutation's offset, or <see cref="PrimaryTerm.NoMemory"/>.</returns>
    public long AppendMarked(PrimaryKeyspace keyspace, ulong hash, in KeyChange change, in MutationOrigin origin, long result)
    {
        change.Write(_changes.Buffer);
        return Append(keyspace, hash, origin, result, reply: []);
    }

    /// <summary>Appends a compound mutation, together with the marks that its changes need.</summary>
    /// <returns>The mutation's offset, or <see cref="PrimaryTerm.NoMemory"/>.</returns>
    public long AppendMarked(
        PrimaryKeyspace keyspace, ulong hash, ReadOnlySpan<byte> changes, in MutationOrigin origin, long result, ReadOnlySpan<byte> reply)
    {
        int copied = 0;
        for (SpanReader reader = new(changes); reader.Remaining > 0;)
        {
            int start = reader.Position;
            KeyChange change = KeyChange.Read(ref reader);
            if (change.Kind is KeyChangeKind.Events or KeyChangeKind.Expire || BackingOf(change.Keyspace, keyspace) is not { } backing)
                continue;
            ulong keyHash = KeyHash.Compute(change.Key);
            if (change.Kind == KeyChangeKind.Set && backing.Complete(change.Key, keyHash, change.Body) is { } completed)
            {
                change = change with { Body = completed };
                _changes.Buffer.Write(changes[copied..start]);
                change.Write(_changes.Buffer);
                copied = reader.Position;
            }

            NoteWrite(backing, change.Key, keyHash, change.Kind == KeyChangeKind.Set ? new RowState(change.Body) : default);
        }

        if (copied == 0 && _added.Count == 0)
            return entries.AppendUnmarked(keyspace, hash, changes, origin, result, reply);
        _changes.Buffer.Write(changes[copied..]);
        return Append(keyspace, hash, origin, result, reply);
    }

    /// <summary>Adds the mark of a key that has none. It joins the keyspace's unsaved entries if the mutation is appended.</summary>
    public UnsavedEntry AddMark(BackedShard backing, ReadOnlySpan<byte> key, ulong hash, RowHistory? history)
    {
        UnsavedEntry entry = new(key.ToArray(), hash, EntryVersion.Pack(term.Epoch, ++_marks)) { Oldest = NextWrite };
        _added.Add((backing, entry, history, IsNew: true));
        return entry;
    }

    /// <summary>Adds a change of an entry's history.</summary>
    public void AddHistory(BackedShard backing, UnsavedEntry entry, RowHistory history) => _added.Add((backing, entry, history, IsNew: false));

    public void AddMarkRemoval(UnsavedEntry entry) =>
        AddChange(KeyChangeKind.Delete, UnsavedMark.WriteKey(stackalloc byte[UnsavedMark.KeyLength], entry.MarkId));

    /// <summary>Adds the change that gives a key in memory the value of its row, or removes it for null. The key must not be pinned.</summary>
    public void AddRow(BackedShard backing, UnsavedEntry entry, byte[]? row)
    {
        if (backing.Lookup(entry.Key, entry.Hash, nowMs: 0, out EntryView current) == EntryState.Missing
            || new RowState(current.Value).Matches(row))
        {
            return;
        }

        PrimaryKeyspace keyspace = keyspaces.Find(backing.Name)!;
        KeyChange removal = new() { Kind = KeyChangeKind.Delete, Keyspace = keyspace.Data.Id, Key = entry.Key };
        bool isRemoved = row is null || row.Length > term.Options.ValueBytesMax;
        (isRemoved ? removal : removal with { Kind = KeyChangeKind.Set, ExpiryUnixMs = current.ExpiryUnixMs, Body = row })
            .Write(_changes.Buffer);
        _replaced.Add((keyspace, entry.Hash, isRemoved));
    }

    public void AddFence(string keyspace, StoreFenceRecord record)
    {
        record.Write(_value.Buffer);
        AddChange(KeyChangeKind.Set, StoreFenceRecord.KeyOf(keyspace));
    }

    /// <summary>Adds an entry with one of the <see cref="StoreRecordKeys"/>.</summary>
    public void AddRecord(byte[] key, ReadOnlySpan<byte> value, long expiryUnixMs = 0)
    {
        _value.Buffer.Write(value);
        AddChange(KeyChangeKind.Set, key, expiryUnixMs);
    }

    public void AddConflict(byte[] key, StoreConflict conflict, ReadOnlySpan<byte> value)
    {
        conflict.Write(_value.Buffer, value);
        AddChange(KeyChangeKind.Set, key);
    }

    public void AddRecordRemoval(byte[] key) => AddChange(KeyChangeKind.Delete, key);

    public bool TryReadRecord(byte[] key, out EntryView record)
    {
        record = default;
        return term.Copy.Store.Staging is { } staging && staging.Lookup(key, KeyHash.Compute(key), nowMs: 0, out record) != EntryState.Missing;
    }

    /// <summary>Returns the fences that the primaries of the shard have logged for a keyspace's store.</summary>
    public StoreFenceRecord ReadFence(string keyspace) =>
        TryReadRecord(StoreFenceRecord.KeyOf(keyspace), out EntryView record) ? StoreFenceRecord.Read(record.Value, record.Version) : default;

    /// <summary>Appends the added changes as a mutation that no client has asked for. Returns false if there is no memory for it.</summary>
    public bool TryAppend() =>
        Append(keyspaces.Find(StagingKeyspace.Name)!, hash: 0, origin: default, result: 0, reply: []) != PrimaryTerm.NoMemory;

    private RowHistory BeginHistory(BackedShard backing, ReadOnlySpan<byte> key, ulong hash)
    {
        bool isLive = backing.Lookup(key, hash, Now.UnixMs, out EntryView current) == EntryState.Live;
        return new RowHistory
        {
            OldestVersion = NextWrite.Version,
            HasOriginal = isLive || backing.Fetches.IsAbsent(key, hash, Now.MonotonicMs),
            Original = isLive ? current.Value.ToArray() : null,
        };
    }

    /// <summary>Keeps the state that a write replaces as a step, unless both are updates that can be stored as one.</summary>
    private void NoteRewrite(BackedShard backing, UnsavedEntry entry, RowState next)
    {
        bool isSetAside = entry.Error is not null;
        backing.Unsaved.NoteRewritten(entry, NextWrite);

        // Only the transaction's decision can write its row, and no later primary may repeat that.
        if (entry.History is { Commit: not null } decided)
            AddHistory(backing, entry, decided with { Commit = null });
        if (isSetAside || backing.Settings.Rules is not IRowRules rules || entry.History is { IsWriteThrough: true })
            return;
        RowHistory history = entry.History ?? new RowHistory { OldestVersion = entry.Oldest.Version };
        RowState current = backing.StateOf(entry.Key, entry.Hash);
        byte[]? previous = history.Steps is [.., var last] ? last.Value : history.Original;
        bool isKept = (history.Steps.Length > 0 || history.HasOriginal) && current.Matches(previous);
        bool areUpdates = previous is not null && current.Exists && next.Exists;
        if (!isKept && !(areUpdates && rules.CanCoalesce(current.Value, next.Value)))
            AddHistory(backing, entry, history with { Steps = [.. history.Steps, new RowStep(current.ToArray(), NextWrite.Version)] });
    }

    private long Append(PrimaryKeyspace keyspace, ulong hash, in MutationOrigin origin, long result, ReadOnlySpan<byte> reply)
    {
        Span<byte> key = stackalloc byte[UnsavedMark.KeyLength];
        foreach ((BackedShard backing, UnsavedEntry entry, RowHistory? history, _) in _added)
        {
            new UnsavedMark { Lineage = _lineage, SinceMs = entry.Oldest.AtMs, Keyspace = backing.NameBytes, Key = entry.Key, History = history }
                .Write(_value.Buffer);
            AddChange(KeyChangeKind.Set, UnsavedMark.WriteKey(key, entry.MarkId));
        }

        long offset = entries.AppendUnmarked(keyspace, hash, _changes.Buffer.Span, origin, result, reply);
        if (offset != PrimaryTerm.NoMemory)
            OnAppended(offset);
        _added.Clear();
        _replaced.Clear();
        _changes.Clear();
        return offset;
    }

    private void OnAppended(long offset)
    {
        foreach ((BackedShard backing, UnsavedEntry entry, RowHistory? history, bool isNew) in _added)
        {
            entry.History = history;
            if (isNew)
                backing.AddUnsaved(entry, hasWriter: history is { IsWriteThrough: true });
        }

        foreach ((PrimaryKeyspace keyspace, ulong hash, bool isRemoved) in _replaced)
        {
            if (isRemoved)
                entries.NoteDeleted(keyspace, hash, offset);
            limits.NoteChanged(keyspace, Now);
        }
    }

    private BackedShard? BackingOf(int keyspace, PrimaryKeyspace likely) =>
        (likely.Data.Id == keyspace ? likely : keyspaces.Find(term.Copy.Store.Find(keyspace)!.Name))?.Backing;

    private void AddChange(KeyChangeKind kind, ReadOnlySpan<byte> key, long expiryUnixMs = 0)
    {
        new KeyChange { Kind = kind, Keyspace = term.Copy.Store.Staging!.Id, Key = key, ExpiryUnixMs = expiryUnixMs, Body = _value.Buffer.Span }
            .Write(_changes.Buffer);
        _value.Clear();
    }

    private sealed class MarkSink(MarkLog log) : IEntrySink
    {
        public List<(string Keyspace, UnsavedEntry Entry, bool IsStale)> Found { get; } = [];

        public void OnEntry(ReadOnlySpan<byte> key, in EntryView entry)
        {
            if (!UnsavedMark.TryReadKey(key, out ulong id))
                return;
            UnsavedMark mark = UnsavedMark.Read(entry.Value);
            string keyspace = Encoding.UTF8.GetString(mark.Keyspace);
            UnsavedEntry unsaved = new(mark.Key.ToArray(), KeyHash.Compute(mark.Key), id)
            {
                Oldest = new UnsavedWrite(mark.History?.OldestVersion ?? entry.Version, mark.SinceMs),
                IsInherited = true,
                History = entry.Version >= log.ReadFence(keyspace).HistoriesFrom ? mark.History : null,
            };
            Found.Add((keyspace, unsaved, mark.Lineage != log._lineage));
        }
    }
}

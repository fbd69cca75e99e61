using System.Buffers.Binary;
using System.Text;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Mutations;
using Grid.Replication.Primary;
using Grid.Replication.Primary.Execution;
using Grid.Storage;

namespace Grid.Replication.Stores;

/// <summary>
/// Logs marks and fences. They are entries of the staging keyspace, so replicas, journals, snapshots and delta syncs carry them like any
/// other data. A mark is in the same mutation as the write that needs it.
/// </summary>
/// <remarks>The methods that add to a mutation must be followed by <see cref="Append()"/>.</remarks>
internal sealed class MarkLog(PrimaryTerm term, KeyspaceTable keyspaces, EntryWriter entries)
{
    private readonly ReusableBuffer _changes = new();
    private readonly ReusableBuffer _value = new();

    /// <summary>The entries whose marks are in <see cref="_changes"/>.</summary>
    private readonly List<(BackedShard Backing, UnsavedEntry Entry, bool HasWriter)> _added = [];
    private readonly uint _lineage = BinaryPrimitives.ReadUInt32LittleEndian(term.InSync.Record.Lineage.ToByteArray());
    private long _marks;

    /// <summary>The time of the current step, on the clock that stored expiries use.</summary>
    public long NowMs { get; set; }

    /// <summary>The write that the next mutation makes.</summary>
    private UnsavedWrite NextWrite => new(EntryVersion.Pack(term.Epoch, term.LogEnd + 1), NowMs);

    /// <summary>Reads the marks of the copy, oldest first. A mark is stale if it is from before an accepted loss.</summary>
    public IEnumerable<(string Keyspace, UnsavedEntry Entry, bool IsStale)> Read()
    {
        MarkSink sink = new(_lineage);
        ulong cursor = 0;
        do
            cursor = term.Copy.Store.Staging?.Scan(cursor, entriesMax: 1024, bytesMax: int.MaxValue, nowMs: 0, sink) ?? 0;
        while (cursor != 0);
        return sink.Found.OrderBy(static mark => mark.Entry.MarkId);
    }

    /// <summary>Reports the write of a key by the next mutation. Returns whether that mutation must add a mark.</summary>
    public bool NoteWrite(BackedShard backing, ReadOnlySpan<byte> key, ulong hash)
    {
        backing.Fetches.Void(key, hash);
        return !backing.TryRewrite(key, hash, NextWrite) && backing.Settings.MarksWrites;
    }

    /// <summary>Appends the set or delete of a key that has no mark, together with its mark.</summary>
    /// <returns>The mutation's offset, or <see cref="PrimaryTerm.NoMemory"/>.</returns>
    public long AppendMarked(PrimaryKeyspace keyspace, ulong hash, in KeyChange change, in MutationOrigin origin, long result)
    {
        Add(change);
        AddMark(keyspace.Backing!, change.Key, hash, hasWriter: false);
        return Append(keyspace, hash, origin, result);
    }

    /// <summary>Appends a compound mutation, together with the marks that its changes need.</summary>
    /// <returns>The mutation's offset, or <see cref="PrimaryTerm.NoMemory"/>.</returns>
    public long AppendMarked(
        PrimaryKeyspace keyspace, ulong hash, ReadOnlySpan<byte> changes, in MutationOrigin origin, long result, ReadOnlySpan<byte> reply)
    {
        for (SpanReader reader = new(changes); reader.Remaining > 0;)
        {
            KeyChange change = KeyChange.Read(ref reader);
            if (change.Kind == KeyChangeKind.Events || BackingOf(change.Keyspace, keyspace) is not { } backing)
                continue;
            ulong keyHash = KeyHash.Compute(change.Key);
            if (change.Kind == KeyChangeKind.Expire || !NoteWrite(backing, change.Key, keyHash))
                continue;
            if (_added.Count == 0)
                _changes.Buffer.Write(changes);
            AddMark(backing, change.Key, keyHash, hasWriter: false);
        }

        return End(entries.AppendUnmarked(keyspace, hash, _added.Count == 0 ? changes : _changes.Buffer.Span, origin, result, reply));
    }

    public void Add(in KeyChange change) => change.Write(_changes.Buffer);

    /// <summary>Adds the mark of a key that has none. It joins the keyspace's unsaved entries if the mutation is appended.</summary>
    public void AddMark(BackedShard backing, ReadOnlySpan<byte> key, ulong hash, bool hasWriter)
    {
        UnsavedEntry entry = new(key.ToArray(), hash, EntryVersion.Pack(term.Epoch, ++_marks)) { Oldest = NextWrite };
        new UnsavedMark { Lineage = _lineage, SinceMs = NowMs, Keyspace = backing.NameBytes, Key = key }.Write(_value.Buffer);
        AddRecord(KeyChangeKind.Set, UnsavedMark.WriteKey(stackalloc byte[UnsavedMark.KeyLength], entry.MarkId));
        _added.Add((backing, entry, hasWriter));
    }

    public void AddMarkRemoval(UnsavedEntry entry) =>
        AddRecord(KeyChangeKind.Delete, UnsavedMark.WriteKey(stackalloc byte[UnsavedMark.KeyLength], entry.MarkId));

    public void AddFence(string keyspace, long epoch)
    {
        StoreFenceRecord.Write(_value.Buffer, epoch);
        AddRecord(KeyChangeKind.Set, StoreFenceRecord.KeyOf(keyspace));
    }

    /// <summary>Returns the highest epoch that any primary of the shard can have sent to a keyspace's store, or 0.</summary>
    public long ReadFence(string keyspace)
    {
        byte[] key = StoreFenceRecord.KeyOf(keyspace);
        return term.Copy.Store.Staging!.Lookup(key, KeyHash.Compute(key), nowMs: 0, out EntryView record) == EntryState.Missing
            ? 0
            : StoreFenceRecord.Read(record.Value);
    }

    /// <summary>Appends the added changes as a mutation that no client has asked for.</summary>
    /// <returns>The mutation's offset, or <see cref="PrimaryTerm.NoMemory"/>.</returns>
    public long Append() => Append(keyspaces.Find(StagingKeyspace.Name)!, hash: 0, origin: default, result: 0);

    private long Append(PrimaryKeyspace keyspace, ulong hash, in MutationOrigin origin, long result) =>
        End(entries.AppendUnmarked(keyspace, hash, _changes.Buffer.Span, origin, result, reply: []));

    private long End(long offset)
    {
        foreach ((BackedShard backing, UnsavedEntry entry, bool hasWriter) in _added)
        {
            if (offset != PrimaryTerm.NoMemory)
                backing.AddUnsaved(entry, hasWriter);
        }

        _added.Clear();
        _changes.Clear();
        return offset;
    }

    private BackedShard? BackingOf(int keyspace, PrimaryKeyspace likely) =>
        (likely.Data.Id == keyspace ? likely : keyspaces.Find(term.Copy.Store.Find(keyspace)!.Name))?.Backing;

    private void AddRecord(KeyChangeKind kind, ReadOnlySpan<byte> key)
    {
        Add(new KeyChange { Kind = kind, Keyspace = term.Copy.Store.Staging!.Id, Key = key, Body = _value.Buffer.Span });
        _value.Clear();
    }

    private sealed class MarkSink(uint lineage) : IEntrySink
    {
        public List<(string Keyspace, UnsavedEntry Entry, bool IsStale)> Found { get; } = [];

        public void OnEntry(ReadOnlySpan<byte> key, in EntryView entry)
        {
            if (!UnsavedMark.TryReadKey(key, out ulong id))
                return;
            UnsavedMark mark = UnsavedMark.Read(entry.Value);
            UnsavedEntry unsaved = new(mark.Key.ToArray(), KeyHash.Compute(mark.Key), id)
            {
                Oldest = new UnsavedWrite(entry.Version, mark.SinceMs),
            };
            Found.Add((Encoding.UTF8.GetString(mark.Keyspace), unsaved, mark.Lineage != lineage));
        }
    }
}

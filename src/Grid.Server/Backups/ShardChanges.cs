using System.Text;
using Grid.Formats.Binary;
using Grid.Formats.Collections;
using Grid.Formats.Mutations;
using Grid.Formats.Queries;
using Grid.Formats.Transactions;

namespace Grid.Server.Backups;

/// <summary>The net effect of mutations on one entry.</summary>
/// <param name="SetAt">The offset of the mutation that wrote the entry, 0 if it is from the checkpoint, or -1 if it was deleted.</param>
/// <param name="ExpiryUnixMs">The expiry time, or 0 for none.</param>
/// <param name="Type">The type of a collection that a mutation created; otherwise a string.</param>
/// <param name="Edits">The edits of a collection since it was created, or since the checkpoint.</param>
internal readonly record struct EntryChanges(long SetAt, long ExpiryUnixMs, EntryType Type = default, EditedItems? Edits = null)
{
    public const long NotSet = 0;

    public static EntryChanges Deleted => new(-1, 0);

    /// <summary>The patches of a string since it was set, or since the checkpoint, in order.</summary>
    public List<byte[]>? Patches { get; init; }

    /// <summary>The key under which the checkpoint, or the mutation that set a string, has a value that was moved or copied.</summary>
    public (int Keyspace, byte[] Key)? MovedFrom { get; init; }
}

/// <summary>
/// Computes the net effect of a sequence of mutations: which checkpoint entries survive, where and with which expiry, and which mutations
/// wrote the final value of a key. Stores the changed keys and the surviving edits and patches, but never whole strings.
/// </summary>
/// <remarks>Not thread-safe.</remarks>
internal sealed class ShardChanges
{
    private readonly Dictionary<int, Keyspace> _keyspaces = [];
    private EntryChanges? _moving;
    private bool _skipsRecords;

    /// <summary>The keyspaces that the mutations created or recreated.</summary>
    public IEnumerable<(int Id, string Name)> Named => _keyspaces.Where(static pair => pair.Value.Name is not null).Select(static pair => (pair.Key, pair.Value.Name!));

    /// <summary>The changed entries, including the deleted ones.</summary>
    public IEnumerable<(int Keyspace, byte[] Key, EntryChanges Changes)> All =>
        from keyspace in _keyspaces
        from entry in keyspace.Value.Changes
        select (keyspace.Key, entry.Key, entry.Value);

    /// <summary>Ignores the records of transactions from now on, each of which would otherwise leave a deleted key in memory.</summary>
    /// <param name="staging">The current ID of the staging keyspace, or null if it does not exist.</param>
    public void SkipTransactionRecords(int? staging)
    {
        _skipsRecords = true;
        if (staging is { } id)
            Find(id).Name = StagingKeyspace.Name;
    }

    /// <summary>Records the next mutation.</summary>
    /// <exception cref="MalformedException">The mutation is invalid.</exception>
    public void Add(in Mutation mutation, LogPosition at)
    {
        if (mutation.Kind is MutationKind.Barrier or MutationKind.OpenSession or MutationKind.EvictSession)
            return;
        if (mutation.Kind == MutationKind.Compound)
        {
            for (SpanReader changes = new(mutation.Changes); changes.Remaining > 0;)
                Add(KeyChange.Read(ref changes), at.Offset);
            return;
        }

        Keyspace keyspace = Find(mutation.Keyspace);
        switch (mutation.Kind)
        {
            case MutationKind.CreateKeyspace:
                keyspace.Name = Encoding.UTF8.GetString(mutation.Key);
                break;
            case MutationKind.Set:
                keyspace.Put(mutation.Key, new EntryChanges(at.Offset, mutation.ExpiryUnixMs));
                break;
            case MutationKind.Delete when mutation.Key.IsEmpty:
                // The empty keyspace is dropped, and its ID may be reused.
                keyspace.Clear();
                keyspace.Name = null;
                break;
            case MutationKind.Delete:
                keyspace.Put(mutation.Key, EntryChanges.Deleted);
                break;
            case MutationKind.Expire:
                keyspace.Expire(mutation.Key, mutation.ExpiryUnixMs);
                break;
            case MutationKind.Clear:
                keyspace.Clear();
                break;
        }
    }

    /// <summary>Returns whether a checkpoint entry survives the mutations under its own key.</summary>
    /// <param name="keyspace">The entry's keyspace.</param>
    /// <param name="key">The entry's key.</param>
    /// <param name="expiryUnixMs">The entry's expiry in the checkpoint.</param>
    /// <param name="changes">Its final expiry, and any edits or patches.</param>
    public bool Keeps(int keyspace, ReadOnlySpan<byte> key, long expiryUnixMs, out EntryChanges changes)
    {
        if (_keyspaces.TryGetValue(keyspace, out Keyspace? changed) && changed.TryGet(key, out changes))
            return changes is { SetAt: EntryChanges.NotSet, MovedFrom: null };
        changes = new EntryChanges(EntryChanges.NotSet, expiryUnixMs);
        return changed is not { IsCleared: true };
    }

    /// <summary>Returns whether the mutation at <paramref name="offset"/> was the last to write a whole string to a key.</summary>
    public bool IsLeft(int keyspace, ReadOnlySpan<byte> key, long offset, out EntryChanges changes) =>
        _keyspaces[keyspace].TryGet(key, out changes) && changes.SetAt == offset
        && changes is { Type: EntryType.String, MovedFrom: null };

    /// <summary>Returns the changes of a value that leaves its key. Only a created collection needs no other file or mutation.</summary>
    private static EntryChanges SourceOf(Keyspace keyspace, in KeyChange change)
    {
        EntryChanges source = keyspace.Existing(change.Key);
        bool isInPlace = source is { Type: EntryType.String, MovedFrom: null };
        return isInPlace ? source with { MovedFrom = (change.Keyspace, change.Key.ToArray()) } : source;
    }

    private void Add(in KeyChange change, long offset)
    {
        Keyspace keyspace = Find(change.Keyspace);
        if (_skipsRecords && change.Key.Length == TransactionId.KeyLength && keyspace.Name == StagingKeyspace.Name)
            return;
        switch (change.Kind)
        {
            case KeyChangeKind.Set:
                keyspace.Put(change.Key, new EntryChanges(offset, change.ExpiryUnixMs));
                break;
            case KeyChangeKind.Delete:
                keyspace.Put(change.Key, EntryChanges.Deleted);
                break;
            case KeyChangeKind.Expire:
                keyspace.Expire(change.Key, change.ExpiryUnixMs);
                break;
            case KeyChangeKind.Create:
                keyspace.Put(change.Key, new EntryChanges(offset, change.ExpiryUnixMs, change.Type, new EditedItems(hasOriginal: false)));
                keyspace.Edit(change);
                break;
            case KeyChangeKind.Patch:
                keyspace.Patch(change);
                break;
            case KeyChangeKind.MoveFrom:
                _moving = SourceOf(keyspace, change);
                keyspace.Put(change.Key, EntryChanges.Deleted);
                break;
            case KeyChangeKind.CopyFrom:
                EntryChanges source = SourceOf(keyspace, change);
                _moving = source with { Edits = source.Edits?.Copy() };
                break;
            case KeyChangeKind.MoveTo or KeyChangeKind.MoveStringTo:
                EntryChanges moved = _moving ?? throw new MalformedException("A move has no source.");
                keyspace.Put(change.Key, moved with { ExpiryUnixMs = change.ExpiryUnixMs });
                _moving = null;
                break;
            case KeyChangeKind.Events:
                break;
            default:
                keyspace.Edit(change);
                break;
        }
    }

    private Keyspace Find(int id)
    {
        if (!_keyspaces.TryGetValue(id, out Keyspace? keyspace))
            _keyspaces.Add(id, keyspace = new Keyspace());
        return keyspace;
    }

    private sealed class Keyspace
    {
        private readonly Dictionary<byte[], EntryChanges> _changes = new(ByteOrder.Instance);
        private Dictionary<byte[], EntryChanges>.AlternateLookup<ReadOnlySpan<byte>> _byBytes;

        public Keyspace() => _byBytes = _changes.GetAlternateLookup<ReadOnlySpan<byte>>();

        public IReadOnlyDictionary<byte[], EntryChanges> Changes => _changes;

        public string? Name { get; set; }

        /// <summary>Whether the keyspace was cleared, so that none of its checkpoint entries survive in it.</summary>
        public bool IsCleared { get; private set; }

        public bool TryGet(ReadOnlySpan<byte> key, out EntryChanges changes) => _byBytes.TryGetValue(key, out changes);

        public void Put(ReadOnlySpan<byte> key, EntryChanges changes) => _byBytes[key] = changes;

        public void Clear()
        {
            _changes.Clear();
            IsCleared = true;
        }

        /// <summary>Returns the changes so far of an entry that must exist.</summary>
        public EntryChanges Existing(ReadOnlySpan<byte> key) =>
            (TryGet(key, out EntryChanges changes) ? changes != EntryChanges.Deleted : !IsCleared)
                ? changes
                : throw new MalformedException("A change refers to a missing entry.");

        public void Edit(in KeyChange edit)
        {
            EntryChanges changes = Existing(edit.Key);
            EditedItems edits = changes.Edits ?? (changes.SetAt == EntryChanges.NotSet
                ? new EditedItems(hasOriginal: true)
                : throw new MalformedException("An edit refers to a string."));
            edits.Apply(edit.Body);
            Put(edit.Key, changes with { ExpiryUnixMs = edit.ExpiryUnixMs, Edits = edits });
        }

        public void Patch(in KeyChange patch)
        {
            EntryChanges changes = Existing(patch.Key);
            List<byte[]> patches = changes.Patches ?? [];
            patches.Add(patch.Body.ToArray());
            Put(patch.Key, changes with { ExpiryUnixMs = patch.ExpiryUnixMs, Patches = patches });
        }

        /// <summary>Records a new expiry. Has no effect on a deleted entry.</summary>
        public void Expire(ReadOnlySpan<byte> key, long expiryUnixMs)
        {
            if (TryGet(key, out EntryChanges changes) ? changes != EntryChanges.Deleted : !IsCleared)
                Put(key, changes with { ExpiryUnixMs = expiryUnixMs });
        }
    }
}

using Grid.Formats.Mutations;

namespace Grid.Storage;

/// <summary>
/// Gives a watched key that does not exist a version, which it keeps until it is written. A key that is created and removed again can
/// therefore be distinguished from one that has not changed.
/// </summary>
/// <remarks>
/// <para>
/// No version is issued twice, and none equals that of an entry: they belong to one epoch and count down from its highest offset. Forgetting
/// a key is therefore always safe, because the key then appears to have changed. There are two generations of keys: when the newer one is
/// full, the older one is dropped.
/// </para>
/// <para>Writes don't check the keys. The store reports an entry only when it removes it. Only the store's writer can use this type.</para>
/// </remarks>
internal sealed class AbsentKeys(ShardStore store, long epoch)
{
    /// <summary>The number of other keys that can be watched before a key is forgotten.</summary>
    public const int GenerationKeys = 16_384;

    private Dictionary<(string Keyspace, ulong Hash), Absence> _newer = [];
    private Dictionary<(string Keyspace, ulong Hash), Absence> _older = [];
    private long _issued;

    public long Epoch => epoch;

    private bool IsEmpty => _newer.Count + _older.Count == 0;

    /// <summary>Drops the older generation if the newer one is full. Call this before each group of keys that must be kept together.</summary>
    public void MakeRoom()
    {
        if (_newer.Count >= GenerationKeys)
            (_older, _newer) = (_newer, []);
    }

    /// <summary>Returns the version of a key that is missing or expired, and issues one if it has none.</summary>
    public ulong Watch(string keyspace, ReadOnlySpan<byte> key, ulong hash)
    {
        Absence absence = Find(keyspace, key, hash)
            ?? new Absence(EntryVersion.Pack(epoch, EntryVersion.OffsetMax - _issued++), store.LastVersion);
        Forget(keyspace, hash);
        _newer.Add((keyspace, hash), absence);
        return absence.Version;
    }

    /// <summary>Returns the version of a key that has not been written since <see cref="Watch"/>, or otherwise 0.</summary>
    public ulong VersionOf(string keyspace, ReadOnlySpan<byte> key, ulong hash) => Find(keyspace, key, hash)?.Version ?? 0;

    public void Forget(string keyspace, ulong hash)
    {
        if (!IsEmpty && !_newer.Remove((keyspace, hash)))
            _older.Remove((keyspace, hash));
    }

    /// <summary>Reports an entry that is about to be removed.</summary>
    public void BeforeDelete(Keyspace keyspace, ReadOnlySpan<byte> key, ulong hash) => Find(keyspace.Name, key, hash);

    /// <summary>Reports a keyspace that is about to be cleared.</summary>
    public void BeforeClear(Keyspace keyspace)
    {
        DeleteSink sink = new(this, keyspace);
        ReportEntries(_newer, keyspace, sink);
        ReportEntries(_older, keyspace, sink);
    }

    /// <remarks>A clear must work when memory is short, so the keys are not copied. A dictionary allows removals during enumeration.</remarks>
    private static void ReportEntries(Dictionary<(string Keyspace, ulong Hash), Absence> generation, Keyspace keyspace, DeleteSink sink)
    {
        foreach (((string name, ulong hash), _) in generation)
        {
            if (name == keyspace.Name)
                keyspace.Scan(hash, entriesMax: 1, int.MaxValue, nowMs: 0, sink);
        }
    }

    /// <summary>Finds a watched key, and forgets it instead if the store has an entry for it that was written later.</summary>
    private Absence? Find(string keyspace, ReadOnlySpan<byte> key, ulong hash)
    {
        if (IsEmpty || !(_newer.TryGetValue((keyspace, hash), out Absence absence) || _older.TryGetValue((keyspace, hash), out absence)))
            return null;
        if (store.Find(keyspace) is not { } data || data.Lookup(key, hash, nowMs: 0, out EntryView entry) == EntryState.Missing
            || entry.Version <= absence.Since)
        {
            return absence;
        }

        Forget(keyspace, hash);
        return null;
    }

    /// <param name="Version">The key's version.</param>
    /// <param name="Since">The store's version when the key was first watched. An entry up to this version had already expired.</param>
    private readonly record struct Absence(ulong Version, ulong Since);

    private sealed class DeleteSink(AbsentKeys keys, Keyspace keyspace) : IEntrySink
    {
        public void OnEntry(ReadOnlySpan<byte> key, in EntryView entry) => keys.BeforeDelete(keyspace, key, KeyHash.Compute(key));
    }
}

using System.Runtime.CompilerServices;
using Grid.Formats.Binary;
using Grid.Storage.Collections;
using Grid.Storage.Index;
using Grid.Storage.Records;

namespace Grid.Storage;

/// <summary>Mutations.</summary>
public sealed partial class Keyspace
{
    private const int MovesPerWrite = 4;

    /// <summary>Inserts a string, or overwrites an entry of any type with it.</summary>
    /// <param name="key">The key, up to <see cref="StorageOptions.KeyBytesMax"/> bytes.</param>
    /// <param name="hash">Its hash.</param>
    /// <param name="value">The value, up to <see cref="StorageOptions.ValueBytesMax"/> bytes.</param>
    /// <param name="expiryMs">The expiry in Unix milliseconds, or 0 for never.</param>
    /// <param name="version">The mutation's version, greater than all earlier ones.</param>
    /// <exception cref="ArgumentOutOfRangeException">The key or value is too large, or the expiry is negative.</exception>
    [MethodImpl(MethodImplOptions.NoInlining)]
    public void Set(ReadOnlySpan<byte> key, ulong hash, ReadOnlySpan<byte> value, long expiryMs, ulong version)
    {
        _limits.Check(key, value, expiryMs);
        KeyspaceContents contents = _contents ?? MakeContents();
        _indexes?.BeforeChange(key, hash);
        if (_store.HasSnapshots || !contents.TryRewrite(key, hash, value, expiryMs, version))
            SetNewEntry(contents, key, hash, value, expiryMs, version);
        _indexes?.AfterChange(key, hash);
        AfterMutation(contents, version);
    }

    /// <summary>Deletes a key.</summary>
    /// <param name="key">The key.</param>
    /// <param name="hash">Its hash.</param>
    /// <param name="version">The mutation's version, greater than all earlier ones.</param>
    /// <param name="expired">Whether the entry is deleted because it expired. Affects only statistics.</param>
    /// <returns>Whether there was an entry, expired or not.</returns>
    public bool Delete(ReadOnlySpan<byte> key, ulong hash, ulong version, bool expired = false) =>
        Delete(key, hash, version, expired, releasesTree: true);

    internal bool Delete(ReadOnlySpan<byte> key, ulong hash, ulong version, bool expired, bool releasesTree)
    {
        KeyspaceContents? contents = _contents;
        if (contents is null || !contents.Index.Locate(key, hash, out SlotPlace place))
        {
            _store.NoteVersion(version);
            return false;
        }

        _indexes?.BeforeChange(key, hash);
        if (_store.HasSnapshots)
            _store.KeepForSnapshots(this, contents, hash, place.Address);
        if (releasesTree && contents.TryGetTree(place.Address, out Tree tree))
            ReleaseTree(contents, tree, version);
        _store.AbsentKeys?.BeforeDelete(this, key, hash);
        RemovedAt = version;
        contents.Delete(hash, place);
        _indexes?.AfterChange(key, hash);
        _expired += expired ? 1 : 0;
        AfterMutation(contents, version);
        return true;
    }

    /// <summary>Sets an entry's expiry and version without changing its value.</summary>
    /// <param name="key">The key.</param>
    /// <param name="hash">Its hash.</param>
    /// <param name="expiryMs">Unix milliseconds; 0 = never.</param>
    /// <param name="version">The mutation's version, greater than all earlier ones.</param>
    /// <returns>Whether there is an entry, expired or not.</returns>
    /// <exception cref="ArgumentOutOfRangeException">The expiry is negative.</exception>
    public bool SetExpiry(ReadOnlySpan<byte> key, ulong hash, long expiryMs, ulong version)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(expiryMs);
        KeyspaceContents? contents = _contents;
        if (contents is null || !contents.Index.Locate(key, hash, out SlotPlace place))
        {
            _store.NoteVersion(version);
            return false;
        }

        if (_store.HasSnapshots)
            _store.KeepForSnapshots(this, contents, hash, place.Address);
        contents.SetExpiry(place, expiryMs, version);
        AfterMutation(contents, version);
        return true;
    }

    /// <summary>
    /// Deletes all entries at once. Later writes and <see cref="ShardStore.Maintain"/> reclaim their memory incrementally.
    /// </summary>
    public void Clear(ulong version)
    {
        _store.AbsentKeys?.BeforeClear(this);
        _store.NoteVersion(version);
        RemovedAt = version;
        Detach();
    }

    /// <summary>Adds an entry while loading a snapshot. Its version is 0 until <see cref="SetVersion"/> is called.</summary>
    /// <returns>A handle for <see cref="SetVersion"/>, valid until any other kind of mutation.</returns>
    /// <exception cref="ArgumentOutOfRangeException">The key or value is too large, or the expiry is negative.</exception>
    /// <exception cref="InvalidOperationException">A snapshot is active.</exception>
    /// <exception cref="MalformedException">The key was already loaded with a different size. The input is corrupt; discard the
    /// store.</exception>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public EntryHandle Load(ReadOnlySpan<byte> key, ulong hash, ReadOnlySpan<byte> value, long expiryMs)
    {
        _limits.Check(key, value, expiryMs);
        if (_store.HasSnapshots)
            throw new InvalidOperationException("A store that is being loaded cannot have an active snapshot.");
        KeyspaceContents contents = _contents ?? MakeContents();
        EntryHandle entry = contents.TryAppend(key, hash, value, expiryMs, out ulong address)
            ? new EntryHandle(address)
            : LoadAnywhere(contents, key, hash, value, expiryMs);
        ScheduleUpkeep(contents);
        return entry;
    }

    /// <summary>Sets the version of a loaded entry.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void SetVersion(EntryHandle entry, ulong version)
    {
        Unsafe.WriteUnaligned(ref _contents!.Heap.At(entry.Address), version);
        _store.NoteVersion(version);
    }

    /// <summary>Detaches the contents, which are reclaimed after snapshots have read them.</summary>
    internal void Detach()
    {
        if (_contents is not { } contents)
            return;
        Volatile.Write(ref _contents, null);
        _stripes.InvalidateAll();
        _indexes?.Reset(areReady: true);
        _moved += contents.Moved;
        _activity.Reset(_store.Memory.UseClock);
        ReportMemoryUsage();
        RequestMaintenance();
        _store.Detached(contents);
    }

    /// <summary>Begins a mutation of one entry that another type carries out. Call <see cref="EndWrite"/> if it succeeds.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    internal KeyspaceContents BeginWrite(ReadOnlySpan<byte> key, ulong hash, long expiryMs)
    {
        _limits.Check(key, [], expiryMs);
        KeyspaceContents contents = _contents ?? MakeContents();
        _indexes?.BeforeChange(key, hash);
        return contents;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    internal void EndWrite(KeyspaceContents contents, ReadOnlySpan<byte> key, ulong hash, ulong version)
    {
        _indexes?.AfterChange(key, hash);
        AfterMutation(contents, version);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private void AfterMutation(KeyspaceContents contents, ulong version)
    {
        _store.NoteVersion(version);
        ScheduleUpkeep(contents);
        if (contents.Heap.NeedsCompaction(_freeSlotsDivisor))
            contents.Compact(MovesPerWrite);
        if (_memoryReporter.IsDue(contents.Heap.FreeBytes))
            ReportMemoryUsage();
        _store.ReclaimAlongWrite();
    }

    /// <summary>Writes a whole record as one step of a mutation. It preserves the old one for snapshots, and releases its tree.</summary>
    [MethodImpl(MethodImplOptions.NoInlining)]
    internal void SetNewEntry(
        KeyspaceContents contents, ReadOnlySpan<byte> key, ulong hash, ReadOnlySpan<byte> value, long expiryMs, ulong version, uint flags = 0)
    {
        ulong address;
        if (contents.Index.Locate(key, hash, out SlotPlace place))
        {
            if (_store.HasSnapshots)
                _store.KeepForSnapshots(this, contents, hash, place.Address);
            bool hadTree = contents.TryGetTree(place.Address, out Tree tree);
            address = contents.Overwrite(place, key, value, expiryMs, version, flags);
            if (hadTree)
                ReleaseTree(contents, tree, version);
        }
        else
        {
            address = contents.Insert(key, hash, place, value, expiryMs, version, flags);
        }

        if (flags == Record.CollectionFlag)
            contents.NoteFieldExpiries(address);
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private static EntryHandle LoadAnywhere(KeyspaceContents contents, ReadOnlySpan<byte> key, ulong hash, ReadOnlySpan<byte> value, long expiryMs)
    {
        if (!contents.Index.Locate(key, hash, out SlotPlace place))
            return new EntryHandle(contents.Insert(key, hash, place, value, expiryMs, 0));

        // Handles are addresses. If the record moves, the earlier handle points to a free slot or another entry.
        ulong address = place.Address;
        return !new Record(ref contents.Heap.At(address)).IsCollection && contents.Overwrite(place, key, value, expiryMs, 0) == address
            ? new EntryHandle(address)
            : throw new MalformedException($"A key of {key.Length} bytes occurs twice, with different entries.");
    }

    private KeyspaceContents MakeContents()
    {
        var contents = new KeyspaceContents(_store.Pool, _stripes, _store.Nodes);
        Volatile.Write(ref _contents, contents);
        return contents;
    }
}

using System.Buffers;
using System.Runtime.CompilerServices;
using Grid.Storage.Collections;
using Grid.Storage.Index;
using Grid.Storage.Records;

namespace Grid.Storage.Snapshots;

/// <summary>Receives the entries of a hash range, in no particular order. It must not mutate the store that calls it.</summary>
internal interface IRangeSink
{
    /// <summary>Receives an entry, even if it has expired. The spans are valid only during the call.</summary>
    void OnEntry(ulong hash, ReadOnlySpan<byte> key, in EntryView entry);
}

/// <summary>A consistent view of a <see cref="ShardStore"/> that is read by key or by hash range, in any order and any number of times.</summary>
/// <remarks>
/// It wraps a <see cref="ShardSnapshot"/> whose scan never starts, so every record that changes is preserved until the view is disposed.
/// Thread safety: the store's writer only.
/// </remarks>
internal sealed class RandomAccessSnapshot : IDisposable
{
    private readonly ShardSnapshot _snapshot;

    /// <inheritdoc cref="ShardStore.BeginSnapshot"/>
    public RandomAccessSnapshot(ShardStore store, ulong baseVersion)
        : this(store, store.BeginSnapshot(baseVersion))
    {
    }

    /// <summary>Wraps a snapshot of <paramref name="store"/> that has just begun.</summary>
    public RandomAccessSnapshot(ShardStore store, ShardSnapshot snapshot)
    {
        _snapshot = snapshot;
        Collection = store.CreateOpenCollection();
        Keyspaces = [.. _snapshot.Parts.Where(static part => !part.IsOmitted).Select(part => new SnapshotKeyspace(_snapshot, part))];
    }

    /// <summary>All keyspaces, including hidden and empty ones.</summary>
    public IReadOnlyList<SnapshotKeyspace> Keyspaces { get; }

    /// <summary>A working copy for reading the view's collections.</summary>
    public OpenCollection Collection { get; }

    /// <inheritdoc cref="ShardSnapshot.KeptBytes"/>
    public long KeptBytes => _snapshot.KeptBytes;

    /// <summary>Whether the view or its store has been disposed. It must then no longer be read.</summary>
    public bool IsDisposed => _snapshot.IsDisposed;

    /// <inheritdoc/>
    public void Dispose() => _snapshot.Dispose();
}

/// <summary>One keyspace of a <see cref="RandomAccessSnapshot"/>.</summary>
internal sealed class SnapshotKeyspace(ShardSnapshot snapshot, SnapshotPart part)
{
    public int Id => part.Keyspace.Id;

    public string Name => part.Keyspace.Name;

    public long Entries { get; } = part.Keyspace.Entries;

    /// <inheritdoc cref="KeyspaceContents.DataBytes"/>
    public long DataBytes { get; } = part.Contents?.DataBytes ?? 0;

    /// <summary>Looks up a key. The entry is valid until the next mutation of the store.</summary>
    public bool TryFind(scoped ReadOnlySpan<byte> key, ulong hash, out EntryView entry)
    {
        entry = default;
        if (part.Contents is not { } contents)
            return false;
        ulong address = contents.Index.Find(key, hash);
        if (address != 0)
        {
            entry = new EntryView(new Record(ref contents.Heap.At(address)));
            if (entry.Version <= snapshot.BaseVersion)
                return true;
        }

        foreach (nint head in part.BucketsBetween(hash, hash))
        {
            for (nint node = head; node != 0; node = KeptRecords.Next(node))
            {
                if (KeptRecords.Hash(node) == hash && OpenKept(node, out entry).SequenceEqual(key))
                    return true;
            }
        }

        entry = default;
        return false;
    }

    /// <summary>Passes every entry with a hash from <paramref name="first"/> to <paramref name="last"/>, inclusive, to the sink.</summary>
    [SkipLocalsInit]
    public void Read(ulong first, ulong last, IRangeSink sink)
    {
        if (part.Contents is not { } contents)
            return;
        Span<ulong> buffer = stackalloc ulong[Segment.Words];
        ulong from = first;
        do
        {
            ulong[]? rented = null;
            ReadLive(contents, contents.Index.SlotsFrom(from, buffer, ref rented, out from), first, last, sink);
            if (rented is not null)
                ArrayPool<ulong>.Shared.Return(rented);
        }
        while (from != 0 && from <= last);

        foreach (nint head in part.BucketsBetween(first, last))
        {
            for (nint node = head; node != 0; node = KeptRecords.Next(node))
            {
                ulong hash = KeptRecords.Hash(node);
                if (hash < first || hash > last)
                    continue;
                ReadOnlySpan<byte> key = OpenKept(node, out EntryView entry);
                sink.OnEntry(hash, key, entry);
            }
        }
    }

    private void ReadLive(KeyspaceContents contents, Span<ulong> slots, ulong first, ulong last, IRangeSink sink)
    {
        OrderedSlots live = new(contents.Heap, slots);
        while (live.Next() && live.Hash <= last)
        {
            Record record = new(ref contents.Heap.At(live.Address));
            if (live.Hash >= first && record.Version <= snapshot.BaseVersion)
                sink.OnEntry(live.Hash, record.Key, new EntryView(record));
        }

        live.Dispose();
    }

    /// <returns>The preserved record's key.</returns>
    private ReadOnlySpan<byte> OpenKept(nint node, out EntryView entry)
    {
        Record record = snapshot.Kept.Open(node, out ReadOnlySpan<byte> key, out long expiry, out ulong version);
        entry = new EntryView(record, expiry, version);
        return key;
    }
}

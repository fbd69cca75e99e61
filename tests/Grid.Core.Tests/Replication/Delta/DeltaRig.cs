using System.Text;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Collections;
using Grid.Replication.Comparison;
using Grid.Replication.Delta;
using Grid.Storage;
using Grid.Storage.Collections;
using Grid.Storage.Snapshots;
using Xunit;

namespace Grid.Core.Tests.Replication.Delta;

/// <summary>A current store and an outdated one, and a comparison between them without a network.</summary>
internal sealed class DeltaRig : IDisposable
{
    private readonly EntryHasher _hasher = new(0x1234_5678_9ABC_DEF0);
    private ulong _sharedVersion;

    public DeltaRig()
    {
        PagePool pages = new();
        (Source, Old) = (new EditedStore(pages), new EditedStore(pages));
    }

    public EditedStore Source { get; }

    public EditedStore Old { get; }

    public DeltaOptions Options { get; init; } = DeltaOptions.Default;

    /// <summary>The requests and responses of the last comparison, alternating.</summary>
    public List<byte[]> Messages { get; } = [];

    public long Bytes => Messages.Sum(static message => (long)message.Length);

    /// <summary>Runs before each step of the source.</summary>
    public Action? BeforeSourceStep { get; set; }

    /// <summary>Changes a response in transit.</summary>
    public Func<byte[], byte[]>? Tamper { get; set; }

    /// <summary>Makes the same changes to both stores. Later changes to either one get versions that the other does not have.</summary>
    public void Share(Action<EditedStore> change)
    {
        change(Source);
        change(Old);
        _sharedVersion = Source.Version;
        Source.Version += 1UL << 44;
    }

    /// <summary>Compares the stores and patches the old one, which must then equal the source as it was at the start.</summary>
    public DeltaPatch Sync()
    {
        (ulong version, string expected) = (Source.Version, Source.Describe());
        DeltaPatch patch = Compare();
        Apply(patch, version);
        Assert.Equal(expected, Old.Describe());
        return patch;
    }

    public void Apply(DeltaPatch patch, ulong version) => Assert.All(patch.Apply(Old.Store, version), Assert.True);

    public DeltaPatch Compare()
    {
        List<byte[]> state = [[1, 2, 3], [4]], received = [];
        using RandomAccessSnapshot snapshot = new(Source.Store, Source.Version);
        DeltaSource source = new(snapshot, () => state, _sharedVersion, _hasher, Options);
        using DeltaComparison comparison = new(new RandomAccessSnapshot(Old.Store, Old.Version), part => received.Add(part.ToArray()), _hasher, Options);
        Messages.Clear();
        while (comparison.Phase != ComparisonPhase.Done)
        {
            if (comparison.Phase == ComparisonPhase.Working)
                comparison.Step();
            else
                comparison.OnResponse(Exchange(comparison, source));
        }

        Assert.Equal(state, received);
        return comparison.Patch;
    }

    public void Dispose()
    {
        Source.Store.Dispose();
        Old.Store.Dispose();
    }

    private byte[] Exchange(DeltaComparison comparison, DeltaSource source)
    {
        PooledBuffer request = PooledBuffer.Rent(256);
        comparison.WriteRequest(request);
        Messages.Add(request.Span.ToArray());
        request.Release();
        using DeltaResponse response = source.BeginResponse(Messages[^1]);
        do
            BeforeSourceStep?.Invoke();
        while (response.Step());
        Messages.Add(response.Bytes.ToArray());
        return Tamper?.Invoke(Messages[^1]) ?? Messages[^1];
    }
}

/// <summary>A store whose changes each get the next version.</summary>
internal sealed class EditedStore(PagePool pages)
{
    public ShardStore Store { get; } = new(pages);

    public ulong Version { get; set; }

    /// <summary>The keyspace that is changed.</summary>
    public Keyspace Keyspace
    {
        get => field is { IsRemoved: false } ? field : field = Store.GetOrCreate(0, "main");
        set;
    }

    public void Set(string key, ReadOnlySpan<byte> value, long expiryMs = 0) => Keyspace.Set(Bytes(key), HashOf(key), value, expiryMs, ++Version);

    public void Delete(string key) => Keyspace.Delete(Bytes(key), HashOf(key), ++Version);

    public void Expire(string key, long expiryMs) => Keyspace.SetExpiry(Bytes(key), HashOf(key), expiryMs, ++Version);

    /// <summary>Returns the collection under a key, or null if it is missing or has another type.</summary>
    public OpenCollection? Open(string key, EntryType type)
    {
        if (Keyspace.Lookup(Bytes(key), HashOf(key), 0, out EntryView entry) == EntryState.Missing || entry.Type != type)
            return null;
        OpenCollection collection = Store.CreateOpenCollection();
        collection.Open(entry);
        return collection;
    }

    public void SetField(string key, string field, ReadOnlySpan<byte> value)
    {
        long rank = 0;
        bool exists = Open(key, EntryType.Hash)?.Find(Bytes(field), out rank) ?? false;
        Edit(key, EntryType.Hash, exists ? ItemEdit.Replace(rank, value) : ItemEdit.Insert(rank, new Item(Bytes(field), value)));
    }

    public void Insert(string key, long rank, ReadOnlySpan<byte> element) => Edit(key, EntryType.List, ItemEdit.Insert(rank, new Item([], element)));

    public void Edit(string key, EntryType type, ItemEdit edit)
    {
        PooledBuffer buffer = PooledBuffer.Rent(edit.MaxLength);
        edit.Write(buffer);
        SpanReader edits = new(buffer.Span);
        Keyspace.Edit(Bytes(key), HashOf(key), Open(key, type) is null ? type : null, ref edits, 0, ++Version);
        buffer.Release();
    }

    /// <summary>Returns the keyspaces, including the hidden one, and a digest of all their keys, values, versions and expiries.</summary>
    public string Describe()
    {
        ContentDigest digest = new();
        using (ShardSnapshot snapshot = Store.BeginSnapshot(Store.LastVersion))
            Assert.False(snapshot.Next(digest, int.MaxValue, int.MaxValue));
        IEnumerable<string> keyspaces = Store.KeyspaceList.Where(static one => !one.IsRemoved).Select(static one => $"{one.Id} {one.Name} {one.Entries}");
        return $"{string.Join(", ", keyspaces.Order(StringComparer.Ordinal))}: {digest}";
    }

    public static byte[] Bytes(string text) => Encoding.UTF8.GetBytes(text);

    private static ulong HashOf(string key) => KeyHash.Compute(Bytes(key));
}

using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Links;
using Grid.Formats.Mutations;
using Grid.Replication.Comparison;
using Grid.Replication.Copies;
using Grid.Replication.Delta;
using Grid.Replication.Links;
using Grid.Storage;
using Grid.Storage.Snapshots;

namespace Grid.Replication.Replica;

/// <summary>The replica's side of a delta sync. It first compares the old copy with the primary's snapshot, and then patches it.</summary>
/// <remarks>Not thread-safe. The caller holds the old copy's lock, which the new copy takes over.</remarks>
internal sealed class DeltaLoad : IDisposable
{
    private readonly SyncAnnouncement _announcement;
    private readonly DeltaComparison _comparison;
    private readonly ShardStore _store;
    private readonly int _maxResponseBytes;
    private IEnumerator<bool>? _patching;
    private long _countedBytes;

    /// <param name="old">The copy to compare.</param>
    /// <param name="target">The copy that receives the sessions, and later the old copy's store.</param>
    /// <param name="announcement">The primary's announcement.</param>
    /// <param name="options">The replica's settings.</param>
    public DeltaLoad(ShardCopy old, ShardCopy target, SyncAnnouncement announcement, ReplicaOptions options)
    {
        (_store, _announcement) = (old.Store, announcement);
        _maxResponseBytes = (int)Math.Min(2L * Mutation.LengthMax(options.KeyBytesMax, options.ValueBytesMax), Array.MaxLength);
        _comparison = new DeltaComparison(
            new RandomAccessSnapshot(_store, _store.LastVersion),
            part => target.LoadSessions(part.Span),
            new EntryHasher((ulong)announcement.SnapshotId),
            options.Delta ?? DeltaOptions.Default);
    }

    public ComparisonPhase Phase => _comparison.Phase;

    public DeltaPatch Patch => _comparison.Patch;

    /// <summary>The number of old entries compared so far.</summary>
    public long Entries => _comparison.Entries;

    /// <summary>The size of the requests and responses so far, before compression.</summary>
    public long RawBytes => _comparison.Questions.Bytes;

    /// <summary>The size of the requests and responses so far, on the wire.</summary>
    public long WireBytes { get; private set; }

    /// <summary>Whether a request is in flight.</summary>
    public bool IsWaiting { get; private set; }

    /// <summary>Returns the next request. The caller owns the buffer.</summary>
    public PooledBuffer NextRequest(long attach, long epoch)
    {
        PooledBuffer item = PooledBuffer.Rent(4096);
        new LinkItem(LinkItemKind.DeltaRequest, attach, 0, epoch, 0, _announcement.SnapshotId, 0, 0).Write(item);
        _comparison.WriteRequest(item);
        LinkItem.Seal(item);
        WireBytes += item.Length;
        IsWaiting = true;
        return item;
    }

    /// <exception cref="MalformedException">The item is corrupt or belongs to another sync.</exception>
    /// <exception cref="Formats.PayloadException">The item cannot be decompressed.</exception>
    public void OnResponse(ReadOnlySpan<byte> response)
    {
        LinkItem item = LinkItem.Read(response, out ReadOnlySpan<byte> body);
        if (item.Kind != LinkItemKind.DeltaResponse || item.A != _announcement.SnapshotId)
            throw new MalformedException($"Item {item.Kind} of sync {item.A:x} is not a response of sync {_announcement.SnapshotId:x}.");
        using CommandUnpacker? unpacker = item.B == 0 ? null : new CommandUnpacker(_maxResponseBytes, _announcement.Codec);
        _comparison.OnResponse(unpacker is null ? body.ToArray() : unpacker.Unpack(body).ToArray());
        WireBytes += response.Length;
        IsWaiting = false;
        _store.Memory.Take(_comparison.MemoryBytes - _countedBytes);
        _countedBytes = _comparison.MemoryBytes;
    }

    /// <inheritdoc cref="DeltaComparison.Step"/>
    public void Compare() => _comparison.Step();

    /// <summary>Applies a part of the finished patch.</summary>
    /// <returns>False when the store has been patched and verified.</returns>
    /// <exception cref="DeltaException">The result does not match the primary's snapshot.</exception>
    public bool PatchSome()
    {
        _patching ??= Patch.Apply(_store, EntryVersion.Pack(_announcement.History[^1].Epoch, _announcement.BaseOffset)).GetEnumerator();
        return _patching.MoveNext();
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        _patching?.Dispose();
        _comparison.Dispose();
        _store.Memory.Drop(_countedBytes);
        _countedBytes = 0;
    }
}

using Grid.Formats.Buffers;
using Grid.Node.Time;
using Grid.Replication.Copies;
using Grid.Replication.Log;
using Grid.Replication.Records;
using Grid.Replication.Sessions;
using Grid.Replication.Time;
using Grid.Storage;

namespace Grid.Node.Copies;

/// <summary>
/// Holds a silo's copies, at most one per shard. Data, history and IDs live here rather than in grains, so that they outlive activations
/// and can be taken over in place.
/// </summary>
/// <remarks>Thread-safe. Each copy is used under its lock, by the holder of its newest owner token.</remarks>
internal sealed class CopyHost(string silo, PagePool pages) : IDisposable
{
    private readonly ShardMap<HostedCopy> _copies = new();
    private bool _keepsOnDisk;
    private long _lastAttach = DateTimeOffset.UtcNow.ToUnixTimeMilliseconds() << 16;

    /// <summary>The silo address in the names of this silo's copies.</summary>
    public string Silo { get; } = silo;

    /// <summary>The memory of the copies.</summary>
    public PagePool Pages => pages;

    /// <summary>The budget of the client sessions in all copies.</summary>
    public SessionBudget Sessions { get; } = new(Heap.LimitBytes);

    /// <summary>The source of the IDs and the jitter of the copies and their state machines.</summary>
    public IEntropy Entropy { get; init; } = SiloEntropy.Instance;

    /// <summary>A snapshot of all copies, in the order of their shards.</summary>
    public IReadOnlyList<HostedCopy> All => _copies.All;

    /// <summary>The size of the pages that the copies use for entries, as opposed to logs.</summary>
    public long PageBytes => Math.Max(pages.RentedBytes - pages.Memory.LogBytes, 0);

    /// <summary>Set when a copy has something new for the journal.</summary>
    public ChangeSignal Changes { get; } = new();

    /// <summary>Wakes the backups that wait for the archived part of a copy's log.</summary>
    public ArchiveReads ArchiveReads { get; } = new();

    /// <summary>The reads that use the copies in place of their primaries.</summary>
    public RecentCopyReads Reads { get; } = new();

    /// <summary>Adds the copies to a list.</summary>
    public void CopyTo(List<HostedCopy> all) => all.AddRange(All);

    /// <summary>Returns the silo's copy of a shard, or null if there is none.</summary>
    public HostedCopy? Find(int shard) => _copies.Find(shard);

    /// <summary>Returns the silo's copy of a shard, creating an empty one if necessary.</summary>
    public HostedCopy GetOrCreate(int shard) => _copies.Find(shard) ?? Create(shard);

    /// <summary>Whether copies are written to disk and the disk is working.</summary>
    public bool KeepsOnDisk
    {
        get => Volatile.Read(ref _keepsOnDisk);
        set => Volatile.Write(ref _keepsOnDisk, value);
    }

    /// <summary>Whether the silo has a data directory, even if its disk is failing.</summary>
    public bool HasDataDirectory { get; init; }

    /// <summary>Creates a copy without installing it.</summary>
    public ShardCopy MakeCopy(int shard, Guid copyId) => new(shard, new CopyName(Silo, copyId), pages)
    {
        HasDataDirectory = HasDataDirectory,
        Persisted = KeepsOnDisk ? 0 : -1,
        Changes = Changes,
        SessionBudget = Sessions,
    };

    /// <summary>Adds a copy restored from disk. Call this before the silo has any other copies.</summary>
    public HostedCopy Restore(ShardCopy copy) => _copies.GetOrAdd(copy.Shard, () => new HostedCopy(copy));

    /// <summary>Returns a number above every attach number that this silo has used.</summary>
    public long NextAttachBase() => Interlocked.Add(ref _lastAttach, 1 << 16);

    /// <summary>Removes and frees a copy if it is still the silo's copy of its shard.</summary>
    public bool Drop(HostedCopy copy)
    {
        if (!_copies.Remove(copy.Shard, copy))
            return false;
        copy.Free();
        return true;
    }

    /// <summary>
    /// Frees all copies but keeps their entries, because a missing entry means that the copy was dropped and must be deleted from disk.
    /// </summary>
    public void Dispose()
    {
        foreach (HostedCopy copy in All)
            copy.Free();
    }

    /// <summary>This is a separate method, because its closure is allocated on every call.</summary>
    private HostedCopy Create(int shard) => _copies.GetOrAdd(shard, () => new HostedCopy(MakeCopy(shard, Entropy.NextGuid())));
}

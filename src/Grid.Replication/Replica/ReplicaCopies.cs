using Grid.Replication.Copies;
using Grid.Replication.Links;
using Grid.Replication.Log;
using Grid.Replication.Time;

namespace Grid.Replication.Replica;

/// <summary>The copies that a replica owns: the silo's copy and, during a sync, the copy that will replace it.</summary>
internal sealed class ReplicaCopies(ShardCopy copy, long ownerToken, IEntropy entropy, IReplicaOutput output)
{
    private BacklogAge _backlogAge = new();
    private ObsoleteBacklog _obsoleteBacklog = new();
    private long _loadingToken;

    /// <summary>The silo's copy of the shard.</summary>
    public ShardCopy Current { get; private set; } = copy;

    /// <summary>The owner token for <see cref="Current"/>.</summary>
    public long OwnerToken { get; private set; } = ownerToken;

    /// <summary>The copy that a sync is filling, or null if there is none.</summary>
    public ShardCopy? Loading { get; private set; }

    /// <summary>The copy whose log receives mutations.</summary>
    public ShardCopy Receiving => Loading ?? Current;

    /// <summary>Whether the loading copy has already replaced the old one.</summary>
    public bool IsLoadingInPlace => Loading == Current;

    /// <summary>Creates the loading copy.</summary>
    public void BeginLoading(Guid copyId, SyncAnnouncement announcement)
    {
        Loading = output.MakeCopy(copyId);
        _loadingToken = Loading.TakeOwnership();
        Loading.State = CopyState.Loading;
        Loading.Lineage = announcement.Lineage;
        Loading.Observe(Current.EpochSeen, Current.RecordVersionSeen);
        Loading.BeginAt(announcement.BaseOffset, announcement.History);
    }

    /// <summary>Replaces the old copy before the loading one is complete.</summary>
    public void PutLoadingInPlace() => PutInPlace(Loading!, _loadingToken);

    /// <summary>Makes the loading copy the silo's complete copy.</summary>
    public void CompleteLoading()
    {
        ShardCopy loaded = Loading!;
        Loading = null;
        loaded.State = CopyState.Complete;
        loaded.Observe(Current.EpochSeen, Current.RecordVersionSeen);
        if (loaded != Current)
            PutInPlace(loaded, _loadingToken);
    }

    /// <summary>Drops the loading copy. If it has replaced the old copy, an empty copy with a new id takes its place.</summary>
    /// <returns>The loading copy if it was never in place. The caller must then see that it is freed.</returns>
    public ShardCopy? DropLoading()
    {
        ShardCopy loading = Loading!;
        Loading = null;
        if (loading != Current)
            return loading;
        ShardCopy empty = output.MakeCopy(entropy.NextGuid());
        empty.Observe(loading.EpochSeen, loading.RecordVersionSeen);
        PutInPlace(empty, empty.TakeOwnership());
        return null;
    }

    /// <summary>Drops the part of the backlog that is too old or obsolete, and ends the sessions that are due.</summary>
    public void TrimBacklog(ReplicaOptions options, Instant now)
    {
        Current.SessionExpiry?.Tick(now.MonotonicMs);
        long tooOld = _backlogAge.Note(now.MonotonicMs, Current.Applied, options.BacklogMsMax);
        if (options.BacklogMsMax > 0)
            tooOld = Math.Max(tooOld, _obsoleteBacklog.Note(now.MonotonicMs, Current.Log, Current.Store, Current.Applied));
        if (tooOld + 1 >= Current.Log.FirstOffset)
            Current.Log.Older = null;
        if (tooOld >= Current.Log.FirstOffset)
            Current.Log.DropBefore(tooOld + 1, bytesKept: 0);
    }

    /// <summary>Replaces the silo's copy and frees the old one.</summary>
    private void PutInPlace(ShardCopy next, long token)
    {
        ShardCopy old = Current;
        Current = next;
        OwnerToken = token;

        // The new copy's offsets may belong to another lineage.
        _backlogAge = new BacklogAge();
        _obsoleteBacklog = new ObsoleteBacklog();
        output.InstallCopy(next, old);
    }
}

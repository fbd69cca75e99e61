using System.Runtime.InteropServices;
using Grid.Formats.Mutations;
using Grid.Formats.Operations;

namespace Grid.Client.Feeds;

/// <summary>The watches of one keyspace and shard that share a poll with a <see cref="KeyList"/>.</summary>
/// <remarks>
/// The feed calls the members of its interface without the lock, and the owner calls the others under it. A poll in flight can pass the
/// changes of a key that was added later, so a watch gets its first notification when the first poll with its key is sent.
/// </remarks>
/// <param name="owner">The owner.</param>
/// <param name="sharedLock">The owner's lock.</param>
/// <param name="feed">The shard's feed.</param>
/// <param name="keyspace">The keyspace.</param>
/// <param name="shard">The shard.</param>
/// <param name="placement">The placement by which the keys belong to the shard.</param>
internal sealed class KeyGroup(KeyWatches owner, Lock sharedLock, ShardFeed feed, string keyspace, int shard, KeyPlacement placement)
    : IShardSubscriber
{
    /// <summary>Each change repeats the list of its group, so this limits the cost of a change.</summary>
    public const int MaxKeys = 2048;

    private const int MaxPageEntries = 4096;
    private const int MaxPageBytes = 256 << 10;

    /// <summary>In ascending order, and parallel to <see cref="_watches"/>.</summary>
    private readonly List<ulong> _hashes = [];
    private readonly List<KeyWatch> _watches = [];
    private readonly HashSet<KeyWatch> _starting = [];

    /// <summary>The key field of the next poll, or null if it must be built.</summary>
    private byte[]? _filter;
    private ulong _position;
    private long _lineage;

    public ShardFeed Feed => feed;

    public string Keyspace => keyspace;

    public int Shard => shard;

    public KeyPlacement Placement => placement;

    public int Count => _watches.Count;

    public bool WantsMore => true;

    public long ResponseDueInMs => long.MaxValue;

    public void Add(KeyWatch watch)
    {
        int index = FirstIndexOf(watch.Hash);
        _hashes.Insert(index, watch.Hash);
        _watches.Insert(index, watch);
        _starting.Add(watch);
        _filter = null;
        watch.Group = this;
        feed.SignalActivity();
    }

    public void Remove(KeyWatch watch)
    {
        int index = _watches.IndexOf(watch, FirstIndexOf(watch.Hash));
        _hashes.RemoveAt(index);
        _watches.RemoveAt(index);
        _starting.Remove(watch);
        _filter = null;
        watch.Group = null;
    }

    public KeyWatch[] RemoveAll()
    {
        KeyWatch[] all = [.. _watches];
        _hashes.Clear();
        _watches.Clear();
        _starting.Clear();
        foreach (KeyWatch watch in all)
        {
            watch.Group = null;
            watch.IsActive = false;
        }

        return all;
    }

    public bool TryLeave(KeyspaceRouting routing, int shardCount)
    {
        if (routing.PlacementOf(keyspace) == placement)
            return false;
        owner.Reroute(this);
        return true;
    }

    public Operation BeginPoll(bool isUrgent)
    {
        KeyWatch[] started = [];
        Operation poll = new() { Kind = OperationKind.Changes, Flags = KeyList.Flags, EntriesMax = MaxPageEntries, BytesMax = MaxPageBytes };
        lock (sharedLock)
        {
            poll.Key = _filter ??= KeyList.Encode(CollectionsMarshal.AsSpan(_hashes));
            poll.Cursor = _position;
            poll.Delta = _lineage;
            if (_position != 0 && _starting.Count > 0)
            {
                started = [.. _starting];
                _starting.Clear();
                Array.ForEach(started, static watch => watch.IsActive = true);
            }
        }

        KeyWatch.Notify(started, hasChanged: false);
        return poll;
    }

    public void EndPoll(in OperationResult result)
    {
        ChangePageReader page = new(result.Value);
        List<KeyWatch> changed;
        lock (sharedLock)
        {
            _position = page.Next;
            _lineage = page.Lineage;
            changed = FindChanged(ref page);
        }

        KeyWatch.Notify(changed, hasChanged: true);
    }

    /// <summary>Does nothing, because the position stays valid and the feed retries.</summary>
    public void ReportSilence(long receivedAtMs, long nowMs)
    {
    }

    public void Fail(Exception reason) => owner.Suspend(this, reason);

    private List<KeyWatch> FindChanged(ref ChangePageReader page)
    {
        if (page.Missed)
            return [.. _watches];
        List<KeyWatch> changed = [];
        while (page.TryRead(out EntryChange change))
        {
            if (change.Kind == MutationKind.Clear)
                return [.. _watches];
            ulong hash = KeyList.HashOf(change.Key);
            for (int i = FirstIndexOf(hash); i < _hashes.Count && _hashes[i] == hash; i++)
                changed.Add(_watches[i]);
        }

        return changed;
    }

    /// <summary>Returns the index of the first hash that is not below the given one.</summary>
    private int FirstIndexOf(ulong hash)
    {
        int index = _hashes.BinarySearch(hash);
        while (index > 0 && _hashes[index - 1] == hash)
            index--;
        return index < 0 ? ~index : index;
    }
}

using Grid.Commands.Stores;
using Grid.Commands.Transactions;
using Grid.Formats.Commands;
using Grid.Formats.Mutations;
using Grid.Formats.Operations;
using Grid.Replication.Fetching;
using Grid.Replication.Time;
using Grid.Storage;

namespace Grid.Replication.Stores;

/// <summary>Executes the commands that control a backing store. Each can be repeated, also on a later primary.</summary>
internal sealed class StoreRequests(ShardStores stores)
{
    /// <summary>A version below that of any write, with which a discard is repeated if only conflicts have needed it.</summary>
    private const ulong BeforeAllWrites = 1;

    /// <summary>
    /// Defers the discard of an earlier primary's write until it is stored or set aside. That primary may have set it aside already.
    /// </summary>
    public Obstacle? FindObstacle(Transaction transaction)
    {
        if (transaction is not { StoreRequest: { Kind: StoreRequestKind.Discard, Version: 0 }, Entries: [var key] }
            || stores.Find(key.Keyspace) is not { Settings.CanStore: true } backing
            || backing.Unsaved.Find(key.Key, key.Hash) is not { Error: null } entry)
        {
            return null;
        }

        return entry.Oldest.Version < EntryVersion.Pack(stores.Term.Epoch, 0) ? StoreGate.AwaitStored(backing, entry) : null;
    }

    /// <summary>Executes a request and writes its reply. The caller must wait for the commit of the whole log.</summary>
    public void Execute(string keyspace, StoreRequest request, RespWriter reply, Instant now)
    {
        BackedShard? backing = stores.Find(keyspace);
        if (backing is null && request.Kind == StoreRequestKind.Status)
            reply.Null();
        else if (backing is null)
            reply.Error($"{StoreErrorCodes.Missing} keyspace '{keyspace}' has no backing store");
        else if (request.Kind == StoreRequestKind.Status)
            WriteStatus(backing.StatusAt(now), reply, now);
        else if (request.Kind == StoreRequestKind.List)
            SetAsideList.Write(backing, request.HasValues, reply, now);
        else if (request.Kind == StoreRequestKind.Evict)
            Evict(backing, request.Key, reply, now);
        else if (request.Kind == StoreRequestKind.Invalidate)
            Invalidate(backing, request.Keys, reply, now);
        else if (!backing.Settings.CanStore && backing.Unsaved.Count > 0)
            reply.Error($"{StoreErrorCodes.Unavailable} {backing.Settings.Problem}");
        else if (request.Kind == StoreRequestKind.Flush)
            Flush(backing, TargetOf(request), reply);
        else if (request.Kind == StoreRequestKind.Attempt)
            Attempt(backing, TargetOf(request), reply);
        else if (request.Kind == StoreRequestKind.Retry)
            reply.Integer(Retry(backing));
        else
            reply.Integer((long)Discard(backing, request.Key, request.Version));
    }

    private static void WriteText(RespWriter reply, string? text)
    {
        if (text is null)
            reply.Null();
        else
            reply.Bulk(text);
    }

    private static void Flush(BackedShard backing, ulong version, RespWriter reply)
    {
        bool isPending = backing.Behind.HasPending(version) || backing.Through.Marks.HasPending(version);
        if (isPending)
            backing.Behind.Hurry();
        reply.Array(3);
        reply.Integer((long)version);
        reply.Integer(isPending);
        string? conflict = backing.Conflicts.All is [var first, ..] ? first.Conflict.Error : null;
        WriteText(reply, backing.Unsaved.SetAside.FirstOrDefault(entry => entry.Oldest.Version <= version)?.Error ?? conflict);
    }

    private static void Attempt(BackedShard backing, ulong version, RespWriter reply)
    {
        backing.Behind.Blocked.Release(version);
        bool isPending = backing.Behind.HasUnattempted(version);
        if (isPending)
            backing.Behind.Hurry();
        reply.Array(3);
        reply.Integer((long)version);
        reply.Integer(isPending);
        reply.Integer(backing.Behind.Blocked.Progress);
    }

    private static void Invalidate(BackedShard backing, List<byte[]> keys, RespWriter reply, Instant now)
    {
        if (keys.Count == 0)
            backing.Stale.AddAll(now);
        keys.ForEach(key => backing.Stale.Add(key, now));
        reply.Integer(keys.Count);
    }

    private static int Retry(BackedShard backing)
    {
        int count = backing.Unsaved.SetAside.Count;
        while (backing.Unsaved.SetAside.First?.Value is { } entry)
            UnsavedEntries.MoveTo(backing.Unsaved.Suspects, entry);
        backing.Behind.Hurry();
        return count;
    }

    /// <summary>A new primary does not know that the entry was set aside, so a repeated request waits until it has failed again.</summary>
    private static ulong Discard(BackedShard backing, byte[] key, ulong version)
    {
        bool hadConflicts = backing.Conflicts.Discard(key);
        if (backing.Unsaved.Find(key, KeyHash.Compute(key)) is not { } entry
            || (version == 0 ? entry.Error is null : entry.Oldest.Version > version))
            return hadConflicts ? BeforeAllWrites : 0;
        if (entry is { Error: not null, Node.List: not null })
            UnsavedEntries.MoveTo(backing.Unsaved.Discarded, entry);
        backing.Behind.Hurry();
        return version != 0 ? version : entry.Oldest.Version;
    }

    private ulong TargetOf(StoreRequest request) =>
        request.Version != 0 ? request.Version : EntryVersion.Pack(stores.Term.Epoch, stores.Term.LogEnd);

    private void Evict(BackedShard backing, byte[] key, RespWriter reply, Instant now)
    {
        ulong hash = KeyHash.Compute(key);
        backing.Fetches.Void(key, hash);
        if (backing.Unsaved.Find(key, hash) is not null)
        {
            backing.Stale.Add(key, now);
            reply.Integer(false);
            return;
        }

        if (backing.Lookup(key, hash, nowMs: 0, out _) == EntryState.Missing
            || stores.TryEvict(backing, key, hash, EntryRemoval.Evicted, now))
            reply.Integer(true);
        else
            reply.Error("OOM the silo has no memory left for this command");
    }

    private void WriteStatus(in ShardStoreStatus status, RespWriter reply, Instant now)
    {
        (bool isPreloading, long preloadedKeys) = stores.Gateway?.PreloadOf(status.Keyspace) ?? default;
        reply.Array(12);
        reply.Integer((long)status.Settings.Mode);
        reply.Integer(status.Settings.MaxUnsavedEntries);
        reply.Integer(status.UnsavedEntries);
        reply.Integer(status.OldestUnsavedAtMs == 0 ? 0 : Math.Max(0, now.ToWall(now.UnixMs) - status.OldestUnsavedAtMs));
        reply.Integer(status.SetAsideEntries);
        reply.Integer(status.IsFailing);
        reply.Integer(status.IsFull);
        WriteText(reply, status.LastError);
        reply.Integer(status.LastErrorAtMs);
        WriteText(reply, status.Settings.Problem);
        reply.Integer(isPreloading);
        reply.Integer(preloadedKeys);
    }
}

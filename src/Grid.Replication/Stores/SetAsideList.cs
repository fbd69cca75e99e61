using Grid.Formats.Commands;
using Grid.Replication.Time;

namespace Grid.Replication.Stores;

/// <summary>Writes the reply to <c>GRID.STORE.LIST</c>.</summary>
internal static class SetAsideList
{
    private const int MaxListed = 100;

    /// <summary>The size of the values from which a reply omits further ones.</summary>
    private const int MaxValueBytes = 1 << 20;

    /// <summary>Conflicts come last, so that they never hide an entry that is still unsaved.</summary>
    public static void Write(BackedShard backing, bool hasValues, RespWriter reply, Instant now)
    {
        UnsavedEntries unsaved = backing.Unsaved;
        UnsavedEntry[] entries = [.. unsaved.SetAside.Concat(unsaved.Suspects).Concat(unsaved.Discarded)
            .Where(static entry => entry.Error is not null)
            .OrderBy(static entry => entry.Oldest.AtMs)
            .Take(MaxListed)];
        var conflicts = backing.Conflicts.All.OrderBy(static record => record.Conflict.SinceMs).Take(MaxListed - entries.Length).ToArray();
        long valueBytes = 0;
        reply.Array(entries.Length + conflicts.Length);
        foreach (UnsavedEntry entry in entries)
            WriteOne(entry.Key, backing.StateOf(entry.Key, entry.Hash), entry.Oldest.AtMs, entry.Error!, isConflict: false);
        foreach (var (recordKey, conflict) in conflicts)
            WriteOne(conflict.Key, new RowState(backing.Conflicts.ValueOf(recordKey)), conflict.SinceMs, conflict.Error, isConflict: true);

        void WriteOne(byte[] key, RowState state, long sinceMs, string error, bool isConflict)
        {
            reply.Array(hasValues ? 6 : 4);
            reply.Bulk(key);
            reply.Integer(!state.Exists);
            reply.Integer(now.ToWall(sinceMs));
            reply.Bulk(error);
            if (!hasValues)
                return;
            reply.Integer(isConflict);
            reply.Bulk(valueBytes < MaxValueBytes ? state.Value : []);
            valueBytes += state.Value.Length;
        }
    }
}

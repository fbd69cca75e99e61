using Grid.Formats.Operations;

namespace Grid.Client.Near;

/// <content>The entries that a lease keeps current. See src/docs/internals/near-cache.md for the rules.</content>
internal sealed partial class NearStore
{
    private readonly List<NearEntry> _found = [];

    /// <summary>Returns the entry that answers a get or peek, or null. The caller must have found its lease valid first (rule C2).</summary>
    /// <param name="shard">The keyspace's entries in the key's shard.</param>
    /// <param name="key">The key.</param>
    /// <param name="kind">Get or Peek.</param>
    /// <param name="primaryUnixMs">A time that the primary's expiry clock has not passed.</param>
    public NearEntry? FindLeased(NearShard shard, ReadOnlySpan<byte> key, OperationKind kind, long primaryUnixMs)
    {
        if (_table.Find(shard.Keyspace, key) is not { } entry || entry.Shard != shard || !entry.IsValid(kind, primaryUnixMs))
            return null;
        if (!entry.IsUsed)
            entry.IsUsed = true;
        return entry;
    }

    /// <summary>Returns whether a key has an entry or a placeholder.</summary>
    public bool Contains(NearShard shard, ReadOnlySpan<byte> key) => _table.Find(shard.Keyspace, key)?.Shard == shard;

    /// <summary>Makes the fills that share an entry return its value too (rule C8). Returns false if it has been removed.</summary>
    public bool TryMarkAnswered(NearEntry entry)
    {
        lock (_lock)
            return entry.HasAnswered |= !entry.IsRemoved;
    }

    /// <summary>Reserves an entry for a read that the caller sends afterward, in place of any result that the key has.</summary>
    /// <returns>The placeholder, which concurrent reads share, or null if the shard is closed.</returns>
    public NearEntry? BeginLeasedFill(NearShard shard, ReadOnlySpan<byte> key, OperationKind kind)
    {
        lock (_lock)
        {
            if (shard.IsClosed)
                return null;
            bool needsValue = kind == OperationKind.Get;
            if (_table.Find(shard.Keyspace, key) is { } existing)
            {
                if (existing.IsPlaceholder && existing.Shard == shard && (existing.NeedsValue || !needsValue))
                    return existing;
                Remove(existing);
            }

            return Add(new NearEntry(shard, key.ToArray(), shard.Keyspace.HashOf(key)) { NeedsValue = needsValue });
        }
    }

    /// <summary>Stores the result of a read if the primary has marked its key in the session, and has not invalidated it since.</summary>
    /// <returns>True if the entry has answered a later read, so that the caller must return its value in place of the result.</returns>
    public bool EndLeasedFill(NearEntry placeholder, OperationKind kind, in OperationResult result, int session)
    {
        lock (_lock)
        {
            if (!placeholder.IsPlaceholder)
                return placeholder.HasAnswered;
            CacheMark mark = CacheMark.Of(result.Number);
            if (mark.Session != session)
                Remove(placeholder);
            else if (kind == OperationKind.Get || !placeholder.NeedsValue)
                Fill(placeholder, result, result.ExpiryUnixMs - mark.WallAheadMs);
            return false;
        }
    }

    /// <summary>Removes the leased entries and placeholders in a slot of a shard.</summary>
    public void InvalidateSlot(int shard, ushort slot)
    {
        lock (_lock)
        {
            _table.FindAll(slot, CacheLease.Slots, _found);
            foreach (NearEntry entry in _found)
            {
                if (entry.Shard.Leased is null || entry.Shard.Number != shard)
                    continue;
                Remove(entry);
                _invalidated++;
            }

            _found.Clear();
        }
    }
}

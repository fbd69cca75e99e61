namespace Grid.Formats.Mutations;

/// <summary>The reason that an entry was removed. The values are part of the wire format; never reuse one.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public enum EntryRemoval : byte
{
    /// <summary>A client deleted the entry, or an earlier version has stored its removal without a reason.</summary>
    Deleted = 0,

    /// <summary>The entry expired.</summary>
    Expired = 1,

    /// <summary>The keyspace or a silo reached its limit.</summary>
    Evicted = 2,
}

using Grid.Client;

namespace Grid.Journaling;

/// <summary>Options for a journal storage on the grid. They are named after the storage, and validated when the host starts.</summary>
public sealed class GridJournalStorageOptions
{
    /// <summary>
    /// Gets or sets the keyspace of the journals. Null selects <c>orleans:journals:NAME</c>, where NAME is the name of the storage. The
    /// keyspace must have no eviction, time to live or idle time, and Orleans clusters must not share it.
    /// </summary>
    public string? Keyspace { get; set; }

    /// <summary>
    /// Gets or sets the durability of writes, which must not be <see cref="Client.Durability.Primary"/>. Null selects
    /// <see cref="Client.Durability.Persisted"/> if that is the default in <see cref="GridClientOptions"/>, and otherwise
    /// <see cref="Client.Durability.Replicated"/>.
    /// </summary>
    public Durability? Durability { get; set; }

    /// <summary>
    /// Gets or sets the number of appended bytes after which Orleans replaces a journal with a snapshot. A journal with a large snapshot
    /// first grows by half of that snapshot's size. The default is 16 KiB; the range is 1 byte to 32 MiB.
    /// </summary>
    public int CompactionThresholdBytes { get; set; } = 16 * 1024;

    /// <summary>
    /// Gets or sets the time for which an operation is retried while the grid is unavailable. The default is 10 minutes, because Orleans
    /// stops using a journal after one failed write. The range is 1 ms to 1 day. A silo that is stopping does not retry.
    /// </summary>
    public TimeSpan RetryTimeout { get; set; } = TimeSpan.FromMinutes(10);
}

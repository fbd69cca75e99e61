using Grid.Formats.Operations;
using Grid.Replication.Fetching;
using Grid.Replication.Primary;

namespace Grid.Replication.Stores;

/// <summary>Connects a primary to the backing stores of its silo.</summary>
/// <remarks>It is called on any thread, under the copy's lock, so it must neither block nor call the primary.</remarks>
internal interface IStoreGateway
{
    /// <summary>Loads a key, and passes the fetch to <see cref="ShardPrimary.OnFetched"/> exactly once, also after a timeout.</summary>
    void Load(Fetch fetch);

    /// <summary>Stores a batch, and passes it to <see cref="ShardPrimary.OnSaved"/> exactly once, also after a timeout.</summary>
    void Save(StoreBatch batch);

    /// <summary>Returns the progress of the silo's preload of a keyspace.</summary>
    (bool IsRunning, long Keys) PreloadOf(string keyspace);
}

/// <summary>The outcome of a <see cref="StoreBatch"/>.</summary>
internal enum SaveOutcome
{
    /// <summary>The batch did not leave the primary.</summary>
    Unsent,

    Stored,

    /// <summary>The database has rolled the batch back because of its data.</summary>
    Rejected,

    /// <summary>The database has seen the same fence or a later one.</summary>
    Fenced,

    /// <summary>The batch may have been stored, and may still be.</summary>
    Failed,

    /// <summary>Like <see cref="Failed"/>, after the whole timeout.</summary>
    TimedOut,
}

/// <summary>The new state of a row.</summary>
/// <param name="Key">The key.</param>
/// <param name="Value">The value, or null to delete the row.</param>
internal readonly record struct RowChange(byte[] Key, byte[]? Value);

/// <summary>The changes that a database commits together, with their fence. The gateway sets the outcome.</summary>
internal sealed class StoreBatch(string keyspace, int shard, long epoch, long number, List<RowChange> changes)
{
    public string Keyspace => keyspace;

    public int Shard => shard;

    public long Epoch => epoch;

    public long Number => number;

    public List<RowChange> Changes => changes;

    public SaveOutcome Outcome { get; set; }

    /// <summary>The reason for any outcome other than <see cref="SaveOutcome.Stored"/>.</summary>
    public string Error { get; set; } = "";

    /// <summary>The epoch that the database has if the outcome is <see cref="SaveOutcome.Fenced"/>.</summary>
    public long StoredEpoch { get; set; }
}

/// <summary>
/// The state of a keyspace's backing store on one primary. Times are on the wall clock, in Unix milliseconds, or 0 for none.
/// </summary>
internal readonly record struct ShardStoreStatus(string Keyspace, BackedKeyspace Settings)
{
    public int UnsavedEntries { get; init; }

    public long OldestUnsavedAtMs { get; init; }

    public int SetAsideEntries { get; init; }

    public bool IsFailing { get; init; }

    public bool IsFull { get; init; }

    public string? LastError { get; init; }

    public long LastErrorAtMs { get; init; }
}

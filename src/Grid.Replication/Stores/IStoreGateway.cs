using Grid.Formats.Operations;
using Grid.Formats.Stores;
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

    /// <summary>Waits for a barrier, and passes it to <see cref="ShardPrimary.OnBarrierEnded"/> exactly once, also after a timeout.</summary>
    void Await(StoreBarrier barrier);

    /// <summary>Returns the progress of the silo's preload of a keyspace.</summary>
    (bool IsRunning, long Keys) PreloadOf(string keyspace);
}

/// <summary>A wait for the unsaved writes of other keys. The gateway sets the result.</summary>
internal sealed class StoreBarrier(string keyspace, BarrierKind kind)
{
    public string Keyspace => keyspace;

    public BarrierKind Kind => kind;

    /// <summary>A change that the store applies and rolls back, or null. The store then waits only if a constraint blocks it.</summary>
    public RowChange? Trial { get; init; }

    /// <summary>The result that the <see cref="Trial"/> would have had.</summary>
    public SaveResult Verdict { get; set; }

    /// <summary>The reason why the wait has failed, or null.</summary>
    public string? Error { get; set; }

    /// <summary>For <see cref="BarrierKind.Attempts"/>, a number that changes whenever a blocked entry is stored.</summary>
    public long Progress { get; set; }

    /// <summary>Whether the primary has received the result.</summary>
    public bool HasEnded { get; set; }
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

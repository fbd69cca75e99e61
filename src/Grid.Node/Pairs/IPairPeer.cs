using Grid.Formats.Buffers;
using Grid.Replication.Demotion;
using Grid.Replication.Pairs;
using Grid.Transport.Connections;

namespace Grid.Node.Pairs;

/// <summary>The routes on which replication calls reach one other silo. Thread-safe.</summary>
internal interface IPairPeer
{
    /// <summary>Receives the round trips of small calls, or null if they are not measured.</summary>
    DelayMeter? Delays => null;

    /// <summary>How long snapshots to the silo wait in the network's queues, or null if that is unknown.</summary>
    TimeSpan? SnapshotQueueDelay => null;

    /// <summary>Returns the direct connection to the silo, or null if there is none. It must not block.</summary>
    RequestConnection? FindConnection();

    /// <summary>Sends items without the direct connection. Such calls can overtake each other, and must end within a timeout.</summary>
    /// <param name="items">The items. The caller keeps their references, and releases them only after a response.</param>
    Task<PairResults> CallAsync(List<(PairLink Link, PooledBuffer Item)> items);

    /// <summary>Returns whether a failure of <see cref="CallAsync"/> comes from the network or the cluster rather than from a bug.</summary>
    bool IsTransient(Exception failure) => false;

    /// <summary>Returns the items to send in place of the call's, each with its own reference. Returns null except in tests.</summary>
    List<(PairLink Link, PooledBuffer Item)>? InjectFaults(PairCall call) => null;
}

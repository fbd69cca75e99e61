using Grid.Replication.Time;

namespace Grid.Replication.Replica;

/// <content>Reports the persisted offset with every acknowledgement, and immediately when the primary is waiting for it.</content>
public sealed partial class ShardReplica
{
    private long _persistUpTo;
    private long _reportedPersisted;

    /// <summary>Handles an advance of <see cref="Copies.ShardCopy.Persisted"/> or a failure of the copy's disk.</summary>
    public void OnPersisted(Instant now)
    {
        if (Owns() && Phase == ReplicaPhase.Following && _reportedPersisted < _persistUpTo && Copy.Persisted != _reportedPersisted)
            Acknowledge(Copy.Log.EndOffset, now);
    }

    /// <summary>Requests a flush of everything received so far. During a load, this applies to the loading copy.</summary>
    private void PersistNow()
    {
        _persistUpTo = (_loading ?? Copy).Log.EndOffset;
        if ((_loading ?? Copy).Persisted < _persistUpTo)
            _output.Persist();
    }
}

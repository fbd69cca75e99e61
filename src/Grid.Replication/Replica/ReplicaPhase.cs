namespace Grid.Replication.Replica;

/// <summary>The lifecycle phase of a replica.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public enum ReplicaPhase
{
    /// <summary>The replica is waiting for its next attach attempt.</summary>
    Detached,

    /// <summary>The replica has sent an attach request and is waiting for its sync to start.</summary>
    Attaching,

    /// <summary>The replica is loading a snapshot and buffering the mutations after it.</summary>
    Loading,

    /// <summary>The replica follows the command stream.</summary>
    Following,

    /// <summary>The shard no longer needs this copy.</summary>
    Dismissed,
}

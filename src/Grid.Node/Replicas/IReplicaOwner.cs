using Grid.Replication.Links;
using Grid.Replication.Replica;

namespace Grid.Node.Replicas;

/// <summary>Connects a <see cref="ReplicaHost"/> to its shard's primary and to telemetry: a grain, or a simulation.</summary>
/// <remarks>The host may call any member on any thread and under the copy's lock, unless stated otherwise. None may call the host.</remarks>
internal interface IReplicaOwner
{
    /// <summary>Sends an attach request to the primary. The owner reports the outcome on a later turn.</summary>
    void Attach(AttachRequest request);

    /// <summary>Sends an acknowledgement that no response to a pair call carries. Losing it is harmless.</summary>
    void Acknowledge(in Acknowledgement acknowledgement);

    /// <summary>Sends a request of a delta sync to the primary. Called on a turn.</summary>
    /// <returns>The response, or no bytes if the call has failed or timed out. The task must not fault.</returns>
    Task<byte[]> CompareAsync(long attach, byte[] request);

    void Report(ReplicaEvent what, string details);

    /// <summary>Called after each step, with whether the replica needs only infrequent ticks.</summary>
    void SetIdle(bool isIdle);

    /// <summary>Called when a step has thrown. The state may be inconsistent, so the next request to follow starts a new replica.</summary>
    void OnInternalError(Exception internalError);

    /// <summary>Called on a turn when the host has released its copy, which ends any sync.</summary>
    void OnReleased();

    /// <summary>Called on a turn when the shard no longer needs the copy, and the host has dropped it.</summary>
    void OnDismissed();
}

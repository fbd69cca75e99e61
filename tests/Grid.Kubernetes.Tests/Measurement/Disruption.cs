namespace Grid.Kubernetes.Tests.Measurement;

/// <summary>What an operation may do to clients. None may lose an acknowledged write.</summary>
internal enum Disruption
{
    /// <summary>No call may fail. The goal for the longest write is 0.5 s.</summary>
    Planned,

    /// <summary>Adding the first user disconnects all clients. Calls may fail or be denied until the client has logged in again.</summary>
    Reconnect,

    /// <summary>A failure that leaves a quorum. Calls may fail. The goal for the longest write is 3 s.</summary>
    Unplanned,

    /// <summary>The cluster is unavailable for a time.</summary>
    Outage,
}

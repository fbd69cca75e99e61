namespace Grid.Client.Contracts.Operator;

/// <summary>The stored phase of a link. Persisted: never reuse a value.</summary>
internal enum FollowPhase
{
    /// <summary>The keyspaces are read-only, and a runner applies the source's changes.</summary>
    Following = 0,

    /// <summary>The keyspaces are read-only, and the link has stopped at an error that a retry cannot fix.</summary>
    Failed = 1,

    /// <summary>The promotion is decided, and a runner completes it.</summary>
    Promoting = 2,

    /// <summary>The keyspaces are writable, and a runner notifies the former source.</summary>
    Promoted = 3,

    /// <summary>The removal is decided, and a runner completes it.</summary>
    Stopping = 4,

    /// <summary>The keyspaces are read-only, so that their entries can be counted before the link replaces them. No runner starts.</summary>
    Pending = 5,
}

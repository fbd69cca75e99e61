namespace Grid.Replication.Primary;

/// <summary>The outcome of <see cref="ShardPrimary.ExecuteDirectly"/>.</summary>
internal enum DirectOutcome
{
    /// <summary>The operation had no effect. The caller must send it in a batch, which waits or reports the cause.</summary>
    Declined,

    /// <summary>The result depends only on committed mutations.</summary>
    Answered,

    /// <summary>The write was applied, but a replica has begun to join the in-sync set and doesn't have it yet.</summary>
    Unconfirmed,
}

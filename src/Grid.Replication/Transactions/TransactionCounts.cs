namespace Grid.Replication.Transactions;

/// <summary>Counts the calls across shards that a primary has coordinated in its term. Guarded by the copy's lock.</summary>
internal sealed class TransactionCounts
{
    /// <summary>The calls that changed data.</summary>
    public long Committed { get; set; }

    /// <summary>The calls that ended with a validated reply and no changes.</summary>
    public long ReadOnly { get; set; }

    /// <summary>The calls that were rejected or timed out. They had no effect.</summary>
    public long Aborted { get; set; }

    /// <summary>The attempts that were repeated because of a conflict.</summary>
    public long Retried { get; set; }
}

using Grid.Formats.Mutations;

namespace Grid.Formats.Stores;

/// <summary>A row's value, the reason why it cannot be loaded, or neither if it does not exist.</summary>
internal readonly record struct LoadedRow(byte[]? Value, string? Error = null);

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

    /// <summary>The batch has failed for a reason other than its data, and is known not to commit.</summary>
    RolledBack,

    /// <summary>The database has rolled the batch back because another transaction has locked a row.</summary>
    Locked,

    /// <summary>Like <see cref="Rejected"/>, because of a constraint that the unsaved write of another key may satisfy.</summary>
    Blocked,

    /// <summary>The batch can no longer commit, but its seal cannot determine whether it has.</summary>
    Unknown,
}

/// <summary>What is known about the state from which a writer has derived its value.</summary>
internal enum WriteBasis
{
    /// <summary>The change can combine several writes, whose concurrency tokens the primary has checked.</summary>
    Unknown,

    /// <summary>The change is a set whose value can be from any earlier read.</summary>
    Unversioned,

    /// <summary>The change is a set that has required the version of its original.</summary>
    Versioned,
}

/// <summary>The new state of a row.</summary>
/// <param name="Key">The key.</param>
/// <param name="Value">The value, or null to delete the row.</param>
internal readonly record struct RowChange(byte[] Key, byte[]? Value)
{
    public WriteBasis Basis { get; init; }

    /// <inheritdoc cref="RowHistory.HasOriginal"/>
    public bool HasOriginal { get; init; }

    /// <inheritdoc cref="RowHistory.Original"/>
    public byte[]? Original { get; init; }

    /// <inheritdoc cref="RowHistory.Row"/>
    public byte[]? Row { get; init; }
}

/// <summary>The result of a <see cref="StoreBatch"/>.</summary>
/// <param name="Outcome">The outcome.</param>
/// <param name="Error">The reason for any outcome other than <see cref="SaveOutcome.Stored"/>.</param>
/// <param name="StoredEpoch">The epoch that the database has if it has a later fence.</param>
internal readonly record struct SaveResult(SaveOutcome Outcome, string Error = "", long StoredEpoch = 0)
{
    /// <summary>The row of each change, or null for none: after a tracking store's commit, and if the outcome is unknown.</summary>
    public byte[]?[]? Rows { get; init; }

    /// <summary>Whether a rejection is final, because another writer has changed the row since the change's original.</summary>
    public bool IsConflict { get; init; }

    /// <summary>From a tracking store, the fence that the database had before.</summary>
    public FencePosition? Previous { get; init; }
}

/// <summary>The changes that a database commits together, with their fence. The gateway sets the result.</summary>
internal sealed class StoreBatch(string keyspace, int shard, FencePosition fence, List<RowChange> changes)
{
    public string Keyspace => keyspace;

    public int Shard => shard;

    public FencePosition Fence => fence;

    public List<RowChange> Changes => changes;

    /// <summary>
    /// Whether the store must only determine the outcome of the earlier batch with this fence. If the database's fence is lower, the
    /// store sets it to <see cref="FencePosition.Seal"/>, so that the batch never commits and a repeated seal has the same result.
    /// </summary>
    public bool IsSeal { get; init; }

    /// <summary>The shard's fences before this batch.</summary>
    public StoreFenceRecord Known { get; init; }

    public SaveResult Result { get; set; }

    /// <summary>Describes a fence in the database that the shard's own batches do not explain, or returns null.</summary>
    public string? FindFenceProblem()
    {
        if (Known.Confirmed == default)
            return null;
        if (Result.Previous is { } previous && Known.Confirmed.IsAfter(previous))
        {
            return $"the fence of shard {shard} has gone back from {Known.Confirmed} to {previous}, so the database has lost stored writes, "
                + "as after a restore or a failover. The shard reloads its entries";
        }

        return Result.StoredEpoch > fence.Epoch || Result.Previous?.IsAfter(Known.Sent.Seal) is true
            ? $"another cluster or primary has taken the fence of shard {shard}. Let only one cluster write to a table"
            : null;
    }
}

/// <summary>The earlier writes, on all shards, for which a barrier waits.</summary>
internal enum BarrierKind
{
    /// <summary>The writes of the keyspaces that a delete can cascade to are stored or set aside.</summary>
    Dependents,

    /// <summary>The writes of all keyspaces that share a constraint with this one are stored or set aside.</summary>
    Related,

    /// <summary>Like <see cref="Related"/>, but one more attempt is enough, so that blocked entries never wait for each other.</summary>
    Attempts,
}

using Grid.Formats.Operations;

namespace Grid.Replication.Sessions;

/// <summary>The keys on which a client's operation is ordered with its others. Equal keys of different keyspaces count as one.</summary>
/// <param name="Number">The operation's number, or 0 if its client never retries it.</param>
/// <param name="Hash">The low 32 bits of the hash of its own key.</param>
/// <param name="Others">The filter of its <see cref="OtherKeys"/>, or 0 if it has none.</param>
internal readonly record struct OperationKeys(long Number, uint Hash, long Others)
{
    /// <summary>Describes an operation. The client orders one that has a wide scope with all keys, whichever it has opened.</summary>
    public static OperationKeys Of(in Operation operation, ulong hash, long opened = 0) =>
        new(operation.Number, (uint)hash, operation.Scope is OperationScope.Keyspace or OperationScope.Shard ? OtherKeys.All : opened);

    /// <summary>Returns false only if the two operations share no key.</summary>
    public bool MayOverlap(in OperationKeys other) =>
        Hash == other.Hash
        || (Others != 0 && other.Others != 0)
        || OtherKeys.MayContain(Others, other.Hash)
        || OtherKeys.MayContain(other.Others, Hash);
}

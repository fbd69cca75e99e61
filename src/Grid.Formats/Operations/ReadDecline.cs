namespace Grid.Formats.Operations;

/// <summary>The reason why a read is not answered from a copy in its own process.</summary>
internal enum ReadDecline
{
    /// <summary>The read was answered.</summary>
    None,

    /// <summary>The process has no copy of the shard.</summary>
    NoCopy,

    /// <summary>The read must follow an outstanding call of the same client.</summary>
    EarlierCall,

    /// <summary>The copy has no lease for the keyspace, or is older than the read allows.</summary>
    NoLease,

    /// <summary>The key has a change that is not committed or not applied, or a transaction has locked it.</summary>
    Uncommitted,

    /// <summary>The entry changed during the read, or is a collection.</summary>
    Busy,

    /// <summary>Only the primary can answer, for example because the entry has expired or must be loaded.</summary>
    NeedsPrimary,
}

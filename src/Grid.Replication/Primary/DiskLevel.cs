namespace Grid.Replication.Primary;

/// <summary>How far a mutation must be on its way to one disk before a reply or a message can depend on it.</summary>
internal enum DiskLevel
{
    /// <summary>The operating system has the mutation, so it survives the process.</summary>
    Written,

    /// <summary>The disk has the mutation, so it survives a power failure.</summary>
    Flushed,
}

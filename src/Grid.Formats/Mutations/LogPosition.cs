namespace Grid.Formats.Mutations;

/// <summary>A position in a shard's log: the offset of a mutation and its epoch.</summary>
/// <param name="Epoch">Epoch in which the mutation was first appended; 0 only before the first mutation.</param>
/// <param name="Offset">Sequence number of the mutation, from 1; 0 before the first mutation.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public readonly record struct LogPosition(long Epoch, long Offset) : IComparable<LogPosition>
{
    /// <summary>The position before the first mutation.</summary>
    public static LogPosition Start => default;

    /// <summary>The <see cref="EntryVersion"/> of the mutation at this position.</summary>
    internal ulong Version => EntryVersion.Pack(Epoch, Offset);

    /// <summary>Returns the position of the mutation with an <see cref="EntryVersion"/>.</summary>
    internal static LogPosition Of(ulong version) => new(EntryVersion.Epoch(version), EntryVersion.Offset(version));

    /// <summary>
    /// Compares by epoch, then by offset. Of two copies, the one with the higher position holds every committed mutation.
    /// </summary>
    public int CompareTo(LogPosition other)
    {
        int byEpoch = Epoch.CompareTo(other.Epoch);
        return byEpoch != 0 ? byEpoch : Offset.CompareTo(other.Offset);
    }

    /// <summary>Returns whether <paramref name="left"/> is before <paramref name="right"/>.</summary>
    public static bool operator <(LogPosition left, LogPosition right) => left.CompareTo(right) < 0;

    /// <summary>Returns whether <paramref name="left"/> is after <paramref name="right"/>.</summary>
    public static bool operator >(LogPosition left, LogPosition right) => left.CompareTo(right) > 0;

    /// <summary>Returns whether <paramref name="left"/> is not after <paramref name="right"/>.</summary>
    public static bool operator <=(LogPosition left, LogPosition right) => left.CompareTo(right) <= 0;

    /// <summary>Returns whether <paramref name="left"/> is not before <paramref name="right"/>.</summary>
    public static bool operator >=(LogPosition left, LogPosition right) => left.CompareTo(right) >= 0;

    /// <inheritdoc/>
    public override string ToString() => $"{Epoch}:{Offset}";
}

/// <summary>
/// The start of an epoch in a shard's log. A shard's history is the ascending list of these, like the leader epoch cache in Kafka's
/// KIP-101.
/// </summary>
/// <param name="Epoch">The epoch.</param>
/// <param name="FirstOffset">Offset of the epoch's first mutation, its barrier.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public readonly record struct EpochStart(long Epoch, long FirstOffset)
{
    /// <inheritdoc/>
    public override string ToString() => $"{Epoch}@{FirstOffset}";
}

namespace Grid.Replication.Primary;

/// <summary>The decision made when a sync window closed.</summary>
/// <param name="Reason">The reason for the choice of codec.</param>
/// <param name="Members">The silos in the cohort.</param>
/// <param name="CannotDecode">The members that do not support LZ4, whether or not that affected the decision.</param>
/// <param name="LeftForNext">The waiting silos that get the next snapshot, because of <see cref="MixedCohort.Split"/> or
/// <see cref="PrimaryOptions.MaxCohort"/>.</param>
/// <param name="Text">A description that also gives the base offset, the transport and the channel.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record WindowDecision(
    CodecReason Reason, IReadOnlyList<string> Members, IReadOnlyList<string> CannotDecode, IReadOnlyList<string> LeftForNext, string Text)
{
    /// <summary>The snapshot's codec: <c>none</c>, <c>lz4</c> or <c>zstd</c>.</summary>
    internal string CodecName { get; init; } = "none";

    /// <summary>How long the window was open, including its wait for a sync permit.</summary>
    internal long OpenMs { get; init; }

    /// <summary>The size of the snapshot before compression, or 0 until it is complete.</summary>
    internal long RawBytes { get; init; }

    /// <summary>The size of the snapshot that each member receives, or 0 until it is complete.</summary>
    internal long WireBytes { get; init; }

    /// <summary>Whether the snapshot is written to a file before it is sent.</summary>
    internal bool IsOnDisk { get; init; }

    /// <summary>Whether the member receives only the differences to its own data.</summary>
    internal bool IsDelta { get; init; }

    /// <summary>The members that receive the snapshot on their command stream.</summary>
    internal IReadOnlyList<string> SingleChannel { get; init; } = [];

    /// <summary>The latest earlier snapshot of the same window that used another codec, if any.</summary>
    internal WindowDecision? SplitFrom { get; init; }

    /// <summary>Returns the value of <see cref="SplitFrom"/> for the snapshot that follows this one.</summary>
    internal WindowDecision? SplitOf(IReadOnlyList<string> nextMembers, string nextCodecName)
    {
        if (!nextMembers.Any(LeftForNext.Contains))
            return null;
        return nextCodecName == CodecName ? SplitFrom : this with { SplitFrom = null };
    }
}

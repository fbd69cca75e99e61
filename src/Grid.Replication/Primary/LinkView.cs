using Grid.Formats.Vcs;
using Grid.Replication.CommandStream;

namespace Grid.Replication.Primary;

/// <summary>The status of one link, as seen by the primary.</summary>
/// <param name="Silo">The replica's silo.</param>
/// <param name="Phase">The link's phase.</param>
/// <param name="DualChannel">Whether the link's snapshot uses or used a separate stream.</param>
/// <param name="Packed">Whether mutations are compressed in a VCS frame.</param>
/// <param name="RawBytes">The size of all mutations sent, before compression.</param>
/// <param name="WireBytes">The size of those mutations as sent.</param>
/// <param name="BackingOff">Whether compression is being skipped because the data is incompressible.</param>
/// <param name="Acknowledged">The offset that the replica has acknowledged, or -1 while it loads.</param>
/// <param name="LagMutations">The number of unacknowledged mutations. While the replica loads, this is the whole log.</param>
/// <param name="LagBytes">The size of those mutations.</param>
/// <param name="PinnedBytes">The log bytes that are waiting to be sent.</param>
/// <param name="PinBudgetBytes">The limit on pinned bytes.</param>
/// <param name="KeptBytes">The bytes that the replica buffers until it has loaded the snapshot.</param>
/// <param name="CannotKeepUp">Whether the link has exceeded the maximum budget.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public readonly record struct LinkView(
    string Silo,
    LinkPhase Phase,
    bool DualChannel,
    bool Packed,
    long RawBytes,
    long WireBytes,
    bool BackingOff,
    long Acknowledged,
    long LagMutations,
    long LagBytes,
    long PinnedBytes,
    long PinBudgetBytes,
    long KeptBytes,
    bool CannotKeepUp)
{
    /// <summary>The codec of the command stream, or null for plaintext.</summary>
    public VcsCodec? Codec { get; init; }

    /// <inheritdoc cref="LinkCompression.IsBulkOnly"/>
    internal bool IsBulkOnly { get; init; }

    /// <summary>Whether the items use the link that all shards share, instead of the command stream.</summary>
    internal bool IsShared { get; init; }

    /// <inheritdoc cref="Handoff.StreamedMutations"/>
    internal long StreamedMutations { get; init; }
}

using Grid.Client;
using Grid.DurableStreams.Storage;

namespace Grid.DurableStreams.Delivery;

/// <summary>The state of a <see cref="CursorTable"/> at one moment.</summary>
internal sealed record TableSnapshot(
    StreamEntryId ReadThrough, DetailedCursor[] Cursors, SkippedEvent[] Skipped, LogMark Trimmed, LogSegment[] Segments)
{
    /// <summary>The calls that the next owner inherits. Only the snapshot of a handover has any.</summary>
    public UnansweredCall[] Unanswered { get; init; } = [];
}

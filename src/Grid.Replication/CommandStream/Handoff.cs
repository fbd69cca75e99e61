using Grid.Replication.Primary;

namespace Grid.Replication.CommandStream;

/// <summary>The steps by which a link's items move from its command stream to the link that all shards of two silos share.</summary>
internal enum HandoffStep
{
    /// <summary>The link stays on its command stream, because a setting or a subscriber requires that.</summary>
    None,

    /// <summary>The command stream carries the items until the replica has loaded its snapshot and caught up.</summary>
    Streaming,

    /// <summary>Nothing is sent until the replica has processed every item of the command stream.</summary>
    Draining,

    /// <summary>The shared link carries the items.</summary>
    Done,
}

/// <summary>Moves one link from its command stream to the shared link.</summary>
/// <remarks>
/// The two channels are not ordered relative to each other, so the stream is drained before the first item takes the shared link. The items
/// keep their numbering, and the replica takes no part. Not thread-safe.
/// </remarks>
internal sealed class Handoff(PrimaryLink link)
{
    private long _baseOffset;
    private long _caughtUpAt = long.MaxValue;

    public HandoffStep Step { get; private set; }

    /// <summary>Whether the link may send items. Otherwise, the mutations wait in the log.</summary>
    public bool MaySend => Step != HandoffStep.Draining;

    /// <summary>Whether the pause of the handoff is still to come or in progress, so that no commit may wait for the replica.</summary>
    public bool IsPending => Step is HandoffStep.Streaming or HandoffStep.Draining;

    /// <summary>The number of mutations that the command stream had carried when the replica caught up.</summary>
    public long StreamedMutations { get; private set; }

    /// <summary>Chooses the link's first channel. Call this before the link sends an item.</summary>
    public void Open(bool needsSync, IPrimaryOutput output)
    {
        if (!link.Request.AcceptsSharedLink)
            return;
        if (needsSync)
            Step = HandoffStep.Streaming;
        else
            Switch(output);
    }

    /// <summary>Records the offset of the last mutation in the link's snapshot.</summary>
    public void OnSyncBegan(long baseOffset) => _baseOffset = baseOffset;

    /// <summary>Fixes the offset with which the replica has caught up. Under constant writes, it might never reach the log's end.</summary>
    public void OnLoaded(long logEnd) => _caughtUpAt = logEnd;

    /// <summary>Starts to drain the command stream when the replica has caught up.</summary>
    public void OnAcknowledged(IPrimaryOutput output)
    {
        if (link.Acknowledged < _caughtUpAt)
            return;
        _caughtUpAt = long.MaxValue;
        StreamedMutations = link.NextOffset - 1 - _baseOffset;
        if (Step != HandoffStep.Streaming)
            return;
        Step = HandoffStep.Draining;
        output.DrainCommandStream(link.Silo, link.Attach);
    }

    /// <summary>Completes the handoff.</summary>
    public void OnDrained(IPrimaryOutput output)
    {
        Switch(output);
        output.Report(PrimaryEvent.HandedOff, link.Silo, $"at offset {link.NextOffset - 1}, after {StreamedMutations} mutations");
    }

    private void Switch(IPrimaryOutput output)
    {
        Step = HandoffStep.Done;
        output.UseSharedLink(link.Silo, link.Attach);
    }
}

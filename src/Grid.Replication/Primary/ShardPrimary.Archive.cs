using Grid.Replication.Time;

namespace Grid.Replication.Primary;

/// <content>Continues the links and watchers that wait for archived mutations.</content>
public sealed partial class ShardPrimary
{
    /// <summary>Schedules a tick, because requested mutations were loaded or lost. The caller need not be on the primary's turn.</summary>
    internal void OnArchiveRead()
    {
        _hasActivity = true;
        _wake();
    }

    private void ContinueFromArchive(Instant now)
    {
        if (_copy.Log.Archive is not { } archive)
            return;
        archive.DropIfStalled(now.MonotonicMs);
        while (_retention.FindLinkBeforeLog() is { } link)
            EndLink(link, LinkEndReason.StreamFailed, $"the archived backlog from {link.NextOffset} on cannot be read", now);
        Flush(now);
    }
}

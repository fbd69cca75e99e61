namespace Grid.Replication.Disk;

/// <content>
/// Shrinks the journal to the size of its data. A compaction only starts a segment and requests checkpoints early. Files are written and
/// deleted as at any other time, so a crash at any point loses nothing.
/// </content>
public sealed partial class CopyJournal
{
    private bool _isCompactionRequested;

    /// <summary>The total size of the segments and of the checkpoints in use, in bytes.</summary>
    internal long StoredBytes => _files.SegmentBytes + CheckpointBytes;

    private long CheckpointBytes => _places.Values.Sum(static place => place.Taken.Base?.Bytes ?? 0);

    /// <summary>Whether a compaction is waiting for its segment or for checkpoints.</summary>
    internal bool IsCompacting => _isCompactionRequested || _places.Values.Any(static place => place.AwaitsCompaction);

    /// <summary>
    /// Makes the next flush start a segment. <see cref="WantBase"/> then returns every shard that has mutations in an older one, once.
    /// </summary>
    internal void Compact() => _isCompactionRequested = true;

    private void RequestCompactionBases()
    {
        _isCompactionRequested = false;
        foreach (JournalPlace place in _places.Values)
            place.AwaitsCompaction = place.Lacking.Length == 0 && place.FirstSegment < Sequence;
    }
}

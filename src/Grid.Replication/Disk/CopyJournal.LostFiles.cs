namespace Grid.Replication.Disk;

/// <content>Recovers from files that another program deleted, such as a cleanup job.</content>
public sealed partial class CopyJournal
{
    /// <summary>
    /// Checks that all segments and checkpoints in use still exist. Copies that depend on a missing file are removed from the journal, so
    /// that the next rounds write them again from memory. Call this only while no flush is in flight.
    /// </summary>
    /// <exception cref="IOException">A file is missing, or the directory cannot be listed. Treat this like a failed write.</exception>
    internal void CheckFiles()
    {
        HashSet<string> names = [.. _folder.List()];
        IEnumerable<long> sequences = _files.Segments.Select(static segment => segment.Sequence);
        long lastLost = sequences.LastOrDefault(sequence => !names.Contains(NameOf(sequence)), -1);
        string? missing = lastLost >= 0 ? NameOf(lastLost) : _places.Values.Select(LostBase).FirstOrDefault(static name => name is not null);
        if (missing is null)
            return;

        Abandon();
        _files.Segments.RemoveAll(segment => !names.Contains(NameOf(segment.Sequence)));
        foreach (JournalPlace place in _places.Values.Where(place => place.FirstSegment <= lastLost || LostBase(place) is not null).ToArray())
            End(place.Shard, place.CopyId);

        // The next segment ends these copies by omitting them, so the records that End added are unnecessary.
        Abandon();
        throw new IOException($"{missing} was deleted by another program; the copies that need it are being written again.");

        // The checkpoint of an incomplete copy may have been missing at startup, which has been reported.
        string? LostBase(JournalPlace place) => place is { Lacking: "", Taken.Base.Name: { } name } && !names.Contains(name) ? name : null;
    }
}

namespace Grid.Replication.Disk;

/// <summary>Tracks the segments and checkpoints in a journal's folder, and finds those that no copy needs.</summary>
internal sealed class JournalFiles(IDiskFolder folder, JournalContents contents)
{
    private readonly HashSet<string> _checkpoints = [.. contents.Copies.Select(static copy => copy.Base?.Name).OfType<string>()];

    /// <summary>The files that were left by a crash, or could not be deleted.</summary>
    private readonly HashSet<string> _leftovers = contents.Unneeded;

    /// <summary>The named segments, oldest first.</summary>
    public List<JournalSegment> Segments { get; } = contents.Segments;

    /// <summary>The total size of the segments in bytes.</summary>
    public long SegmentBytes => Segments.Sum(static segment => segment.Bytes);

    public int LeftoverCount => _leftovers.Count;

    /// <summary>Deletes a file. After a failure, it only wastes space, and <see cref="JournalCounts.NotRemoved"/> reports it.</summary>
    public static bool TryDelete(IDiskFolder folder, string name)
    {
        try
        {
            folder.Delete(name);
            return true;
        }
        catch (IOException)
        {
            return false;
        }
    }

    public void AddCheckpoint(string name)
    {
        _checkpoints.Add(name);
        _leftovers.Remove(name);
    }

    /// <summary>Returns whether a checkpoint has been replaced, or its copy has ended.</summary>
    public bool HasUnneededCheckpoint(IReadOnlyCollection<JournalPlace> places) => !_checkpoints.IsSubsetOf(CheckpointsOf(places));

    /// <summary>Returns the files that can be deleted once the disk names every copy's current checkpoint.</summary>
    public string[] FindUnneeded(IReadOnlyCollection<JournalPlace> places)
    {
        long first = places.Select(static place => place.FirstSegment).Append(Segments[^1].Sequence).Min();
        IEnumerable<string> segments =
            Segments.TakeWhile(segment => segment.Sequence < first).Select(static segment => CopyJournal.NameOf(segment.Sequence));
        return [.. _leftovers.Concat(segments).Concat(_checkpoints).Except(CheckpointsOf(places))];
    }

    /// <summary>Forgets the files of <see cref="FindUnneeded"/>, except that it keeps trying to delete those that remain.</summary>
    public void OnRemoved(string[] unneeded, IEnumerable<string> remaining)
    {
        if (unneeded.Length == 0)
            return;
        Segments.RemoveAll(segment => unneeded.Contains(CopyJournal.NameOf(segment.Sequence)));
        _checkpoints.ExceptWith(unneeded);
        _leftovers.ExceptWith(unneeded);
        _leftovers.UnionWith(remaining);
    }

    /// <summary>Deletes the files of <see cref="FindUnneeded"/> on the calling thread.</summary>
    public void RemoveUnneeded(IReadOnlyCollection<JournalPlace> places)
    {
        string[] unneeded = FindUnneeded(places);
        OnRemoved(unneeded, [.. unneeded.Where(name => !TryDelete(folder, name))]);
    }

    public void RemoveLeftovers() => _leftovers.RemoveWhere(name => TryDelete(folder, name));

    private static IEnumerable<string> CheckpointsOf(IEnumerable<JournalPlace> places) =>
        places.Select(static place => place.Taken.Base?.Name).OfType<string>();
}

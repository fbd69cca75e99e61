using System.Runtime.ExceptionServices;

namespace Grid.Replication.Disk;

/// <summary>
/// The part of a flush that waits for the disk. It can run on another thread while the journal continues to append, because it uses none of
/// the journal's state.
/// </summary>
/// <param name="folder">The journal's folder.</param>
/// <param name="segment">The segment to flush.</param>
/// <param name="spare">The reserved space, which the journal does not use during a flush.</param>
internal sealed class JournalFlush(IDiskFolder folder, OpenSegment segment, ReservedDiskSpace spare)
{
    private readonly Lock _lock = new();
    private volatile bool _hasEnded;

    public OpenSegment Segment => segment;

    /// <summary>The length of the segment that the flush covers.</summary>
    public long Bytes { get; } = segment.Appended;

    /// <summary>The segment that ends with this flush, if <see cref="Segment"/> is a new one. The flush closes it.</summary>
    public required OpenSegment? Previous { get; init; }

    /// <summary>The positions that the flush covers.</summary>
    public required (JournalPlace Place, JournalPoint Point)[] Points { get; init; }

    /// <summary>The files that are not needed once those positions are on disk.</summary>
    public required string[] Unneeded { get; init; }

    /// <summary>The files of <see cref="Unneeded"/> that could not be deleted.</summary>
    public List<string> NotRemoved { get; } = [];

    /// <summary>Whether <see cref="Run"/> has returned. Thread-safe.</summary>
    public bool HasEnded => _hasEnded;

    public ExceptionDispatchInfo? Failure { get; private set; }

    /// <summary>Runs the flush, or waits for the thread that is running it. Does not throw.</summary>
    public void Run()
    {
        lock (_lock)
        {
            if (_hasEnded)
                return;
            try
            {
                Flush();
            }
            catch (Exception failure)
            {
                Failure = ExceptionDispatchInfo.Capture(failure);
            }

            _hasEnded = true;
        }
    }

    private void Flush()
    {
        if (Previous is null)
        {
            segment.Flush();
        }
        else
        {
            using (Previous)
                Previous.Flush();
            folder.CheckExists(CopyJournal.NameOf(Previous.Sequence));
            segment.Name();
        }

        folder.CheckExists(CopyJournal.NameOf(segment.Sequence));
        NotRemoved.AddRange(Unneeded.Where(name => !JournalFiles.TryDelete(folder, name)));
        spare.Take();
    }
}

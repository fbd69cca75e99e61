using Grid.Formats.Journal;

namespace Grid.Replication.Disk;

/// <summary>The journal's state for one copy: its flushed and pending positions, and the segments that it needs.</summary>
internal sealed class JournalPlace(int shard, Guid copyId, Guid lineage, JournalPoint begin)
{
    private readonly List<(long Segment, long End)> _starts = [];
    private JournalPoint _begun = begin;

    public int Shard { get; } = shard;

    public Guid CopyId { get; } = copyId;

    public Guid Lineage { get; set; } = lineage;

    /// <summary>The reason why data may be missing, or empty if the copy is intact. A flawed copy is not journaled further.</summary>
    public string Lacking { get; init; } = "";

    /// <summary>Whether the copy appears only in the batch.</summary>
    public bool IsNew { get; set; }

    /// <summary>The position that has been added to the segment or the batch.</summary>
    public JournalPoint Taken { get; set; } = begin;

    /// <summary>The position that the open segment describes, whether or not it is flushed, or null if there is none.</summary>
    public JournalPoint? Appended { get; set; }

    /// <summary>
    /// The position with which a segment starts after a failure. Everything up to it is in flushed records or a completed checkpoint.
    /// </summary>
    public JournalPoint Safe { get; private set; } = begin;

    /// <summary>The position that flushed records describe, or null if there is none.</summary>
    public JournalPoint? OnDisk { get; set; }

    /// <summary>The mutation bytes written since the checkpoint.</summary>
    public long LogBytes { get; set; }

    /// <summary>Whether a compaction is waiting for the copy's next checkpoint.</summary>
    public bool AwaitsCompaction { get; set; }

    /// <summary>The oldest segment with mutations after the checkpoint.</summary>
    public long FirstSegment => _starts[0].Segment;

    /// <summary>Records the end of the copy's log at the start of a segment.</summary>
    public void BeginSegment(long segment, long end)
    {
        _starts.Add((segment, end));
        ForgetSegments();
    }

    /// <summary>Switches the copy to a new checkpoint.</summary>
    public void Rebase(JournalPoint begin, long segment)
    {
        _begun = begin;
        if (Taken.CommonEnd(begin.History, begin.End) == begin.End)
        {
            Taken = Taken with { Base = begin.Base };
            ForgetSegments();
        }
        else
        {
            // The journaled log diverges from the checkpoint or ends before it.
            Taken = begin with { Number = Taken.Number };
            _starts.Clear();
            _starts.Add((segment, begin.End));
        }
    }

    /// <summary>Marks everything taken as appended.</summary>
    public void OnAppended()
    {
        Appended = Taken;
        IsNew = false;
    }

    public void OnFlushed(JournalPoint point) => OnDisk = Safe = point;

    /// <summary>Rolls back everything taken since the last flush. The next segment starts from the remaining state.</summary>
    public void TakeBack()
    {
        IsNew = false;
        Appended = null;
        if (Safe.Base != Taken.Base)
            Safe = Safe.CommonEnd(_begun.History, _begun.End) == _begun.End ? Safe with { Base = _begun.Base } : _begun with { Number = Safe.Number };
        Taken = Safe;
    }

    /// <summary>Returns the state record for the copy at a position.</summary>
    public JournalState StateAt(JournalPoint point) => new()
    {
        CopyId = CopyId,
        Lineage = Lineage,
        Number = point.Number,
        Base = point.Base?.Kind ?? BaseKind.None,
        BaseOffset = point.BaseOffset,
        BaseTag = point.Base?.Tag ?? 0,
        EndOffset = point.End,
        History = point.History,
        Seen = point.Seen,
        Lacking = Lacking,
    };

    /// <summary>Releases the segments that hold only mutations covered by the checkpoint.</summary>
    private void ForgetSegments()
    {
        int last = _starts.FindLastIndex(start => start.End <= Taken.BaseOffset);
        if (last > 0)
            _starts.RemoveRange(0, last);
    }
}

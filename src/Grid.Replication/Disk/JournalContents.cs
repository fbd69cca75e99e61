using System.Globalization;
using Grid.Formats.Binary;
using Grid.Formats.Journal;

namespace Grid.Replication.Disk;

/// <summary>The contents of a journal folder, read once from the oldest segment to the newest.</summary>
internal sealed class JournalContents
{
    /// <summary>The maximum number of problems to report for a badly corrupted disk.</summary>
    private const int MaxCorruptions = 20;

    private readonly Dictionary<int, CopyTrail> _trails = [];
    private readonly List<string> _corruptions = [];

    public List<JournalSegment> Segments { get; } = [];

    /// <summary>The files that can be deleted.</summary>
    public HashSet<string> Unneeded { get; } = [];

    public IReadOnlyList<JournaledCopy> Copies { get; private set; } = [];

    /// <summary>The clock readings in the newest batch, or null if none were recorded.</summary>
    public ClockMoment? LastMoment { get; private set; }

    /// <summary>The first problems (corrupt or missing data) found, whether or not a copy lost data.</summary>
    public IReadOnlyList<string> Damages => _corruptions;

    /// <summary>Reads a folder.</summary>
    /// <exception cref="JournalRefusedException">The folder must not be used.</exception>
    public static JournalContents Read(IDiskFolder folder, JournalOptions options)
    {
        JournalContents contents = new();
        IReadOnlyList<string> names = folder.List();
        long[] sequences = [.. names.Select(SequenceOf).Where(static sequence => sequence is > 0 and not FormatFence.Sequence).Order()];

        // A killed process may have left writes and renames in the OS cache. Flush them before relying on them.
        if (sequences.Length > 0)
        {
            folder.Flush(CopyJournal.NameOf(sequences[^1]));
            folder.Flush();
        }

        contents.ReadSegments(folder, sequences, options);
        Dictionary<string, BaseFile> bases = new(StringComparer.Ordinal);
        foreach (string name in names)
        {
            if (BaseFile.TryParse(name, out BaseFile? found))
                bases.Add(name, found with { Bytes = LengthOf(folder, name) });
        }

        contents.Copies = [.. contents._trails.Values.OrderBy(static trail => trail.Shard).Select(trail => trail.End(bases, folder))];
        contents.Unneeded.UnionWith(names.Where(static name => name.EndsWith(BaseWriter.Unfinished, StringComparison.Ordinal)));

        // Keep all checkpoints of a corrupt journal, because the record that names one may be lost.
        if (contents.Damages.Count == 0)
            contents.Unneeded.UnionWith(bases.Keys.Except(contents.Copies.Select(static copy => copy.Base?.Name).OfType<string>()));
        return contents;
    }

    private static long SequenceOf(string name)
    {
        const string prefix = "log-", suffix = ".gridlog";
        return name.StartsWith(prefix, StringComparison.Ordinal) && name.EndsWith(suffix, StringComparison.Ordinal)
            && long.TryParse(name[prefix.Length..^suffix.Length], NumberStyles.None, CultureInfo.InvariantCulture, out long sequence) ? sequence : 0;
    }

    private static long LengthOf(IDiskFolder folder, string name)
    {
        using Stream stream = folder.OpenRead(name);
        return stream.Length;
    }

    private void ReadSegments(IDiskFolder folder, long[] sequences, JournalOptions options)
    {
        SegmentRecords?[] whole = new SegmentRecords?[sequences.Length];
        options.ForAll(sequences.Length, i => whole[i] = SegmentRecords.TryRead(folder, sequences[i], options.Cluster));
        SegmentContents? next = SegmentAt(0);
        for (int i = 0; i < sequences.Length; i++)
        {
            using SegmentContents? strange = next;
            next = SegmentAt(i + 1);
            if (i > 0 && sequences[i - 1] != sequences[i] - 1)
                MarkSuspect($"{CopyJournal.NameOf(sequences[i] - 1)} is missing");
            bool isFollowed = i + 1 < sequences.Length && sequences[i + 1] == sequences[i] + 1;
            long? bytes = isFollowed ? (whole[i + 1]?.Header ?? next!.Header)?.PreviousBytes : null;
            Segments.Add(new JournalSegment(sequences[i], strange is null ? TakeAll(sequences[i], whole[i]!, bytes) : ReadSegment(strange, bytes)));
        }

        // Load an irregular segment fully into memory for closer analysis.
        SegmentContents? SegmentAt(int i) => i < sequences.Length && whole[i] is null
            ? SegmentContents.Read(folder, CopyJournal.NameOf(sequences[i]), sequences[i], options.Cluster)
            : null;
    }

    /// <summary>Processes the records of an intact segment.</summary>
    /// <returns>The segment's valid length.</returns>
    private long TakeAll(long sequence, SegmentRecords segment, long? bytes)
    {
        long end = bytes ?? segment.Length;
        HashSet<int> listed = [];
        bool isBeginning = true;
        foreach (SegmentRecord record in segment.All)
        {
            if (isBeginning && record.Place >= segment.Header.BeginBytes)
            {
                KeepOnly(listed);
                isBeginning = false;
            }

            if (record.Place >= end)
                return end;
            if (isBeginning && record.Frame.Kind == JournalRecordKind.Copy)
                listed.Add(record.Frame.Shard);
            Take(sequence, record, isBeginning);
        }

        if (isBeginning)
            KeepOnly(listed);
        if (end > segment.Length)
            Damage($"{CopyJournal.NameOf(sequence)} is corrupt at byte {segment.Length:N0}");
        return end;
    }

    /// <summary>Removes the copies that the beginning of a segment does not list, because they have ended.</summary>
    private void KeepOnly(HashSet<int> listed)
    {
        foreach (int ended in _trails.Keys.Except(listed).ToArray())
            _trails.Remove(ended);
    }

    /// <summary>Reads a segment's records.</summary>
    /// <param name="segment">The segment.</param>
    /// <param name="bytes">The valid length recorded by the next segment. Null if there is none, in which case the end may be torn by a
    /// crash.</param>
    /// <returns>The segment's valid length.</returns>
    private long ReadSegment(SegmentContents segment, long? bytes)
    {
        string name = CopyJournal.NameOf(segment.Sequence);
        long end = bytes ?? segment.Length;
        int at = segment.Begin;
        HashSet<int>? listed = segment.Header is null ? null : [];
        if (segment.Unreadable is not null || segment.Header is null)
            Damage($"{name} {(segment.Unreadable is null ? "is corrupt at its beginning" : $"cannot be read: {segment.Unreadable}")}");
        while (true)
        {
            if (listed is not null && at >= segment.Header!.BeginBytes)
            {
                KeepOnly(listed);
                listed = null;
            }

            if (at >= end)
                return end;
            if (at < segment.Length && segment.TryReadFrame(at, out JournalFrame frame))
            {
                if (segment.IsWhole(at, frame))
                {
                    if (frame.Kind == JournalRecordKind.Copy)
                        listed?.Add(frame.Shard);
                    Take(segment, at, frame);
                }
                else if (bytes is null && !segment.WasFlushedBeyond(at))
                {
                    return at;
                }
                else
                {
                    listed = null;
                    ReportCorruption(frame.Shard, $"{name} is corrupt at byte {at:N0}");
                }

                at += JournalFrame.HeadBytes + frame.BodyBytes;
                continue;
            }

            if (bytes is null && !segment.WasFlushedBeyond(at))
                return at;
            listed = null;
            Damage($"{name} is corrupt at byte {at:N0}");
            at = segment.FindRecord(Math.Min(at + 1, segment.Length), out _);
            if (at < 0)
                return end;
        }
    }

    private void Take(SegmentContents segment, int at, in JournalFrame frame)
    {
        SegmentRecord record;
        try
        {
            record = SegmentRecord.Read(at, frame, segment.BodyOf(at, frame));
        }
        catch (MalformedException strange)
        {
            throw Refuse(segment.Sequence, at, strange);
        }

        Take(segment.Sequence, record, at < segment.Header?.BeginBytes);
    }

    private void Take(long segment, in SegmentRecord record, bool isBeginning)
    {
        JournalFrame frame = record.Frame;
        CopyTrail? trail = _trails.GetValueOrDefault(frame.Shard);
        try
        {
            switch (frame.Kind)
            {
                case JournalRecordKind.Copy:
                    JournalState state = JournalState.Read(record.Body);
                    if (trail?.CopyId == state.CopyId)
                        trail.Take(state, segment, isBeginning);
                    else
                        _trails[frame.Shard] = new CopyTrail(frame.Shard, state, segment);
                    break;
                case JournalRecordKind.Mutations:
                    trail?.Take(record.Run, new JournalPiece(segment, record.Place, record.Bytes, record.Run.FirstOffset, record.Run.Count));
                    break;
                case JournalRecordKind.Seen:
                    CopySeen seen = CopySeen.Read(record.Body, out long number);
                    trail?.Take(seen, number);
                    break;
                case JournalRecordKind.Ended:
                    _trails.Remove(frame.Shard);
                    break;
                case JournalRecordKind.Flushed when record.Body.Length < sizeof(long):
                    throw new MalformedException($"the flush record has only {record.Body.Length} bytes");
                case JournalRecordKind.Flushed:
                    LastMoment = ClockMoment.Read(record.Body.AsSpan(sizeof(long))) ?? LastMoment;
                    break;
                default:
                    throw new MalformedException($"unknown record kind {(byte)frame.Kind}");
            }
        }
        catch (MalformedException strange)
        {
            throw Refuse(segment, record.Place, strange);
        }
    }

    /// <summary>Creates the exception for a record that has a valid checksum but cannot be parsed.</summary>
    private static JournalRefusedException Refuse(long segment, int place, MalformedException strange) =>
        new($"{CopyJournal.NameOf(segment)} has a record at byte {place:N0} that this release cannot read ({strange.Message}). " +
            "Start the release that wrote it, or a later one; nothing was changed.");

    private void Damage(string corruption)
    {
        Note(corruption);
        MarkSuspect(corruption);
    }

    private void ReportCorruption(int shard, string corruption)
    {
        Note(corruption);
        _trails.GetValueOrDefault(shard)?.MarkSuspect(corruption);
    }

    /// <summary>Marks every copy as possibly affected. The record numbers show which copies actually lost records.</summary>
    private void MarkSuspect(string corruption)
    {
        foreach (CopyTrail trail in _trails.Values)
            trail.MarkSuspect(corruption);
    }

    private void Note(string corruption)
    {
        if (_corruptions.Count < MaxCorruptions)
            _corruptions.Add(corruption);
    }
}

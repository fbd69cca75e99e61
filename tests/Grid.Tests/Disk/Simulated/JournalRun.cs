using Grid.Core.Tests.Disk.Simulated;
using Grid.Formats.Mutations;
using Grid.Replication.Copies;
using Grid.Replication.Disk;
using Grid.Replication.Records;
using Grid.Replication.Replica;
using Grid.Storage;

namespace Grid.Tests.Disk.Simulated;

/// <summary>
/// Simulates one silo's copies and journal across many restarts. Copies randomly grow and are truncated, loaded, replaced and removed,
/// while the disk fails, fills up, loses power or flips bits. Each recovered copy must be a state that the copy really had, and must
/// include everything reported as persisted. If the operating system survives, it must also include everything reported as written.
/// </summary>
internal sealed class JournalRun
{
    private const int Shards = 3;
    private const int Lives = 4;
    private const int StepsMax = 60;
    private static readonly JournalOptions Options = new() { Cluster = "one", SegmentBytes = 3000, LogBytesMax = 12_000, CopyLogBytes = 4000, TakeBytes = 1500, BatchBytes = 4000, SpareBytes = 1000 };
    private static readonly ReplicaOptions Loading = new() { BacklogBytesMax = 500 };

    private readonly SimRandom _random;
    private readonly PagePool _pages;
    private readonly ShardPast[] _pasts;
    private readonly ShardCopy?[] _copies = new ShardCopy?[Shards];
    private readonly Promise[] _promises = [.. Enumerable.Range(0, Shards).Select(static _ => new Promise())];
    private readonly Promise[] _written = [.. Enumerable.Range(0, Shards).Select(static _ => new Promise())];

    /// <summary>Complete checkpoints that the journal has not been notified of yet.</summary>
    private readonly List<BaseFile> _late = [];
    private SimFolder _folder;
    private CopyJournal _journal;
    private bool _wasCorrupt;
    private bool _compacts;

    /// <summary>Whether appends continue during flushes. A reader then knows less about what was flushed, so no bits flip.</summary>
    private readonly bool _overlaps;
    private JournalFlush? _flush;

    private JournalRun(ulong seed, PagePool pages)
    {
        _random = new SimRandom(seed);
        _pages = pages;
        _pasts = [.. Enumerable.Range(0, Shards).Select(_ => new ShardPast(_random))];
        _folder = new SimFolder(_random);
        _overlaps = seed % 2 == 0;
        _journal = CopyJournal.Open(_folder, Options);
    }

    /// <summary>Runs a seed, optionally with compactions at random times.</summary>
    /// <exception cref="SimulationException">Recovery returned data that never existed, or lost persisted data.</exception>
    public static void Run(ulong seed, PagePool pages, bool compacts = false)
    {
        JournalRun run = new(seed, pages) { _compacts = compacts };
        for (int life = 0; life < Lives; life++)
        {
            run.Live();
            run.Restart();
        }

        run._journal.Dispose();
        foreach (ShardCopy? copy in run._copies)
            copy?.Dispose();
    }

    private void Live()
    {
        if (_random.Chance(0.5))
            _folder.PowerEndsAt = _folder.Calls + _random.Between(1, 60);
        if (_random.Chance(0.3))
            _folder.FailureChance = 0.1;
        if (_random.Chance(0.1))
            _folder.BytesMax = _folder.Bytes + _random.Below(10_000);
        try
        {
            for (int steps = _random.Below(StepsMax); steps > 0; steps--)
                Step(_random.Below(Shards));
        }
        catch (PowerLostException)
        {
        }
    }

    private void Step(int shard)
    {
        if (_copies[shard] is not { } copy)
        {
            _copies[shard] = copy = Make(shard, _random.NextGuid());
            copy.State = CopyState.Complete;
            copy.Lineage = _random.NextGuid();
            _pasts[shard].NextEpoch();
            return;
        }

        if (_compacts && _random.Chance(0.1))
            _journal.Compact();
        switch (_random.Below(20))
        {
            case < 7:
                _pasts[shard].Append(copy, _random.Between(1, 20));
                break;
            case < 10:
                copy.ApplyUpTo(_random.Between((int)copy.Applied, (int)copy.Log.EndOffset));
                copy.Log.DropBefore(copy.Applied + 1, 300);
                break;
            case 10:
                copy.CutTail(_random.Between((int)copy.Applied, (int)copy.Log.EndOffset));
                _pasts[shard].NextEpoch();
                _promises[shard].Cut(copy);
                _written[shard].Cut(copy);
                break;
            case 11:
                _pasts[shard].NextEpoch();
                copy.Observe(_pasts[shard].Epoch, copy.RecordVersionSeen + 1);
                break;
            case 12 when _random.Chance(0.3):
                _copies[shard] = LoadAnother(copy);
                copy.Dispose();
                break;
            case 14 when _late.Find(late => late.Shard == shard) is { } late:
                _late.Remove(late);
                if (_journal.Fits(copy, late))
                    Begin(copy, late);
                break;
            case 13 when _random.Chance(0.2):
                _journal.End(shard, copy.Name.CopyId);
                _promises[shard].MayBeGone = _written[shard].MayBeGone = true;
                _copies[shard] = null;
                copy.Dispose();
                break;
            default:
                Write();
                break;
        }
    }

    private void Write()
    {
        int failedFlushes = _folder.FailedFlushes;
        try
        {
            if (_overlaps)
                WriteDuringFlush();
            else
                WriteRound();
            WriteCheckpoints();
        }
        catch (IOException)
        {
            // The next round retries.
            _journal.Abandon();
            _flush = null;
            foreach (ShardCopy copy in _copies.OfType<ShardCopy>())
                copy.Persisted = -1;
        }
        finally
        {
            if (_folder.FailedFlushes != failedFlushes || _flush?.Failure?.SourceException is IOException)
                Array.ForEach(_written, static promise => promise.Void());
        }
    }

    /// <summary>Appends some copies, and takes the next step of a flush.</summary>
    private void WriteDuringFlush()
    {
        foreach (ShardCopy copy in _copies.OfType<ShardCopy>().Where(copy => _random.Chance(0.7) && _journal.Take(copy)))
        {
            NoteBegun(copy);
            ConfirmWritten(copy);
        }

        _journal.Append();
        foreach (ShardCopy copy in _copies.OfType<ShardCopy>())
            ConfirmWritten(copy);
        if (_flush is null)
        {
            _flush = _journal.BeginFlush();
        }
        else if (!_flush.HasEnded)
        {
            if (_random.Chance(0.5))
                _flush.Run();
        }
        else
        {
            _flush = null;
            _journal.EndFlush();
            foreach (ShardCopy copy in _copies.OfType<ShardCopy>())
            {
                _journal.Confirm(copy);
                _promises[copy.Shard].Confirm(copy, copy.Persisted, flushed: false);
            }
        }
    }

    private void ConfirmWritten(ShardCopy copy)
    {
        _journal.ConfirmWritten(copy);
        if (_flush?.Failure is null)
            _written[copy.Shard].Confirm(copy, copy.Written, flushed: false);
    }

    private void WriteRound()
    {
        List<ShardCopy> taken = [];
        bool flush = _random.Chance(0.8), more;
        do
        {
            foreach (ShardCopy copy in _copies.OfType<ShardCopy>())
            {
                if (!_journal.Take(copy))
                    continue;
                _promises[copy.Shard].Take(copy);
                taken.Add(copy);
                if (_journal.IsFull)
                    _journal.Write(flush: false);
            }

            more = _journal.HasMore;
            _journal.Write(flush && !more);
        }
        while (more);

        foreach (ShardCopy copy in taken)
        {
            _journal.Confirm(copy);
            _promises[copy.Shard].Confirm(copy, copy.Persisted, flush);
            if (flush && copy.Persisted != copy.Log.EndOffset)
                throw new SimulationException($"Shard {copy.Shard}: all was written, and the copy is on disk up to {copy.Persisted} of {copy.Log.EndOffset}.");
        }
    }

    private void WriteCheckpoints()
    {
        foreach (int shard in _journal.WantBase())
        {
            if (_copies[shard] is not { State: CopyState.Complete } copy || _random.Chance(0.3))
                continue;
            BaseFile made = Bases.Write(_folder, copy, _random.NextId(), _random.Chance(0.5));
            if (_random.Chance(0.2))
                _late.Add(made);
            else
                Begin(copy, made);
        }
    }

    private void Begin(ShardCopy copy, BaseFile made)
    {
        _journal.Begin(copy, made);
        NoteBegun(copy);
    }

    private void NoteBegun(ShardCopy copy)
    {
        _promises[copy.Shard].Begin(copy);
        _written[copy.Shard].Begin(copy);
    }

    /// <summary>Simulates a full sync, which replaces the copy with a new one that has its applied state.</summary>
    private ShardCopy LoadAnother(ShardCopy from)
    {
        ShardCopy loaded = Make(from.Shard, _random.NextGuid());
        EpochStart[] history = [.. from.History.Starts.Where(start => start.FirstOffset <= from.Applied)];
        loaded.BeginAt(from.Applied, history);
        using SnapshotLoad load = new(loaded, new(1, from.Applied, false, from.Lineage, history), Loading);
        foreach (byte[] piece in Bases.Encode(from, packed: false))
            load.Feed(piece);
        load.Complete(load.Entries);
        loaded.Lineage = from.Lineage;
        loaded.State = CopyState.Complete;

        // The mutations that arrive with it may turn out to be uncommitted.
        if (_random.Chance(0.7))
            loaded.ApplyUpTo(from.Applied);
        _pasts[from.Shard].NextEpoch();
        return loaded;
    }

    private void Restart()
    {
        _journal.Dispose();
        _flush = null;
        bool powerWasLost = _random.Chance(0.5);
        _folder = _folder.Next(powerWasLost);
        _wasCorrupt |= !_overlaps && _random.Chance(0.2) && _folder.List().Count > 0 && _folder.Flip() is not null;
        _journal = CopyJournal.Open(_folder, Options);
        _late.Clear();
        for (int shard = 0; shard < Shards; shard++)
        {
            ShardCopy? before = _copies[shard];
            JournaledCopy? found = _journal.Found.SingleOrDefault(copy => copy.Shard == shard);
            ShardCopy? restored = found?.Restore(id => Make(shard, id ?? _random.NextGuid()), Loading);
            if (restored is not null)
                CheckRestored(restored, found!.Base?.Offset ?? 0);
            if (restored is not null && restored.Name == before?.Name && restored.CommittedSeen > before.CommittedSeen)
                throw new SimulationException($"Shard {shard}: it was committed up to {before.CommittedSeen}, and what came back takes {restored.CommittedSeen} for it.");

            if (!_wasCorrupt && (found?.Flaw ?? (_journal.Damages is [string corruption, ..] ? corruption : null)) is { } flaw)
                throw new SimulationException($"Shard {shard}: nothing was corrupted, and {flaw}.");

            // If the only record with a copy's name is corrupt, the journal reports corruption and the copy is missing.
            if (found is null ? _journal.Damages.Count == 0 : found.Flaw is null)
                _promises[shard].Check(_pasts[shard], shard, restored);
            if (!powerWasLost)
                _written[shard].Check(_pasts[shard], shard, restored);
            before?.Dispose();
            _copies[shard] = restored;
            _pasts[shard].NextEpoch();
            _promises[shard] = new Promise();
            _written[shard] = new Promise();
            if (restored is not null && found!.Flaw is null)
                _promises[shard].Restore(restored);
        }
    }

    private void CheckRestored(ShardCopy restored, long baseOffset)
    {
        if (restored.Applied > Math.Max(baseOffset, restored.CommittedSeen))
            throw new SimulationException($"Shard {restored.Shard}: it has applied {restored.Applied}, of which it knew only {restored.CommittedSeen} to be committed.");

        // Some copies continue without the backlog on disk. Others reload it piece by piece.
        for (long wanted = restored.Applied; wanted > 0 && restored.Applied % 2 == 0 && restored.Log.Reaches(wanted); wanted--)
        {
        }

        _pasts[restored.Shard].Check(restored, _pages);
    }

    private ShardCopy Make(int shard, Guid id) => new(shard, new CopyName("silo", id), _pages);
}

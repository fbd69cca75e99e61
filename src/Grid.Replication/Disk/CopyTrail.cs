using Grid.Formats.Journal;

namespace Grid.Replication.Disk;

/// <summary>
/// Rebuilds one copy's state from its journal records: the mutations after its checkpoint, and whether any are missing. Records are
/// numbered consecutively, so a copy that continues with the next number after a corrupt region has lost nothing.
/// </summary>
internal sealed class CopyTrail
{
    private const string Missing = "some of its records are missing from the journal";

    private readonly List<(long Segment, long End)> _starts = [];
    private JournalState _state;
    private JournalChain? _chain;
    private JournalChain? _whole;
    private string _lacking = "";
    private string? _suspicion;
    private long _number;
    private long _epoch;
    private long _recordVersion;

    /// <summary>Starts with a copy's first record.</summary>
    public CopyTrail(int shard, JournalState state, long segment)
    {
        Shard = shard;
        _state = state;
        _number = state.Number;
        Observe(state.Seen);
        Note(segment, state.EndOffset);
        if (state.EndOffset > state.BaseOffset || state.Lacking.Length > 0)
            Break(state.Lacking.Length > 0 ? state.Lacking : $"the journal before {CopyJournal.NameOf(segment)} is missing");
        TakeBase(state);
    }

    public int Shard { get; }

    public Guid CopyId => _state.CopyId;

    /// <summary>Notes a corrupt region that may have held records of this copy.</summary>
    public void MarkSuspect(string corruption) => _suspicion ??= corruption;

    /// <summary>Handles a state record, written at the beginning of a segment or after a change.</summary>
    public void Take(JournalState state, long segment, bool isBeginning)
    {
        Follow(state.Number, isBeginning ? _number : _number + 1);
        Observe(state.Seen);
        if (isBeginning)
            Note(segment, state.EndOffset);
        if (state.Lacking.Length > 0)
            Break(state.Lacking);
        TakeBase(state);
    }

    /// <summary>Handles a mutations record.</summary>
    public void Take(in MutationRun run, in JournalPiece piece)
    {
        Follow(run.Number, _number + 1);
        if (_chain?.Add(run, piece) == true)
            return;
        if (_chain is not null)
            Break("its mutations are not contiguous");
        _chain = new JournalChain(run.FirstOffset);
        _chain.Add(run, piece);
    }

    /// <summary>Handles a record of the epoch, record version and committed offset that the copy has seen.</summary>
    public void Take(in CopySeen seen, long number)
    {
        Follow(number, _number + 1);
        Observe(seen);
        if (_chain is not null)
            _chain.Seen = seen;
    }

    /// <summary>Returns the copy after the last record has been read.</summary>
    /// <param name="bases">The existing checkpoints, by file name.</param>
    /// <param name="folder">The journal's folder.</param>
    public JournaledCopy End(IReadOnlyDictionary<string, BaseFile> bases, IDiskFolder folder)
    {
        if (_suspicion is not null)
            Break(_suspicion);
        JournalChain chain = _lacking.Length == 0 ? _chain! : _whole!;
        BaseFile? from = null;
        if (_state.Base != BaseKind.None)
        {
            BaseFile named = new(Shard, CopyId, _state.BaseOffset, _state.BaseTag, _state.Base == BaseKind.Packed, 0);
            if (!bases.TryGetValue(named.Name, out from))
            {
                from = named;
                _lacking = $"its checkpoint {named.Name} is missing";
            }
        }

        JournalPoint end = new()
        {
            Base = from,
            End = chain.End,
            History = [.. chain.History],
            Number = _number,
            Seen = new CopySeen(_epoch, _recordVersion, Math.Min(chain.Seen.Committed, chain.End)),
        };
        JournalPlace place = new(Shard, CopyId, _state.Lineage, end) { Lacking = _lacking, OnDisk = end, LogBytes = chain.Pieces.Sum(static piece => (long)piece.Bytes) };
        foreach ((long segment, long last) in _starts)
            place.BeginSegment(segment, last);
        return new JournaledCopy(folder, place, [.. chain.Pieces], from is null || bases.ContainsKey(from.Name));
    }

    private void Follow(long number, long expected)
    {
        if (number != expected)
            Break(_suspicion ?? Missing);
        _suspicion = null;
        _number = number;
    }

    /// <summary>Records a gap. The earlier data is intact, and a later checkpoint can make the data after the gap usable.</summary>
    private void Break(string reason)
    {
        if (_lacking.Length == 0)
        {
            _lacking = reason;
            _whole = _chain;
        }

        _chain = null;
        _suspicion = null;
    }

    private void TakeBase(JournalState state)
    {
        bool follows = _chain?.End == state.EndOffset;
        if (state.Lacking.Length == 0 && (state.EndOffset == state.BaseOffset || (follows && _chain!.From <= state.BaseOffset + 1)))
        {
            _lacking = "";
            _whole = null;
            if (!follows)
                _chain = new JournalChain(state.BaseOffset + 1);
            _chain!.BeginAfter(state.BaseOffset, state.History);
        }
        else
        {
            if (_lacking.Length == 0)
                Break(Missing);
            if (_whole is null || state.BaseOffset != _state.BaseOffset || state.BaseTag != _state.BaseTag)
            {
                _whole = new JournalChain(state.BaseOffset + 1) { Seen = state.Seen with { Committed = Math.Min(state.Seen.Committed, state.BaseOffset) } };
                _whole.BeginAfter(state.BaseOffset, [.. state.History.TakeWhile(start => start.FirstOffset <= state.BaseOffset)]);
            }

            // A later checkpoint may cover the gap.
            if (_chain is null || !follows)
                _chain = new JournalChain(state.EndOffset + 1);
            _chain.Describe(state.History);
        }

        _chain.Seen = state.Seen;
        _state = state;
    }

    private void Observe(in CopySeen seen)
    {
        _epoch = Math.Max(_epoch, seen.Epoch);
        _recordVersion = Math.Max(_recordVersion, seen.RecordVersion);
    }

    private void Note(long segment, long end) => _starts.Add((segment, end));
}

using Grid.Formats.Mutations;
using Grid.Formats.Transactions;
using Grid.Replication.Log;
using Grid.Replication.Primary;
using Grid.Replication.Records;
using Grid.Replication.Sessions;
using Grid.Replication.Takeover;

namespace Grid.Tests.Simulation;

/// <content>Checks the actions of primaries: appends, commits, replies and snapshots.</content>
internal sealed partial class Oracle
{
    private bool _usesSessionReserve;

    /// <summary>The granularity at which a log is trimmed.</summary>
    private const int ChunkBytes = 64 << 10;

    public void OnTermBegins(SimPrimary primary)
    {
        long epoch = primary.Core.Epoch;
        Require(!_terms.ContainsKey(epoch), $"3: epoch {epoch} begins twice");
        Require(primary.Copy.State == Grid.Replication.Copies.CopyState.Complete, $"13: {primary.Copy.Name} became primary and is {primary.Copy.State}");
        // The primary may have been deposed while it waited for its grant to expire.
        Require(_committed.Epoch > epoch || IsAbandoned(primary.Core.Record.Lineage) || Holds(primary.Copy, _committed), $"1: {primary.Copy.Name} at {primary.Copy.Position} begins epoch {epoch} without the committed {_committed}");
        Term term = new(epoch, [.. primary.Copy.History.Starts], primary.Copy.Log.EndOffset)
        {
            LogBegan = primary.Copy.Log.FirstOffset,
            Readers = new ReaderModel(primary.Silo),
        };
        for (long offset = 1; offset <= term.End; offset++)
            term.Model.Apply(_truth[new LogPosition(term.EpochAt(offset), offset)]);
        _terms.Add(epoch, term);
    }

    /// <summary>
    /// Checks that a member takes over only if the recorded primary is no longer active, or its silo reported that it has no primary.
    /// </summary>
    public void OnTakeover(SimSilo silo, ShardRecord record, IReadOnlyCollection<PolledCopy> polled)
    {
        if (record.Primary is { } primary)
            Require(!silo.Active.Contains(primary.Silo) || polled.Any(copy => copy.Name.Silo == primary.Silo && !copy.Reigns), $"takeover: {silo.Name} takes over from {primary}, which lives and does not answer");
    }

    public void OnTermEnds(SimPrimary primary) => CheckPrimary(primary);

    /// <summary>Checks that at a handover the receiver has the whole log and no reply is outstanding.</summary>
    public void OnSurrender(SimPrimary primary, CopyName receiver)
    {
        CheckPrimary(primary);
        Term term = _terms[primary.Core.Epoch];
        term.Surrendered = true;
        CheckNoReaders(term.Epoch, "L3", "surrenders");
        Require(primary.Core.Committed == term.End, $"hand-over: epoch {term.Epoch} surrenders at {term.End}, only {primary.Core.Committed} is committed");
        if (world.Find(receiver.Silo)?.Slot(shard).Copy is { } copy && copy.Name == receiver)
            Require(Holds(copy, new LogPosition(term.EpochAt(term.End), term.End)), $"hand-over: epoch {term.Epoch} surrenders at {term.End} to {receiver}, which is at {copy.Position}");
    }

    /// <summary>Checks that nothing is appended between the seal and the surrender, unless transactions may be finishing.</summary>
    private void CheckSeal(SimPrimary primary, Term term)
    {
        ShardPrimary core = primary.Core;
        Require(!term.Surrendered, $"hand-over: epoch {term.Epoch} has surrendered and goes on");
        if (!core.IsSealed || term.SealedAt is null)
            term.SealedAtMs = primary.Now.MonotonicMs;
        term.SealedAt = core.IsSealed ? term.SealedAt ?? core.LogEnd : null;
        Require(term.SealedAt is null || term.SealedAt == core.LogEnd || world.Plan.Transactions > 0, $"hand-over: epoch {term.Epoch} is sealed at {term.SealedAt}, its log ends at {core.LogEnd}");
    }

    private void CheckPrimary(SimPrimary primary)
    {
        if (!_terms.TryGetValue(primary.Core.Epoch, out Term? term))
            return;
        Learn(primary, term);
        ShardPrimary core = primary.Core;
        Require(core.Committed >= term.Committed, $"6: committed fell from {term.Committed} to {core.Committed} in epoch {core.Epoch}");
        Require(core.Committed <= core.LogEnd, $"6: {core.Committed} is committed of a log that ends at {core.LogEnd}");
        if (core.Committed > term.Committed && primary.IsDraining)
            term.SealedAtMs = primary.Now.MonotonicMs;
        if (core.Committed > term.Committed || term.Committed == 0)
            Commit(term, core.Committed, IsAbandoned(core.Record.Lineage));
        if (core.IsDown || !primary.Copy.IsOwnedBy(primary.Token))
            return;
        if (world.Plan.Replica.ReadLeases || world.Plan.Primary.LeasedCaches is not null)
            UpdateReaders(core.Transactions, term);
        CheckRequired(core);
        CheckSeal(primary, term);
        CheckSessions(primary);
        foreach (PrimaryLink link in core.Links)
            CheckLink(primary, link);
        PrimaryOptions options = primary.Options;
        Require(primary.Copy.Log.FirstOffset <= Math.Max(core.Committed + 1, term.LogBegan), $"11: the log begins at {primary.Copy.Log.FirstOffset}, behind the committed {core.Committed}");
        long slack = ChunkBytes + (2 * world.Plan.ValueBytesMax) + 4096 + term.LastResults.Bytes;
        long uncommitted = primary.Copy.Log.BytesFrom(core.Committed + 1);
        Require(uncommitted <= options.UncommittedBytesMax + slack, $"12: {uncommitted} bytes of the log are not committed, at most {options.UncommittedBytesMax} may be");
        long logMax = options.BacklogBytesMax + options.UncommittedBytesMax + options.SyncPinBytesMax + ChunkBytes + slack;
        Require(primary.Copy.Log.Bytes <= logMax, $"12: the log holds {primary.Copy.Log.Bytes} bytes, more than {logMax}");
    }

    /// <summary>Records a commit. It must extend all earlier commits and be in the log of every later term.</summary>
    private void Commit(Term term, long committed, bool isAbandoned)
    {
        LogPosition at = new(term.EpochAt(committed), committed);
        if (committed > term.Adopted)
            CheckLeases(term.Epoch, "commits");
        term.Committed = committed;
        if (isAbandoned)
            return;
        if (committed > _committed.Offset)
        {
            Require(_committed.Offset == 0 || term.EpochAt(_committed.Offset) == _committed.Epoch, $"6: epoch {term.Epoch} commits {at} on a line without the committed {_committed}");
            _committed = at;
            NoteCommit();
        }
        else if (committed > 0)
        {
            Require(_terms[_committed.Epoch].EpochAt(committed) == at.Epoch, $"6: epoch {term.Epoch} commits {at} beside the committed {_committed}");
        }
    }

    private void CheckSessions(SimPrimary primary)
    {
        PrimaryOptions options = primary.Options;
        SessionTable table = primary.Copy.Sessions;
        RequireWithinLimit(table.Count, options.SessionsMax, options.MaxExtraSessions, "clients");
        if (world.Steps % 20 != 0)
            return;

        // A retried operation that is older than the client's newest is remembered in addition, until a newer one takes effect.
        int repeated = SimClient.MaxBatchOperations * world.Plan.OutstandingMax;
        foreach (ClientSession session in table.Sessions)
            RequireWithinLimit(session.Count, options.SessionEntriesMax + repeated, options.MaxExtraSessionEntries, "operations of a client");

        // Only a recorded reply justifies the reserve. The table then shrinks gradually.
        void RequireWithinLimit(int count, int limit, int reserve, string what)
        {
            if (count <= limit)
                return;
            _usesSessionReserve |= table.Sessions.Any(static session => session.Replies is not null);
            Require(_usesSessionReserve && count <= limit + reserve, $"12: {count} {what} are remembered, but the limit is {limit}");
        }
    }

    private void CheckRequired(ShardPrimary core)
    {
        CheckRequired(core, world.Store.Current(shard));
        foreach (ShardRecord record in world.Store.MayLand(shard))
            CheckRequired(core, record);
    }

    private void CheckRequired(ShardPrimary core, ShardRecord record)
    {
        if (record.Epoch != core.Epoch)
            return;
        IReadOnlyList<CopyName> required = core.RequiredMembers();
        foreach (CopyName member in record.InSync)
            Require(member == record.Primary || required.Contains(member), $"2: the record may hold {record}, only {string.Join(", ", required)} are required");
    }

    public void OnExecuted(SimPrimary primary)
    {
        if (_terms.TryGetValue(primary.Core.Epoch, out Term? term))
            Learn(primary, term);
    }

    /// <summary>Adds the primary's new mutations to the ground truth.</summary>
    private void Learn(SimPrimary primary, Term term)
    {
        while (term.End < primary.Copy.Log.EndOffset && primary.Copy.IsOwnedBy(primary.Token))
        {
            LogSlice slice = primary.Copy.Log.Read(term.End + 1, 64 << 10);
            ReadOnlySpan<byte> rest = slice.Bytes;
            for (int i = 0; i < slice.Count; i++)
            {
                TrueMutation mutation = TrueMutation.Of(slice.Epoch, slice.FirstOffset + i, rest);
                Require(mutation.At.Epoch == term.Epoch, $"3: {mutation.At} was appended in epoch {term.Epoch}");
                Require(_truth.TryAdd(mutation.At, mutation), $"3: {mutation.At} was appended twice");
                string? wrong = term.Model.Apply(mutation);
                Require(wrong is null, $"10: {wrong}");
                if (mutation.IsResult)
                    term.AddResult(mutation);
                rest = rest[mutation.Bytes.Length..];
            }

            term.Extend(slice.FirstOffset + slice.Count - 1);
        }
    }

    /// <summary>The log of one term, including the adopted part.</summary>
    private sealed class Term(long epoch, List<EpochStart> adopted, long end)
    {
        private readonly ShardHistory _history = new(adopted.Append(new EpochStart(epoch, end + 1)));

        public long Epoch { get; } = epoch;

        public long End { get; private set; } = end;

        /// <summary>The end of the adopted log.</summary>
        public long Adopted { get; } = end;

        /// <summary>The start of the adopted log.</summary>
        public long LogBegan { get; init; }

        public long Committed { get; set; }

        public required ReaderModel Readers { get; init; }

        /// <summary>The write-through transactions that <see cref="Readers"/> knows.</summary>
        public HashSet<TransactionId> StoredCalls { get; } = [];

        /// <summary>Whether the term was handed over.</summary>
        public bool Surrendered { get; set; }

        /// <summary>The end of the log when the primary sealed it, or null if it is not sealed.</summary>
        public long? SealedAt { get; set; }

        /// <summary>When the log was sealed, or when a draining primary last committed.</summary>
        public long SealedAtMs { get; set; }

        public PathModel Model { get; } = new() { Times = new Timeline() };

        public Timeline Times => Model.Times!;

        /// <summary>The results that the last write logged before it overtook them. They are admitted with that write.</summary>
        public (long End, long Bytes) LastResults { get; private set; }

        public void AddResult(TrueMutation result) =>
            LastResults = (result.At.Offset, result.Bytes.Length + (result.At.Offset == LastResults.End + 1 ? LastResults.Bytes : 0));

        public void Extend(long newEnd) => End = newEnd;

        public long EpochAt(long offset) => _history.EpochAt(offset);

        public IReadOnlyList<EpochStart> Starts => _history.Starts;

        public bool Holds(LogPosition position) =>
            position.Offset == 0 || (position.Offset <= End && EpochAt(position.Offset) == position.Epoch);
    }
}

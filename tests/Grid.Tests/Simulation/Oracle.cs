using System.Runtime.CompilerServices;
using System.Text;
using Grid.Formats.Collections;
using Grid.Formats.Mutations;
using Grid.Replication.Copies;
using Grid.Replication.Log;
using Grid.Replication.Records;
using Grid.Storage;
using Grid.Storage.Collections;

namespace Grid.Tests.Simulation;

/// <summary>
/// Keeps the ground truth of one shard, which is every mutation that any primary appended, and asserts the protocol's invariants after
/// every step. The numbers in failure messages identify the invariants.
/// </summary>
internal sealed partial class Oracle(World world, int shard)
{
    private readonly Dictionary<LogPosition, TrueMutation> _truth = [];
    private readonly Dictionary<long, Term> _terms = [];
    private readonly Dictionary<ShardCopy, CopyCheck> _copies = new(ReferenceEqualityComparer.Instance);
    private readonly Dictionary<ShardCopy, (PathModel Model, long To)> _models = new(ReferenceEqualityComparer.Instance);
    private LogPosition _acknowledged;
    private LogPosition _committed;
    private readonly HashSet<(int, string)> _seen = [];

    /// <summary>The number of full syncs that primaries announced.</summary>
    public int FullSyncs { get; private set; }

    /// <summary>The number of links that ended.</summary>
    public int LinksEnded { get; private set; }

    /// <summary>The newest position that was acknowledged to a client as safe.</summary>
    public LogPosition Acknowledged => _acknowledged;

    public void Check()
    {
        foreach (SimSilo silo in world.HostsOf(shard))
        {
            Slot slot = silo.Slot(shard);
            foreach (SimPrimary ghost in slot.Ghosts)
                CheckPrimary(ghost);
            if (slot.Primary is { } primary)
                CheckPrimary(primary);
            Require(slot.Primary is not { HasUnflushedItems: true }, $"12: {silo.Name} has sent items to its replicas without flushing them");
            if (slot.Copy is not { } copy)
                continue;
            CheckCopy(slot, copy);
            CheckLeasedRead(silo, slot, copy);
        }

        // The primaries come first, because they add to the ground truth.
        if (world.Plan.Replica.ReadLeases)
            CheckReadLeases();
        CheckCaches();

        CheckRecord(world.Store.Current(shard), "the record");
        foreach (ShardRecord record in world.Store.MayLand(shard))
        {
            if (record.Lineage == world.Store.Current(shard).Lineage && !IsFromDisk(world.Store.Current(shard), record))
                CheckRecord(record, "a record on its way");
        }
    }

    /// <summary>Checks that a loaded snapshot exactly matches the state at its base position.</summary>
    public void OnLoaded(ShardCopy copy) => CheckContents(copy);

    public void OnRecord(ShardRecord before, ShardRecord after)
    {
        Require(after.Epoch >= before.Epoch && after.Version == before.Version + 1, $"6: the record fell from {before} to {after}");
        Require(after.Primary is { } primary && after.Names(primary), $"13: the primary is not in the in-sync set of {after}");
        if (after.Lineage != before.Lineage && after.Unwritten)
            OnRestartedEmpty(before, after);
        else if (after.Lineage != before.Lineage)
            OnLoss(before, after);
        else if (IsFromDisk(before, after))
            OnRestored(before, after);
        else if (after.Epoch > before.Epoch && before.Epoch > 0)
            Require(after.InSync.All(before.Names), $"13: a term begins with copies that were not in sync before: {before} became {after}");
    }

    /// <summary>Checks that all copies match the ground truth and that no acknowledged write is missing.</summary>
    public void CheckEqualCopies()
    {
        foreach (SimSilo silo in world.Running)
        {
            if (silo.Slot(shard).Copy is { State: CopyState.Complete } copy)
                CheckContents(copy);
        }
    }

    private void CheckRecord(ShardRecord record, string what)
    {
        CheckDisks(record, what);
        CheckPromises(record, what);
        foreach (CopyName name in record.InSync)
        {
            if (Named(name) is not { } copy)
                continue;
            Require(copy.State == CopyState.Complete, $"13: {what} names {name}, which is {copy.State}");
            Require(Holds(copy, _acknowledged), $"1: {what} names {name} at {copy.Position}, which lacks the acknowledged write {_acknowledged}");
            Require(Holds(copy, _committed), $"1: {what} names {name} at {copy.Position}, which lacks the committed {_committed}");
        }
    }

    private void CheckCopy(Slot slot, ShardCopy copy)
    {
        if (!_copies.TryGetValue(copy, out CopyCheck? check))
        {
            _copies.Add(copy, check = new CopyCheck { VerifiedTo = copy.Log.FirstOffset - 1, AppliedAtBegin = copy.Applied });
            if (copy.State != CopyState.Loading)
                CheckContents(copy);
        }

        check.VerifiedTo = Math.Max(Math.Min(check.VerifiedTo, copy.Log.EndOffset), copy.Log.FirstOffset - 1);
        while (check.VerifiedTo < copy.Log.EndOffset)
            check.VerifiedTo = VerifyMutations(copy, check.VerifiedTo + 1);
        if (copy.Log.EndOffset > 0 && copy.State == CopyState.Complete)
            Require(IsTrue(copy.Position), $"3: {copy.Name} is at {copy.Position}, which nobody ever appended");
        if (slot.Primary is not null || IsOwnedByGhost(slot, copy))
        {
            check.AppliedAtBegin = copy.Applied;
            return;
        }

        if (copy.State == CopyState.Loading)
        {
            CheckKept(slot, copy);
            return;
        }

        if (world.Steps % 50 == 0)
            CheckContents(copy);
        CheckFreshness(slot.Silo, copy, check);
        Require(
            copy.Applied <= Math.Max(copy.CommittedSeen, check.AppliedAtBegin),
            $"5: {copy.Name} applied {copy.Applied}, has seen {copy.CommittedSeen} committed");
        if (IsAbandoned(copy.Lineage) || IsAhead(copy))
            return;
        Require(copy.CommittedSeen <= _committed.Offset, $"5: {copy.Name} saw {copy.CommittedSeen} committed, no primary is beyond {_committed}");
        if (slot.Replica is { } replica)
            CheckReplica(slot, replica);
    }

    private static bool IsOwnedByGhost(Slot slot, ShardCopy copy)
    {
        // This runs after every step, where a lambda would allocate.
        foreach (SimPrimary ghost in slot.Ghosts)
        {
            if (copy.IsOwnedBy(ghost.Token))
                return true;
        }

        return false;
    }

    private void CheckReplica(Slot slot, SimReplica replica)
    {
        if (slot.Coming is { State: CopyState.Loading } coming)
            CheckKept(slot, coming);
        ShardCopy copy = replica.Core.Copy;
        LogPosition applied = new(copy.History.EpochAt(copy.Applied), copy.Applied);
        if (replica.Core.MayServe && applied.Offset > 0)
            Require(applied.Offset <= _committed.Offset && _terms[_committed.Epoch].Holds(applied), $"5: {copy.Name} may serve reads at {applied}, only {_committed} is committed");
        if (replica.Core.Phase != Grid.Replication.Replica.ReplicaPhase.Following || replica.Core.EpochFollowed == 0)
            return;
        Require(
            replica.Core.EpochFollowed >= replica.Core.Copy.EpochSeen,
            $"1: {slot.Silo.Name} follows epoch {replica.Core.EpochFollowed} and has seen epoch {replica.Core.Copy.EpochSeen}");
        LogPosition position = replica.Core.Copy.Position;
        Term term = _terms[replica.Core.EpochFollowed];
        Require(
            term.Holds(position),
            $"4: {slot.Silo.Name} follows epoch {term.Epoch} at {position}, which is no part of that term's log");
    }

    private void CheckKept(Slot slot, ShardCopy loading)
    {
        long keptMax = world.Plan.Replica.KeptBytesMax;
        Require(loading.Log.Bytes <= keptMax, $"12: {slot.Silo.Name} keeps {loading.Log.Bytes} bytes of mutations, {keptMax} are allowed");
    }

    /// <summary>Checks that every mutation in a log has exactly the bytes that a primary appended at that position.</summary>
    private long VerifyMutations(ShardCopy copy, long from)
    {
        LogSlice slice = copy.Log.Read(from, 64 << 10);
        ReadOnlySpan<byte> rest = slice.Bytes;
        for (int i = 0; i < slice.Count; i++)
        {
            LogPosition at = new(slice.Epoch, slice.FirstOffset + i);
            Require(copy.History.EpochAt(at.Offset) == at.Epoch, $"3: {copy.Name} has {at} in its log, its history says epoch {copy.History.EpochAt(at.Offset)}");
            Require(
                _truth.TryGetValue(at, out TrueMutation? mutation) && rest.StartsWith(mutation.Bytes),
                $"3: {copy.Name} holds another mutation under {at} than the primary appended");
            rest = rest[mutation!.Bytes.Length..];
        }

        Require(rest.IsEmpty, $"3: {copy.Name} holds {rest.Length} bytes behind {slice.FirstOffset + slice.Count - 1} that belong to no mutation");

        return slice.FirstOffset + slice.Count - 1;
    }

    /// <summary>Checks that the copy's values, versions and expiries are exactly the result of its mutations.</summary>
    private void CheckContents(ShardCopy copy)
    {
        if (!world.Plan.HasOracle)
            return;
        LogPosition applied = new(copy.History.EpochAt(copy.Applied), copy.Applied);
        if (copy.Applied > 0)
            Require(IsTrue(applied), $"4: {copy.Name} applied {applied}, which nobody ever appended");
        PathModel model = Fold(copy, applied);
        _seen.Clear();
        foreach (Keyspace keyspace in copy.Store.Staging is { } staging ? [staging, .. copy.Store.Keyspaces] : copy.Store.Keyspaces)
        {
            Comparison comparison = new(copy.Store, keyspace.Id, model, _seen);
            keyspace.Scan(0, int.MaxValue, int.MaxValue, 0, comparison);
            Require(comparison.Wrong is null, $"4: {copy.Name} at {applied} has {comparison.Wrong}");
        }

        Require(_seen.Count == model.Entries.Count, $"4: {copy.Name} at {applied} has nothing for {string.Join(", ", model.Entries.Keys.Where(key => !_seen.Contains(key)).Take(5))}");
        CheckIndexes(copy, model);
        string? sessions = model.Sessions.Compare(copy.Sessions, mayEndSessions: copy.SessionBudget is not null);
        Require(sessions is null, $"4: {copy.Name} at {applied} remembers {sessions}");
        Require(
            model.Names.All(name => copy.Store.Find(name.Key)?.Name == name.Value),
            $"4: {copy.Name} at {applied} does not know the keyspaces");
    }

    /// <summary>Returns the expected state of a copy. Applied mutations are never undone, so the model is updated incrementally.</summary>
    private PathModel Fold(ShardCopy copy, LogPosition to)
    {
        if (!_models.TryGetValue(copy, out (PathModel Model, long To) folded))
            folded = (new PathModel(), 0);
        for (long offset = folded.To + 1; offset <= to.Offset; offset++)
            folded.Model.Apply(_truth[new LogPosition(_terms[to.Epoch].EpochAt(offset), offset)]);
        _models[copy] = (folded.Model, to.Offset);
        return folded.Model;
    }

    private bool IsTrue(LogPosition position) => _truth.ContainsKey(position);

    private static bool Holds(ShardCopy copy, LogPosition position) =>
        position.Offset == 0 || (copy.Log.EndOffset >= position.Offset && copy.History.EpochAt(position.Offset) == position.Epoch);

    private void Require(bool holds, [InterpolatedStringHandlerArgument(nameof(holds))] ref BrokenText broken)
    {
        if (!holds && world.Plan.HasOracle)
            throw world.Violation($"Shard {shard}, invariant {broken.Take()}.");
    }

    private sealed class CopyCheck
    {
        public long VerifiedTo;
        public long AppliedAtBegin;
        public long FreshAtMs = long.MinValue;
    }

    /// <summary>Compares a keyspace's entries with the model. It compares raw bytes for speed.</summary>
    private sealed class Comparison(ShardStore store, int keyspace, PathModel model, HashSet<(int, string)> seen) : IEntrySink
    {
        /// <summary>The first entry that differs from the model.</summary>
        public string? Wrong { get; private set; }

        public void OnEntry(ReadOnlySpan<byte> key, in EntryView entry)
        {
            (int, string) name = (keyspace, Encoding.Latin1.GetString(key));
            bool isExpected = model.Entries.TryGetValue(name, out (string Value, ulong Version, long Expiry) expected);
            ReadOnlySpan<byte> value = entry.Type == EntryType.String ? entry.Value : ElementsOf(entry);
            if (!seen.Add(name))
                Wrong ??= $"{name} twice";
            else if (!isExpected || entry.Version != expected.Version || entry.ExpiryUnixMs != expected.Expiry || !IsEqual(value, expected.Value))
                Wrong ??= $"{name} as {(Encoding.UTF8.GetString(value), entry.Version, entry.ExpiryUnixMs)}, not {(isExpected ? expected : "at all")}";
        }

        /// <summary>Only the records of transactions are not ASCII.</summary>
        private static bool IsEqual(ReadOnlySpan<byte> value, string expected) => Ascii.Equals(value, expected) || Encoding.Latin1.GetString(value) == expected;

        private byte[] ElementsOf(in EntryView entry)
        {
            OpenCollection list = store.CreateOpenCollection();
            list.Open(entry);
            List<byte> elements = [];
            for (long rank = 0; rank < list.Count; rank++)
            {
                if (rank > 0)
                    elements.Add((byte)' ');
                elements.AddRange(list.At(rank).Value);
            }

            return [.. elements];
        }
    }
}

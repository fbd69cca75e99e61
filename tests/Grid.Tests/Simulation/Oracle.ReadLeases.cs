using System.Text;
using Grid.Commands.Transactions;
using Grid.Formats.Binary;
using Grid.Formats.Mutations;
using Grid.Formats.Operations;
using Grid.Formats.Transactions;
using Grid.Replication.Copies;
using Grid.Replication.Records;
using Grid.Replication.Time;
using Grid.Replication.Transactions;
using Grid.Storage;

namespace Grid.Tests.Simulation;

/// <content>Checks the rules of src/docs/internals/replica-reads.md for every replica that holds a read lease.</content>
internal sealed partial class Oracle
{
    /// <summary>Converting between a silo's clock and the virtual time rounds by up to this much.</summary>
    private const int RoundingMs = 2;

    /// <summary>Records that a transaction has read a version, which no later read may precede.</summary>
    private void OnVersionRead(ulong version)
    {
        LogPosition at = new(EntryVersion.Epoch(version), EntryVersion.Offset(version));
        if (IsTrue(at))
            _terms[at.Epoch].Readers.Reveal(at.Offset);
    }

    /// <summary>Records what a transaction is ordered after, and what it changes, once a participant may validate it.</summary>
    private void OnValidate(SimPrimary primary, Term term, int receiver, in TransactionMessage message)
    {
        for (TransactionPart part = new(message.Body); part.MoveNext();)
            world.Oracles[receiver].OnVersionRead(part.Version);
        RunningCalls calls = primary.Core.Transactions.Calls;
        CrossShardCall? call = calls.Find(message.Id);
        if (call?.Peers.Round != message.Round)
            return;
        term.Readers.Reveal(call.FollowsOffset);
        CheckNotCached(term, call.Outcome.Changes);
        long round = message.Round;
        Hide(term, call.Outcome.Changes, () => calls.Find(call.Id) == call && call.IsPinned && call.Peers.Round == round);
    }

    /// <summary>Records the changes of the transactions that a database may commit, and ends those that have been decided.</summary>
    private static void UpdateReaders(ShardTransactions transactions, Term term)
    {
        term.Readers.Update(term.End);
        foreach (PendingCommit commit in term.Model.Transactions.PendingCommits)
        {
            if (IsUndecided() && term.StoredCalls.Add(commit.Id))
                Hide(term, commit.Changes, IsUndecided);

            bool IsUndecided() =>
                transactions.Calls.Find(commit.Id) is { Phase: CallPhase.Storing } || transactions.Coordinator.Suspended.Contains(commit.Id);
        }
    }

    private static void Hide(Term term, byte[] changes, Func<bool> isUndecided)
    {
        for (SpanReader reader = new(changes); reader.Remaining > 0;)
        {
            if (term.Model.Names.TryGetValue(KeyChange.Read(ref reader).Keyspace, out string? keyspace))
                term.Readers.Hide(keyspace, isUndecided);
        }
    }

    private static bool HoldsReadLease(ShardCopy copy, Instant now) => now.MonotonicMs < copy.ReadLease?.UntilMs;

    /// <summary>Checks that no replica reads under a lease of an epoch, or of an earlier one.</summary>
    private void CheckNoReaders(long epoch, string rule, string what)
    {
        foreach (SimSilo silo in world.HostsOf(shard))
        {
            if (silo.Slot(shard).Copy is { } copy && copy.EpochSeen <= epoch)
                Require(!HoldsReadLease(copy, world.Now(silo)), $"{rule}: {copy.Name} holds a read lease while a primary {what}");
        }
    }

    private void CheckReadLeases()
    {
        foreach (SimSilo silo in world.HostsOf(shard))
        {
            if (silo.Slot(shard).Copy is { } copy && HoldsReadLease(copy, world.Now(silo)))
                CheckReadLease(silo, copy);
        }
    }

    private void CheckReadLease(SimSilo silo, ShardCopy copy)
    {
        Instant now = world.Now(silo);
        ReadLease lease = copy.ReadLease!;
        Term term = _terms[copy.EpochSeen];
        long end = copy.Log.EndOffset;
        Require(term.Committed > term.Adopted, $"L1: {copy.Name} reads in epoch {term.Epoch}, whose barrier is not committed");
        Require(Holds(copy, _committed), $"L1: {copy.Name} reads at {copy.Position} without the committed {_committed}");
        Require(copy.Applied <= term.Committed, $"L1: {copy.Name} reads at {copy.Applied}, but only {term.Committed} is committed");
        Require(end >= term.Readers.Visible, $"X2: {copy.Name} reads at {copy.Position}, but {term.Readers.Visible} is visible");
        foreach ((string keyspace, long offset) in term.Readers.Hidden)
            Require(end >= offset || !lease.Covers(copy, keyspace, now), $"X1: {copy.Name} reads {keyspace} without a transaction's changes");

        long endMs = silo.TrueMs(lease.UntilMs);
        CheckGrantsOutlast(world.Store.Current(shard), term, endMs);
        foreach (ShardRecord record in world.Store.MayLand(shard))
            CheckGrantsOutlast(record, term, endMs);
        foreach ((string keyspace, string key) in KeysToProbe(copy, term))
            CheckReplicaRead(copy, term, keyspace, key, now);
    }

    /// <summary>Checks that each copy that could be taken over would first wait for the end of a read lease.</summary>
    private void CheckGrantsOutlast(ShardRecord record, Term term, long endMs)
    {
        foreach (CopyName name in record.Epoch == term.Epoch ? record.InSync : [])
        {
            if (Named(name) is not { } member)
                continue;
            long grantedMs = world.Find(name.Silo)!.TrueMs(Math.Max(member.GrantedUntilMs, 0));
            Require(grantedMs + RoundingMs >= endMs, $"L2: a read lease ends at {endMs}, but the grant of {name} at {grantedMs}");
        }
    }

    /// <summary>Returns the keys of the next unapplied mutation. Some steps add the keys of prepare records, and an arbitrary one.</summary>
    private IEnumerable<(string Keyspace, string Key)> KeysToProbe(ShardCopy copy, Term term)
    {
        string anyKey = world.KeyOf(shard, (int)(world.Steps / StepsPerLeasedRead % world.Plan.Keys));
        if (copy.Applied < copy.Log.EndOffset)
        {
            foreach ((int id, string key) in _truth[new LogPosition(term.EpochAt(copy.Applied + 1), copy.Applied + 1)].ChangedKeys())
            {
                if (term.Model.Names.TryGetValue(id, out string? keyspace) && keyspace != StagingKeyspace.Name)
                    yield return (keyspace, key == "" ? anyKey : key);
            }
        }

        if (world.Steps % StepsPerLeasedRead != 0)
            yield break;
        foreach (Keyspace keyspace in copy.Store.Keyspaces)
            yield return (keyspace.Name, anyKey);
        foreach ((string Keyspace, string Key) locked in term.Model.Transactions.WrittenKeysBetween(copy.Applied, copy.Log.EndOffset))
            yield return locked;
    }

    /// <summary>Reads one key at a replica, and compares the result with the ground truth.</summary>
    private void CheckReplicaRead(ShardCopy copy, Term term, string name, string key, Instant now)
    {
        byte[] bytes = Encoding.UTF8.GetBytes(key);
        _leasedReply.Truncate(0);
        if (!LeasedRead.TryBegin(copy, name, now, out Keyspace? keyspace)
            || LeasedRead.Execute(copy, keyspace, backed: null, OperationKind.Peek, bytes, KeyHash.Compute(bytes), now, _leasedReply)
            == DirectReadReader.Declined)
            return;
        SpanReader reader = new(_leasedReply.Span);
        ulong version = OperationResult.Read(ref reader).Version;
        long end = copy.Log.EndOffset;
        Require(
            !term.Times.Was(name, key, copy.Applied, end, state => state.Version != version),
            $"K1: {copy.Name} serves {name}/{key} with version {version:x}, but it changes between {copy.Applied} and {end}");
        Require(
            !term.Model.Transactions.WrittenKeysBetween(copy.Applied, end).Contains((name, key)),
            $"K2: {copy.Name} serves {name}/{key}, which a prepared transaction writes");

        // A replica learns of a jump of its primary's clock with the next lease. A real silo's expiry clock slews instead.
        bool hasJumped = world.NowMs - term.Readers.Primary.ClockJumpedAtMs <= 2 * world.Plan.Primary.LeaseMs;
        long primaryMs = world.Now(term.Readers.Primary).UnixMs;
        Require(
            hasJumped || term.Times.Was(name, key, end, end, state => state.Expiry == 0 || state.Expiry > primaryMs),
            $"K3: {copy.Name} serves {name}/{key}, which has expired on its primary's clock");
    }
}

using System.Text;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Replication.Copies;
using Grid.Replication.Time;
using Grid.Storage;

namespace Grid.Tests.Simulation;

/// <content>Checks direct reads, which bypass the primary and can therefore happen between any two steps.</content>
internal sealed partial class Oracle
{
    private const int StepsPerLeasedRead = 8;

    private readonly PooledBuffer _leasedReply = PooledBuffer.Rent(1024);

    /// <summary>Checks that a served read shows the state that is both the newest and committed.</summary>
    private void CheckLeasedRead(SimSilo silo, Slot slot, ShardCopy copy)
    {
        Instant now = world.Now(silo);
        if (now.MonotonicMs >= copy.FreshUntilMs)
            return;

        // A lost activation leaves its copy vouched for. That is safe, because the grants that it has obtained stay valid.
        if (slot.Primary is { } primary && copy.IsOwnedBy(primary.Token))
        {
            // The lease of a primary without members depends on heartbeats that have yet to arrive.
            Instant end = primary.Core.RequiredMembers().Count == 0 ? now : now with { MonotonicMs = copy.FreshUntilMs - 1 };
            Require(!primary.Core.IsDown && primary.Core.HoldsLease(end), $"20: {copy.Name} serves reads for longer than its primary has a lease");
        }

        if (world.Steps % StepsPerLeasedRead == 0)
            CheckServedKey(copy, now);
    }

    /// <summary>Reads one key under the lease, and compares the result with the ground truth.</summary>
    private void CheckServedKey(ShardCopy copy, Instant now)
    {
        Term term = _terms[copy.History.LastEpoch];
        string key = world.KeyOf(shard, (int)(world.Steps / StepsPerLeasedRead % world.Plan.Keys));
        byte[] bytes = Encoding.UTF8.GetBytes(key);
        foreach (Keyspace keyspace in copy.Store.Keyspaces)
        {
            _leasedReply.Truncate(0);
            if (LeasedRead.Execute(copy, keyspace, backed: null, OperationKind.Peek, bytes, KeyHash.Compute(bytes), now, _leasedReply)
                == DirectReadReader.Declined)
                continue;
            world.Count("LeasedRead");
            Require(term.Model.Transactions.FindLock(keyspace.Name, key, isWrite: false) is null, $"T2: {copy.Name} serves the locked {keyspace.Name}/{key}");
            SpanReader reader = new(_leasedReply.Span);
            ulong version = OperationResult.Read(ref reader).Version;
            Require(
                !term.Times.Was(keyspace.Name, key, term.Committed, term.End, state => state.Version != version),
                $"20: {copy.Name} serves {keyspace.Name}/{key} with version {version:x}, but it changed after the committed {term.Committed}");
            Require(
                term.Times.Was(keyspace.Name, key, term.End, term.End, state => state.Expiry == 0 || state.Expiry > now.UnixMs),
                $"20: {copy.Name} serves {keyspace.Name}/{key}, which has expired by its clock");
        }
    }
}

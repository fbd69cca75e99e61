using System.Text;
using Grid.Formats.Mutations;
using Grid.Replication.Copies;
using Grid.Replication.Primary;
using Grid.Replication.Records;
using Grid.Storage;

namespace Grid.Tests.Simulation;

/// <content>Checks leases and the guarantees that depend on them: a single serving primary, and the freshness of copies.</content>
internal sealed partial class Oracle
{
    private readonly HashSet<(long Epoch, CopyName Copy)> _granted = [];
    private readonly List<(long AtMs, LogPosition Committed)> _commits = [];

    public void OnGrant(long epoch, CopyName copy) => _granted.Add((epoch, copy));

    /// <summary>
    /// Checks that the in-sync set adds only copies that granted this term a lease, and drops a healthy copy only if enough others remain.
    /// </summary>
    public void OnProposal(SimPrimary primary, ShardRecord proposed)
    {
        ShardRecord before = primary.Core.Record;
        foreach (CopyName member in proposed.Members.Where(member => !before.Names(member)))
            Require(_granted.Contains((proposed.Epoch, member)), $"lease: {member} is to join and has granted nothing to epoch {proposed.Epoch}");
        int stay = proposed.Members.Count(before.Names);
        CopyName[] leaving = [.. before.Members.Where(member => !proposed.Names(member) && primary.FindsWell(member))];
        foreach (CopyName member in leaving.Where(member => primary.FindsDemoted(member.Silo)))
        {
            world.Count("DemotedMemberLeft");
            int healthy = proposed.Members.Count(other => before.Names(other) && primary.FindsWell(other));
            Require(healthy >= Math.Max(1, primary.Options.MinInSync), $"26: the demoted {member} leaves {healthy} replicas: {proposed}");
        }

        // A wanted replica that follows outside the set counts, as far as invariant 26 allows.
        int outside = primary.Core.Links.Count(link => link.Phase == LinkPhase.Online && !before.Names(link.Copy)
            && primary.FindsDemoted(link.Silo) && primary.Core.Wanted?.Contains(link.Silo) == true);
        stay += stay >= Math.Max(1, primary.Options.MinInSync) ? outside : 0;
        foreach (CopyName member in leaving.Where(member => !primary.FindsDemoted(member.Silo)))
            Require(stay >= primary.Options.Replicas, $"in-sync: {member}, which is well, is to leave {before} when only {stay} others have everything: {proposed}; replicas are wanted on {string.Join(" ", primary.Core.Wanted ?? [])}");
    }

    /// <summary>Checks that no primary of a lower epoch holds a usable lease when an epoch commits or replies.</summary>
    private void CheckLeases(long epoch, string what)
    {
        if (world.Plan.Replica.ReadLeases)
            CheckNoReaders(epoch - 1, "L2", $"of epoch {epoch} {what}");
        foreach (SimSilo silo in world.HostsOf(shard))
        {
            Slot slot = silo.Slot(shard);
            if (slot.Primary is { } primary)
                CheckLease(primary, epoch, what);
            foreach (SimPrimary ghost in slot.Ghosts)
                CheckLease(ghost, epoch, what);
            Require(
                slot.Copy is not { } copy || copy.FreshUntilMs <= world.Now(silo).MonotonicMs || copy.History.LastEpoch >= epoch,
                $"7: epoch {epoch} {what} while {silo.Name} takes its copy for as new as the shard in epoch {slot.Copy?.History.LastEpoch}");
        }
    }

    private void CheckLease(SimPrimary primary, long epoch, string what) => Require(
        primary.Core.Epoch >= epoch || primary.Core.IsDown || !primary.Copy.IsOwnedBy(primary.Token) || !primary.Core.HoldsLease(primary.Now),
        $"7: epoch {epoch} {what} while {primary.Silo.Name} holds a lease for epoch {primary.Core.Epoch}");

    private void NoteCommit()
    {
        if (_commits.Count > 0 && _commits[^1].AtMs == world.NowMs)
            _commits[^1] = (world.NowMs, _committed);
        else
            _commits.Add((world.NowMs, _committed));
    }

    /// <summary>Checks that a copy that claims to be fresh as of some time holds everything committed by that time.</summary>
    private void CheckFreshness(SimSilo silo, ShardCopy copy, CopyCheck check)
    {
        if (copy.FreshAtMs == check.FreshAtMs || copy.FreshAtMs == long.MinValue)
            return;
        check.FreshAtMs = copy.FreshAtMs;
        LogPosition due = CommittedAt(silo.TrueMs(copy.FreshAtMs) - 2);
        Require(
            due.Offset == 0 || (copy.Applied >= due.Offset && copy.History.EpochAt(due.Offset) == due.Epoch),
            $"freshness: {copy.Name} has applied {copy.Applied} and claims to be as new as the shard was {world.NowMs - silo.TrueMs(copy.FreshAtMs)} ms ago, when {due} was committed");
    }

    /// <summary>Checks that a local read returns a state that existed between the claimed freshness time and now.</summary>
    public void ReadLocally(SimSilo silo, SimReplica replica)
    {
        ShardCopy copy = replica.Core.Copy;
        if (!replica.Core.MayServe || copy.FreshAtMs == long.MinValue || copy.Applied == 0)
            return;
        world.Count("LocalRead");
        Term term = _terms[copy.History.EpochAt(copy.Applied)];
        LogPosition from = CommittedAt(silo.TrueMs(copy.FreshAtMs) - 2);
        foreach (Keyspace keyspace in copy.Store.Keyspaces)
        {
            string key = world.KeyOf(shard, world.Random.Below(world.Plan.Keys));
            byte[] bytes = Encoding.UTF8.GetBytes(key);
            long unixMs = world.Now(silo).UnixMs;
            bool found = keyspace.Lookup(bytes, KeyHash.Compute(bytes), world.Plan.Broken.HasFlag(RuntimeBug.ShowsExpiredLocally) ? 0 : unixMs, out EntryView entry) == EntryState.Live;
            ulong version = found ? entry.Version : 0;
            Require(!found || entry.ExpiryUnixMs == 0 || entry.ExpiryUnixMs > unixMs, $"freshness: {copy.Name} shows {keyspace.Name}/{key}, which has expired by its clock");
            Require(
                term.Times.Was(keyspace.Name, key, Math.Min(from.Offset, copy.Applied), copy.Applied, state => state.Version == version || (!found && state.Expiry != 0 && state.Expiry <= unixMs)),
                $"freshness: {copy.Name} shows {keyspace.Name}/{key} with version {version:x}, which it never had between {from} and {copy.Applied}");
        }
    }

    private LogPosition CommittedAt(long ms)
    {
        int low = 0, high = _commits.Count;
        while (low < high)
        {
            int middle = (low + high) / 2;
            if (_commits[middle].AtMs <= ms)
                low = middle + 1;
            else
                high = middle;
        }

        return low == 0 ? default : _commits[low - 1].Committed;
    }
}

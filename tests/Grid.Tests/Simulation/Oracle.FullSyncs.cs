using Grid.Replication.Primary;
using Grid.Replication.Replica;

namespace Grid.Tests.Simulation;

/// <content>
/// Detects full sync loops. Within a term, a silo may get another full sync only if a fault has affected it, its primary or the network
/// between them since the last one. Actions of the state machines themselves do not count as faults.
/// </content>
internal sealed partial class Oracle
{
    private readonly Dictionary<string, long> _syncedIn = [];
    private readonly HashSet<string> _faultedSilos = [];
    private readonly HashSet<string> _exempt = [];
    private readonly Dictionary<(long Epoch, string Silo), long> _budgets = [];

    /// <summary>Records a fault that may cost a silo its link or its partial load. The fault counts until the silo reattaches.</summary>
    public void NoteCause(string silo, string cause)
    {
        if (_faultedSilos.Add(silo))
            world.Note($"{silo} shard {shard} may need another full sync: {cause}");
    }

    /// <summary>Records a fault that affects the silo's own copy and every replica of a primary on that silo.</summary>
    public void NoteCause(SimSilo silo, string cause)
    {
        NoteCause(silo.Name, cause);
        if (silo.Slot(shard).Primary is null && silo.Slot(shard).Ghosts.Count == 0)
            return;
        foreach (string other in _syncedIn.Keys)
            NoteCause(other, cause);
    }

    /// <summary>Records a replica event as a cause only if it results from a silent primary or from changed settings.</summary>
    public void NoteCause(SimSilo silo, ReplicaEvent what, string details)
    {
        if (what is ReplicaEvent.LoadStalled or ReplicaEvent.SettingsChanged || details.StartsWith("the primary is not responding", StringComparison.Ordinal))
            NoteCause(silo.Name, $"{what}: {details}");
    }

    /// <summary>Records a link that the primary ended, unless the replica reattached or sent an impossible acknowledgement.</summary>
    private void NoteCause(SimPrimary primary, PrimaryEvent what, string silo, string details)
    {
        if (what == PrimaryEvent.LinkEnded && details != "the replica reattached" && !details.StartsWith("it acknowledged", StringComparison.Ordinal))
            NoteCause(silo, details);
        if (what == PrimaryEvent.SnapshotJoined)
            OnFullSync(primary, silo);
    }

    /// <summary>Records an attach. Earlier faults justify this attach but no later one.</summary>
    private void NoteAttached(string silo)
    {
        if (_faultedSilos.Remove(silo))
            _exempt.Add(silo);
    }

    private void OnFullSync(SimPrimary primary, string silo)
    {
        long epoch = primary.Core.Epoch;
        Require(
            _syncedIn.GetValueOrDefault(silo) != epoch || _exempt.Remove(silo) || _faultedSilos.Contains(silo),
            $"full syncs: {silo} gets one more in epoch {epoch}, and nothing has befallen it since the attach that the last one was for");
        _syncedIn[silo] = epoch;
    }

    /// <summary>A silo that has left or is suspended starts again with the initial budget.</summary>
    public void ForgetBudgetsExcept(long epoch, HashSet<string> working)
    {
        foreach ((long Epoch, string Silo) link in _budgets.Keys)
        {
            if (link.Epoch == epoch && !working.Contains(link.Silo))
                _budgets.Remove(link);
        }
    }

    /// <summary>Checks that a replica that overruns its pinned log budget gets twice the budget next time, up to the maximum.</summary>
    private void NoteBudget(SimPrimary primary, PrimaryEvent what, string silo)
    {
        ShardPrimary core = primary.Core;
        if (what == PrimaryEvent.InSyncChanged)
        {
            foreach (string member in core.Record.Members.Select(member => member.Silo))
                _budgets.Remove((core.Epoch, member));
        }

        if (what is not (PrimaryEvent.PinOverrun or PrimaryEvent.CannotKeepUp))
            return;
        long budget = BudgetOf(primary, silo);
        long pinned = primary.Copy.Log.BytesFrom(core.Links.First(link => link.Silo == silo).NextOffset);
        Require(pinned > budget, $"links: {silo} pins {pinned} bytes of log and is dropped for it, it may pin {budget}");
        _budgets[(core.Epoch, silo)] = Math.Min(2 * budget, Math.Max(budget, primary.Options.SyncPinBytesMax));
    }

    private long BudgetOf(SimPrimary primary, string silo) => _budgets.GetValueOrDefault((primary.Core.Epoch, silo), primary.Options.SyncPinBytes);

    /// <summary>
    /// Checks that a write is rejected for lack of capacity only while uncommitted data fills it and no lagging replica holds the log back.
    /// </summary>
    private void CheckRefusal(SimPrimary primary, WireBatch call, string? reason)
    {
        ShardPrimary core = primary.Core;
        long uncommitted = primary.Copy.Log.BytesFrom(core.Committed + 1);
        Require(
            primary.IsDraining || uncommitted > primary.Options.UncommittedBytesMax,
            $"12: {call} is refused ({reason}) while {uncommitted} bytes are uncommitted, {primary.Options.UncommittedBytesMax} may be");
        foreach (PrimaryLink link in core.Links.Where(link => link.Pins && !core.RequiredMembers().Contains(link.Copy)))
        {
            long pinned = primary.Copy.Log.BytesFrom(link.NextOffset);
            Require(pinned <= BudgetOf(primary, link.Silo), $"12: {call} is refused while {link.Silo}, which is not in sync, pins {pinned} bytes of log");
        }
    }
}

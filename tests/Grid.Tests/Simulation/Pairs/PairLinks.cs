using Grid.Formats.Buffers;
using Grid.Formats.Links;
using Grid.Node.Pairs;
using Grid.Replication.Records;
using Grid.Replication.Replica;

namespace Grid.Tests.Simulation.Pairs;

/// <summary>A primary's shared links, on its silo's real lines.</summary>
internal sealed class PairLinks(SimPrimary primary, SimPairs pairs)
{
    private readonly Dictionary<string, (long Attach, CommandLink Link)> _links = [];
    private int _expectedTurns;
    private bool _isLost;

    public PairFlush Flush => pairs.Sender.FlushOf(primary.Copy.Shard);

    public bool IsOpen(string silo, long attach) => _links.GetValueOrDefault(silo).Attach == attach;

    public void Open(string silo, long attach) =>
        _links.Add(silo, (attach, pairs.Sender.Open(silo, primary.Copy.Shard, reason => OnRefused(silo, attach, reason))));

    public void Send(string silo, long attach, PooledBuffer item)
    {
        World world = primary.Silo.World;
        if (world.Find(silo)?.Slot(primary.Copy.Shard).Replica?.Core is { Phase: ReplicaPhase.Loading } core && core.AttachNumber == attach)
            world.Fail($"Invariant 25: shard {primary.Copy.Shard} uses the shared link to {silo} while that replica loads.");
        if (item.Span[1] == (byte)LinkItemKind.PackedMutations)
            world.Count("SharedPackedItem");
        primary.Host.NoteSending(_links[silo].Link.SendAsync(item), silo, attach);
    }

    /// <summary>Checks that a proposed record adds only replicas that are on the shared link.</summary>
    public void CheckNewMembers(ShardRecord proposed)
    {
        foreach (CopyName member in proposed.Members.Except(primary.Core.Record.Members).Where(member => !_links.ContainsKey(member.Silo)))
            primary.Silo.World.Fail($"Invariant 25: commits of shard {primary.Copy.Shard} wait for {member} before its handoff.");
    }

    public void Close(string silo)
    {
        if (_links.Remove(silo, out (long Attach, CommandLink Link) open))
            pairs.Sender.Close(open.Link);
    }

    public bool TrySendLater(Action send)
    {
        long joinedAtUs = primary.Silo.World.NowUs;
        Flush.Group.Join(SendUnlessLost);
        return true;

        void SendUnlessLost()
        {
            if (_isLost)
                return;
            if (primary.Silo.World.NowUs > joinedAtUs)
                primary.Silo.World.Count("GroupCommit");
            send();
        }
    }

    public bool ExpectTurn()
    {
        bool isExpected = Flush.ExpectTurn();
        _expectedTurns += isExpected ? 1 : 0;
        return isExpected;
    }

    public void EndTurn()
    {
        _expectedTurns--;
        Flush.EndTurn();
    }

    /// <summary>Releases the lines from a lost activation, whose remaining turns never run.</summary>
    public void CloseAll()
    {
        _isLost = true;
        foreach (string silo in _links.Keys.ToArray())
            Close(silo);
        while (_expectedTurns > 0)
            EndTurn();
    }

    private void OnRefused(string silo, long attach, string reason)
    {
        World world = primary.Silo.World;
        int shard = primary.Copy.Shard;
        world.Count("ItemRefused");
        if (world.Find(silo)?.Slot(shard).Replica is { OwnsCopy: true } replica && replica.Core.AttachNumber == attach)
            world.Fail($"Invariant 23: the link of shard {shard} to {silo} ends although its replica accepts items: {reason}.");
        primary.Host.FailLink(silo, attach, reason);
    }
}

using Grid.Formats.Buffers;
using Grid.Node.Pairs;

namespace Grid.Tests.Simulation.Pairs;

/// <summary>The command streams of a primary on its silo's real lines.</summary>
internal sealed class PairLinks(SimPrimary primary, SimPairs pairs)
{
    private readonly Dictionary<string, (long Attach, CommandLink Link)> _links = [];
    private int _expectedTurns;

    public bool IsOpen(string silo, long attach) => _links.GetValueOrDefault(silo).Attach == attach;

    public void Send(string silo, long attach, PooledBuffer item)
    {
        if (!IsOpen(silo, attach))
        {
            Close(silo);
            _links[silo] = (attach, pairs.Sender.Open(silo, primary.Copy.Shard, reason => OnRefused(silo, attach, reason)));
        }

        primary.Host.NoteSending(_links[silo].Link.SendAsync(item), silo, attach);
    }

    public void Close(string silo)
    {
        if (_links.Remove(silo, out (long Attach, CommandLink Link) open))
            pairs.Sender.Close(open.Link);
    }

    public bool ExpectTurn()
    {
        bool isExpected = pairs.Flush.ExpectTurn();
        _expectedTurns += isExpected ? 1 : 0;
        return isExpected;
    }

    public void EndTurn()
    {
        _expectedTurns--;
        pairs.Flush.EndTurn();
    }

    /// <summary>Releases the lines from a lost activation, whose remaining turns never run.</summary>
    public void CloseAll()
    {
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

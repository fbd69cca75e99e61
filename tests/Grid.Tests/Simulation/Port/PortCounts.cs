using System.Globalization;
using Grid.Core.Tests.Commands;
using Grid.Histories;

namespace Grid.Tests.Simulation.Port;

/// <summary>Counters that are read far more often than they are raised, so that the ports cache them (P9).</summary>
internal sealed class PortCounts(World world, SimRandom random)
{
    /// <summary>The highest number of each shard's counter that any client has received.</summary>
    private readonly long[] _seen = new long[world.Plan.Shards];
    private string? _violation;

    /// <summary>Sends gets, one of which sometimes follows an increment.</summary>
    public void Start(PortConnection connection)
    {
        int shard = random.Below(_seen.Length);
        string key = world.KeyOf(shard, "count");
        long least = _seen[shard];
        for (int commands = random.Between(1, 3); commands > 0; commands--)
        {
            if (random.Chance(0.05))
                connection.Send(["INCR", key], OnReply);
            connection.Send(["GET", key], OnReply);
        }

        void OnReply(Reply? reply)
        {
            if (connection.OutcomeOf(reply) != HistoryOutcome.Done)
                return;
            long number = reply!.Text is { } text ? long.Parse(text, CultureInfo.InvariantCulture) : 0;
            if (number < least)
                _violation ??= $"Invariant P9: {connection.Port.Silo.Name} returns {number} for {key} after {least}, at {world.NowMs} ms.";
            least = number;
            _seen[shard] = Math.Max(_seen[shard], number);
        }
    }

    public void Check()
    {
        if (_violation is not null)
            throw world.Violation(_violation);
    }
}

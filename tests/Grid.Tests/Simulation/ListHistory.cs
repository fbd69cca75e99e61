using System.Globalization;
using Grid.Histories;
using Grid.Histories.Transactions;

namespace Grid.Tests.Simulation;

/// <summary>
/// The lists of <see cref="ListWorkload"/> and the transactions of all clients on them, which must be strictly serializable. Each shard has
/// a few active lists, and half of them are stored as strings, which have direct reads.
/// </summary>
internal sealed class ListHistory(World world)
{
    public const string Keyspace = "lists";
    public const int ListsPerShard = 4;

    private const int AppendsPerList = 12;

    private readonly int[,] _appends = new int[world.Plan.Shards, ListsPerShard];
    private readonly Dictionary<string, int> _shards = [];
    private readonly List<(SimCall Call, ListStep[] Steps)> _calls = [];

    public static bool IsString(string key) => key[0] == 's';

    /// <summary>Gives a read its result. In both representations, each element ends with a comma.</summary>
    public static ListStep Read(string key, string? text) => ListStep.Read(
        key, [.. (text ?? "").Split(',', StringSplitOptions.RemoveEmptyEntries).Select(static one => long.Parse(one, CultureInfo.InvariantCulture))]);

    public int ShardOf(string key) => _shards[key];

    /// <summary>Creates a step on an active list. Those with even numbers are strings.</summary>
    public ListStep NextStep(int shard, int list, bool appends)
    {
        string key = world.KeyOf(shard, $"{(list % 2 == 0 ? 's' : 'l')}{list}.{_appends[shard, list] / AppendsPerList}");
        _shards[key] = shard;
        return appends ? ListStep.Append(key, ++_appends[shard, list]) : ListStep.Read(key);
    }

    /// <summary>Records a call that has begun. The caller replaces the reads with their results.</summary>
    public void Add(SimCall call, ListStep[] steps) => _calls.Add((call, steps));

    /// <summary>Checks the transactions and the final state of all lists.</summary>
    public void Check()
    {
        // A power failure can undo a write that a read has seen. A persisted write waits for everything that it has read.
        bool trustsReads = !world.Oracles.Any(static oracle => oracle.HasHoles);
        List<ListTransaction> history = [.. _calls
            .Where(one => one.Call.IsWrite || trustsReads)
            .Select(static one => new ListTransaction(
                $"call {one.Call.Client}:{one.Call.Id}", one.Call.StartedAtUs, one.Call.EndedAtUs, one.Call.Outcome!.Value, one.Steps))];
        ListStep[] final = [.. _shards.Select(list => Read(list.Key, world.Oracles[list.Value].CommittedModel.ValueOf(Keyspace, list.Key)))];
        history.Add(new ListTransaction("the final state", world.NowUs + 1, world.NowUs + 1, HistoryOutcome.Done, final));
        if (SerializabilityChecker.Check(history) is [var anomaly, ..])
            throw world.Violation($"Strict serializability: {anomaly}");
        world.Count("ListsChecked");
    }
}

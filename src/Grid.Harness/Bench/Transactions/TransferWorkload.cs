namespace Grid.Harness.Bench.Transactions;

/// <summary>Chooses the two accounts of a transfer.</summary>
internal delegate (int From, int To) AccountPicker(Random random, int accounts);

/// <summary>A row of <c>grid bench transactions</c>.</summary>
/// <param name="Name">The name for <c>--row</c>.</param>
/// <param name="Description">The name in the table.</param>
/// <param name="Pick">Chooses the accounts.</param>
/// <param name="Goals">The intended ratio of Grid's throughput to that of each other contender, by its name.</param>
internal sealed record TransferWorkload(string Name, string Description, AccountPicker Pick, IReadOnlyDictionary<string, double> Goals)
{
    /// <summary>The number of consecutive accounts that have the same hash tag in Grid.</summary>
    public const int GroupSize = 100;

    public const int HotAccounts = 10;

    /// <summary>The contender that transfers between accounts of one group.</summary>
    public const string OneShard = "grid, one shard";

    /// <summary>The contender that sets one key instead of making a transfer.</summary>
    public const string PlainSet = "grid, set";

    public static IReadOnlyList<TransferWorkload> All { get; } =
    [
        new("random", "random accounts", PickAny, new Dictionary<string, double> { [OneShard] = 0.25, ["postgresql"] = 3, ["orleans"] = 10 }),
        new("equal", "random, p50 of 5 ms", PickAny, new Dictionary<string, double>()) { MedianLatency = TimeSpan.FromMilliseconds(5) },
        new("single", "one at a time", PickAny, new Dictionary<string, double> { [PlainSet] = 1 / 2.5, ["postgresql"] = 1.5 })
        {
            IsSequential = true,
        },
        new("hot", "ten hot accounts", PickHot, new Dictionary<string, double> { ["postgresql"] = 1 }),
    ];

    /// <summary>Whether only one call is in flight.</summary>
    public bool IsSequential { get; private init; }

    /// <summary>The latency at which the systems are compared, or null to compare their highest throughput.</summary>
    public TimeSpan? MedianLatency { get; private init; }

    public static (int From, int To) PickInGroup(Random random, int accounts)
    {
        int first = random.Next(accounts / GroupSize) * GroupSize;
        (int from, int to) = PickAny(random, GroupSize);
        return (first + from, first + to);
    }

    private static (int From, int To) PickAny(Random random, int accounts)
    {
        int from = random.Next(accounts);
        return (from, (from + random.Next(1, accounts)) % accounts);
    }

    private static (int From, int To) PickHot(Random random, int accounts)
    {
        (int from, int to) = PickAny(random, HotAccounts);
        return (from * GroupSize, to * GroupSize);
    }
}

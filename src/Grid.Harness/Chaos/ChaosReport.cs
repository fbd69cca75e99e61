using Grid.Harness.Chaos.BackingStores;
using Grid.Harness.Chaos.Delivery;
using Grid.Histories;

namespace Grid.Harness.Chaos;

/// <summary>The result of one chaos round. This is also the JSON output.</summary>
internal sealed record ChaosReport
{
    /// <summary>The seed of this round.</summary>
    public int Seed { get; init; }

    /// <summary>Whether the round passes only if the checker detects lost writes.</summary>
    public bool MustLose { get; init; }

    /// <summary>The injected faults in order, with the recovery time if the round waited for recovery.</summary>
    public IReadOnlyList<string> Faults { get; init; } = [];

    /// <summary>The number of demotions of slow silos that the status has shown.</summary>
    public int Demotions { get; init; }

    /// <summary>The number of calls with each outcome.</summary>
    public IReadOnlyDictionary<string, int> Outcomes { get; init; } = new Dictionary<string, int>();

    /// <summary>The longest call, in milliseconds.</summary>
    public double LongestMs { get; init; }

    /// <summary>The number of the calls that are reads of embedded applications.</summary>
    public int EmbeddedReads { get; init; }

    /// <summary>The number of those reads that a replica in the application's process answered.</summary>
    public long ReplicaReads { get; init; }

    /// <summary>The number of keys whose histories were checked.</summary>
    public int Keys { get; init; }

    /// <summary>
    /// The number of keys whose histories are not linearizable, because of a lost write, an incorrect read, or a rejected write that took
    /// effect.
    /// </summary>
    public int Violated { get; init; }

    /// <summary>The number of keys whose histories were too complex to check.</summary>
    public int GaveUp { get; init; }

    /// <summary>The number of acknowledged flood writes.</summary>
    public long FloodWrites { get; init; }

    /// <summary>The number of flood calls that failed or have an unknown outcome.</summary>
    public long FloodFailed { get; init; }

    /// <summary>The flood reads that returned an impossible value, which indicates a lost write.</summary>
    public IReadOnlyList<string> FloodWrong { get; init; } = [];

    /// <summary>The number of atomic transfers that succeeded.</summary>
    public long Transfers { get; init; }

    /// <summary>The number of elements that were popped from queues.</summary>
    public long Pops { get; init; }

    /// <summary>The banks whose money was not conserved, and the queues whose elements were not popped exactly once.</summary>
    public IReadOnlyList<string> AtomicViolations { get; init; } = [];

    /// <summary>The number of successful transactions on lists, for each API.</summary>
    public IReadOnlyDictionary<string, int> Transactions { get; init; } = new Dictionary<string, int>();

    /// <summary>The counterexamples to the strict serializability of those transactions.</summary>
    public IReadOnlyList<string> TransactionAnomalies { get; init; } = [];

    /// <summary>The number of lists whose order was checked after a burst of calls that were not awaited.</summary>
    public long OrderedLists { get; init; }

    /// <summary>The lists whose calls did not take effect in the order in which they were started.</summary>
    public IReadOnlyList<string> OrderViolations { get; init; } = [];

    /// <summary>The number of calls without effect that were in flight together with a write of their key.</summary>
    public long RetryPairs { get; init; }

    /// <summary>Those of them that saw the later write, or that failed although a retry was possible.</summary>
    public IReadOnlyList<string> RetryViolations { get; init; } = [];

    /// <summary>The number of calls that were refused or have an unknown outcome, for each workload.</summary>
    public IReadOnlyDictionary<string, long> FailedCalls { get; init; } = new Dictionary<string, long>();

    /// <summary>The number of native consumers that waited for an element until they canceled or timed out.</summary>
    public int NativeConsumers { get; init; }

    /// <summary>The number of consumers on the Redis port that waited for an element and disconnected.</summary>
    public int RedisConsumers { get; init; }

    /// <summary>The queues that lost an element to a consumer that had left.</summary>
    public IReadOnlyList<string> ConsumerViolations { get; init; } = [];

    /// <summary>The numbered events, which went through durable streams.</summary>
    public DeliveryReport Events { get; init; } = DeliveryReport.Empty;

    /// <summary>The numbered jobs, which went through work queues.</summary>
    public DeliveryReport Jobs { get; init; } = DeliveryReport.Empty;

    /// <summary>The results of the keyspaces that have a database behind them.</summary>
    public IReadOnlyList<RowReport> Rows { get; init; } = [];

    /// <summary>The number of shards whose copies differ at the end.</summary>
    public int Differing { get; init; }

    /// <summary>The number of shards without a primary at the end.</summary>
    public int Unavailable { get; init; }

    /// <summary>The exceptions that the client's contract does not allow.</summary>
    public IReadOnlyList<string> Unexpected { get; init; } = [];

    /// <summary>Any other problem, or null.</summary>
    public string? Problem { get; init; }

    /// <summary>The directory with the evidence, or null if the round passed.</summary>
    public string? Evidence { get; init; }

    /// <summary>
    /// Whether the round passed. With <see cref="MustLose"/>, the checker must have found a violation and no other problem.
    /// </summary>
    public bool IsGood => Violated > 0 == MustLose && GaveUp == 0 && Differing == 0 && Problem is null && TransactionAnomalies.Count == 0
        && Unavailable == 0 && Unexpected.Count == 0
        && (MustLose || RetryViolations.Count == 0)
        && Events.Violations.Count + Jobs.Violations.Count == 0
        && (MustLose || Rows.All(static keyspace => keyspace.Violations.Count == 0))
        && (MustLose || FloodWrong.Count + AtomicViolations.Count + OrderViolations.Count + ConsumerViolations.Count == 0);

    /// <summary>Counts the calls with each outcome.</summary>
    public static IReadOnlyDictionary<string, int> Count(History history) => history.Operations
        .GroupBy(static operation => HistoryText.NameOf(operation.Outcome))
        .OrderBy(static group => group.Key, StringComparer.Ordinal)
        .ToDictionary(static group => group.Key, static group => group.Count());
}

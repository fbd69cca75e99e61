using Grid.Client;
using Grid.Histories;

namespace Grid.Harness.Chaos.Load;

/// <summary>The atomic transfers and queue operations of a round, on groups of keys. Every other group has no hash tag.</summary>
internal sealed class AtomicLoad : IAsyncDisposable
{
    private const int Groups = 24;
    private const int CallersPerClient = 4;

    /// <summary>This load's rate is that of the recorded calls divided by this.</summary>
    private const int RateDivisor = 5;

    private readonly PacedCallers _callers = new();
    private readonly AtomicGroup[] _groups;

    /// <summary>Starts the callers.</summary>
    public AtomicLoad(IReadOnlyList<HarnessClient> clients, string keyspace, ChaosOptions options, RoundPlan plan)
    {
        _groups = [.. Enumerable.Range(0, Groups).Select(number => number % 2 == 0
            ? new AtomicGroup(keyspace, number, hasHashTag: true, plan.Durability)
            : new AtomicGroup(keyspace, number, hasHashTag: false, plan.CrossShardDurability))];
        _callers.Start(clients.Count * CallersPerClient, (double)options.Rate / RateDivisor, unchecked(plan.Seed * 104_729), (caller, random) =>
            _groups[random.Next(Groups)].CallAsync(clients[caller % clients.Count].Grid, random));
    }

    /// <summary>The number of transfers that succeeded.</summary>
    public long Transfers => _groups.Sum(static group => group.Bank.Acknowledged);

    /// <summary>The number of popped elements.</summary>
    public long Pops => _groups.Sum(static group => group.Queue.Popped.Count);

    /// <summary>The exceptions that the client's contract does not allow.</summary>
    public IEnumerable<string> Unexpected => _groups.SelectMany(static group => group.Unexpected).Distinct();

    /// <inheritdoc cref="PacedCallers.Failed"/>
    public long Failed => _groups.Sum(static group => group.Failed);

    /// <summary>The violated invariants. Call <see cref="FinishAsync"/> first.</summary>
    public IReadOnlyList<string> Violations =>
        [.. _groups.SelectMany(static group => AtomicChecker.Check(group.Bank).Concat(AtomicChecker.Check(group.Queue)))];

    /// <summary>Stops the callers after their current calls.</summary>
    /// <returns>Null, or a description of hung calls.</returns>
    public Task<string?> StopAsync() => _callers.StopAsync("a transfer or queue operation");

    /// <summary>Reads the final state after the callers have stopped.</summary>
    /// <param name="grid">The client to use.</param>
    /// <param name="tries">The maximum attempts for each group.</param>
    /// <returns>The number of groups that could not be read.</returns>
    public async Task<int> FinishAsync(IGrid grid, int tries)
    {
        bool[] finished = await Task.WhenAll(_groups.Select(async group =>
        {
            for (int i = 0; i < tries; i++)
            {
                if (await group.TryFinishAsync(grid))
                    return true;
            }

            return false;
        }));
        return finished.Count(static isFinished => !isFinished);
    }

    public ValueTask DisposeAsync() => _callers.DisposeAsync();
}

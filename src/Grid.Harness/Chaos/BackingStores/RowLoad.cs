using Grid.Client;
using Grid.Harness.Chaos.Load;
using Grid.Harness.Databases;

namespace Grid.Harness.Chaos.BackingStores;

/// <summary>A round's calls to the keyspaces that write behind and through. Two thirds of the callers write behind.</summary>
internal sealed class RowLoad : IAsyncDisposable
{
    private const int CallerCount = 48;
    private static readonly TimeSpan FinishTimeout = TimeSpan.FromMinutes(2);
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(200);

    private readonly PacedCallers _paced = new();
    private readonly RowCaller[] _callers;

    /// <summary>Starts the callers, unless the run has no database.</summary>
    public RowLoad(IReadOnlyList<HarnessClient> clients, HarnessDatabase? database, int round, ChaosOptions options, RoundPlan plan)
    {
        _callers = database is null ? [] : [.. Enumerable.Range(0, CallerCount).Select(CreateCaller)];
        _paced.Start(_callers.Length, options.DatabaseCalls, unchecked(plan.Seed * 32_452_843), (one, random) => _callers[one].StepAsync(random));

        RowCaller CreateCaller(int number)
        {
            string name = number < CallerCount * 2 / 3 ? HarnessDatabase.WriteBehind : HarnessDatabase.WriteThrough;
            IGrid grid = clients[number % clients.Count].Grid;
            IKeyspace<long, Item> keyspace = grid.GetKeyspace<long, Item>(name, new KeyspaceOptions { Durability = plan.Durability });
            return new RowCaller(keyspace, database, _paced, firstKey: (((long)round * CallerCount) + number) * RowCaller.Keys);
        }
    }

    /// <inheritdoc cref="PacedCallers.Unexpected"/>
    public IEnumerable<string> Unexpected => _paced.Unexpected;

    /// <summary>The result of each keyspace. It is complete after <see cref="FinishAsync"/>.</summary>
    public IReadOnlyList<RowReport> Reports =>
    [
        .. _callers.GroupBy(static caller => caller.Keyspace.Name, static (name, callers) => new RowReport(
            name,
            callers.Sum(static caller => caller.Acknowledged),
            callers.Sum(static caller => caller.Failed),
            callers.Sum(static caller => caller.Reads),
            callers.Sum(static caller => caller.RowsCompared),
            [.. callers.SelectMany(static caller => caller.Violations)])),
    ];

    /// <returns>Null, or a description of hung calls.</returns>
    public Task<string?> StopAsync() => _paced.StopAsync("a call to a keyspace with a backing store");

    /// <summary>Flushes the keyspaces after the callers have stopped, and compares every row with Grid's value.</summary>
    /// <returns>Null, or the reason why the rows could not be compared.</returns>
    public async Task<string?> FinishAsync(CancellationToken cancellation)
    {
        using CancellationTokenSource deadline = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        deadline.CancelAfter(FinishTimeout);
        for (int next = 0; next < _callers.Length;)
        {
            try
            {
                await _callers[next].Keyspace.FlushAsync(deadline.Token);
                await _callers[next].CompareAsync(deadline.Token);
                next++;
            }
            catch (Exception failure) when (failure is GridException || RowCaller.IsOutage(failure))
            {
                // The pools still have connections to a server that has restarted.
                await Task.Delay(RetryDelay, cancellation);
                if (deadline.IsCancellationRequested || failure is GridCommandException)
                    return $"keyspace {_callers[next].Keyspace.Name} cannot be flushed and compared: {failure.Message}";
            }
        }

        return null;
    }

    public ValueTask DisposeAsync() => _paced.DisposeAsync();
}

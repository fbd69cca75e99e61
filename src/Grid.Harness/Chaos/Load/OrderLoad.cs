using System.Collections.Concurrent;
using Grid.Client;
using Grid.Histories;

namespace Grid.Harness.Chaos.Load;

/// <summary>
/// Bursts of calls that are not awaited: batches that append to two lists, appends to one list, clears, and finally reads. Each burst has
/// three new lists in one shard, two in its caller's own keyspace and one in a shared keyspace.
/// </summary>
internal sealed class OrderLoad : IAsyncDisposable
{
    private const int CallersPerClient = 2;
    private const int CallsPerBurst = 8;
    private const int MaxViolations = 20;

    /// <summary>The rate of bursts is that of the recorded calls divided by this.</summary>
    private const double RateDivisor = 80;

    private readonly PacedCallers _callers = new();
    private readonly ConcurrentQueue<string> _violations = [];
    private readonly CallOptions _options;
    private long _bursts, _checked;

    /// <summary>Starts the callers.</summary>
    public OrderLoad(IReadOnlyList<HarnessClient> clients, string keyspace, ChaosOptions options, RoundPlan plan)
    {
        _options = new CallOptions { Durability = plan.Durability };
        _callers.Start(clients.Count * CallersPerClient, options.Rate / RateDivisor, unchecked(plan.Seed * 15_485_863), (caller, random) =>
        {
            IGrid grid = clients[caller % clients.Count].Grid;
            return BurstAsync(grid.GetKeyspace($"{keyspace}-{caller}"), grid.GetKeyspace(keyspace), random);
        });
    }

    /// <summary>The number of lists whose order was checked.</summary>
    public long Checked => Interlocked.Read(ref _checked);

    public IReadOnlyList<string> Violations => [.. _violations];

    /// <inheritdoc cref="PacedCallers.Unexpected"/>
    public IEnumerable<string> Unexpected => _callers.Unexpected;

    /// <inheritdoc cref="PacedCallers.Failed"/>
    public long Failed => _callers.Failed;

    /// <returns>Null, or a description of hung calls.</returns>
    public Task<string?> StopAsync() => _callers.StopAsync("a burst of calls");

    public ValueTask DisposeAsync() => _callers.DisposeAsync();

    private async Task BurstAsync(IKeyspace own, IKeyspace shared, Random random)
    {
        long tag = Interlocked.Increment(ref _bursts);
        GridList<long>[] lists = [own.GetList<long>($"{{{tag}}}a"), own.GetList<long>($"{{{tag}}}b"), shared.GetList<long>($"{{{tag}}}c")];
        List<StartedCall> calls = [];
        for (long number = 1; number <= CallsPerBurst; number++)
        {
            calls.Add(Start(number, own, lists, random));

            // A pause spreads the burst over several requests.
            if (random.Next(3) == 0)
                await Task.Delay(random.Next(20)).ConfigureAwait(false);
        }

        Task<long[]>[] reads = [.. lists.Select(static list => list.RangeAsync().AsTask())];
        await Task.WhenAll(calls.Select(static call => call.Outcome)).ConfigureAwait(false);
        foreach ((GridList<long> list, Task<long[]> read) in lists.Zip(reads))
        {
            if (await _callers.OutcomeAsync(read).ConfigureAwait(false) == HistoryOutcome.Done)
                Check(list, calls, await read.ConfigureAwait(false));
        }
    }

    private StartedCall Start(long number, IKeyspace own, GridList<long>[] lists, Random random)
    {
        if (random.Next(100) == 0)
            return new StartedCall(number, IsClear: true, lists[..2], _callers.OutcomeAsync(own.ClearAsync(_options).AsTask()));
        GridList<long>[] chosen = [.. lists.OrderBy(_ => random.Next()).Take(random.Next(1, 3))];
        if (chosen is [var only])
            return new StartedCall(number, IsClear: false, chosen, _callers.OutcomeAsync(only.PushAsync(number, options: _options).AsTask()));
        GridBatch batch = new();
        foreach (GridList<long> list in chosen)
            batch.Add(list, inBatch => inBatch.PushAsync(number));
        return new StartedCall(number, IsClear: false, chosen, _callers.OutcomeAsync(batch.ExecuteAsync(_options).AsTask()));
    }

    private void Check(GridList<long> list, List<StartedCall> calls, long[] elements)
    {
        Interlocked.Increment(ref _checked);
        OrderedCall[] own = [.. calls.Where(call => call.Lists.Contains(list)).Select(static call => call.Completed)];
        foreach (string violation in OrderChecker.Check(new OrderHistory($"list {list.Key} of {list.KeyspaceName}", own, elements)))
        {
            if (_violations.Count < MaxViolations)
                _violations.Enqueue(violation);
        }
    }

    private sealed record StartedCall(long Number, bool IsClear, GridList<long>[] Lists, Task<HistoryOutcome> Outcome)
    {
        /// <summary>The call with its outcome, which must be known.</summary>
        public OrderedCall Completed => new(Number, IsClear, Outcome.Result);
    }
}

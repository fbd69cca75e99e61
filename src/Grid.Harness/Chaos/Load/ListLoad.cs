using System.Collections.Concurrent;
using System.Net;
using Grid.Client;
using Grid.Histories;
using Grid.Histories.Transactions;

namespace Grid.Harness.Chaos.Load;

/// <summary>Transactions that append to lists on any shards and read them, through every API, recorded for the serializability checker.</summary>
internal sealed class ListLoad : IAsyncDisposable
{
    private const int CallersPerClient = 8;
    private const int MaxSteps = 4;

    /// <summary>This load's rate is that of the recorded calls divided by this.</summary>
    private const double RateDivisor = 5;

    /// <summary>The longest time for which a write is assumed to be visible before it is on disk.</summary>
    private const long UnpersistedUs = 2_000_000;

    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(200);

    private readonly PacedCallers _callers = new();
    private readonly ConcurrentQueue<(string Api, ListTransaction Transaction)> _history = [];
    private readonly List<long> _powerFailuresUs = [];
    private readonly HistoryClock _clock;
    private readonly ListKeys _keys;
    private readonly NativeListCalls[] _native;
    private readonly int _respPorts;
    private long _number;

    /// <summary>Starts the callers.</summary>
    public ListLoad(IReadOnlyList<HarnessClient> clients, string prefix, ChaosOptions options, RoundPlan plan, HistoryClock clock)
    {
        (_clock, _keys) = (clock, new ListKeys(prefix));
        _native = [.. clients.Select(client => new NativeListCalls(client.Grid, new CallOptions { Durability = plan.CrossShardDurability }))];
        _respPorts = options.IsSecure ? 0 : options.Silos;
        _callers.Start(clients.Count * CallersPerClient, options.Rate / RateDivisor, unchecked(plan.Seed * 32_452_843), StepAsync);
    }

    /// <summary>The number of successful transactions through each API.</summary>
    public IReadOnlyDictionary<string, int> Committed => _history
        .Where(static one => one.Transaction.Outcome == HistoryOutcome.Done)
        .CountBy(static one => one.Api)
        .OrderBy(static api => api.Key, StringComparer.Ordinal)
        .ToDictionary();

    /// <summary>The transactions, except for the reads that may have seen a write that a power failure then undid.</summary>
    public IReadOnlyList<ListTransaction> History => [.. _history.Select(static one => one.Transaction).Where(transaction =>
        transaction.Steps.Any(static step => step.Element is not null)
        || !_powerFailuresUs.Exists(atUs => transaction.CallUs <= atUs && transaction.ReturnUs > atUs - UnpersistedUs))];

    /// <inheritdoc cref="PacedCallers.Unexpected"/>
    public IEnumerable<string> Unexpected => _callers.Unexpected;

    /// <inheritdoc cref="PacedCallers.Failed"/>
    public long Failed => _callers.Failed;

    /// <summary>Records that most silos have just been killed.</summary>
    public void NotePowerFailure() => _powerFailuresUs.Add(_clock.NowUs);

    /// <summary>
    /// Waits until transactions on all lists, with every list's shard as the home, have committed through each client and through each
    /// silo's Redis port.
    /// </summary>
    /// <returns>Null, or the callers that could not commit one of them within the timeout.</returns>
    public async Task<string?> FindStallAsync(TimeSpan timeout, CancellationToken cancellation)
    {
        IEnumerable<Task<string?>> clients = _native.Select((native, client) => CommitAsync($"client {client}", "batch", native.BatchAsync));
        IEnumerable<Task<string?>> ports = Enumerable.Range(0, _respPorts).Select(silo => CommitAsync(
            $"the Redis port of {ChaosCluster.NameOf(silo)}",
            "multi",
            steps => RespListCalls.MultiAsync(ChaosCluster.RespEndpointOf(silo), steps)));
        string[] stalled = [.. (await Task.WhenAll(clients.Concat(ports))).OfType<string>()];
        return stalled.Length == 0 ? null : $"none committed within {timeout.TotalSeconds} s through {string.Join(", ", stalled)}";

        async Task<string?> CommitAsync(string caller, string api, Func<ListStep[], Task> run)
        {
            for (int first = 0; first < ListKeys.ActiveLists; first++)
            {
                long deadlineUs = _clock.NowUs + (long)timeout.TotalMicroseconds;
                while (await RecordAsync(api, _keys.DrawWide(first), run) != HistoryOutcome.Done)
                {
                    if (_clock.NowUs > deadlineUs)
                        return caller;
                    await Task.Delay(RetryDelay, cancellation);
                }
            }

            return null;
        }
    }

    /// <returns>Null, or a description of hung calls.</returns>
    public Task<string?> StopAsync() => _callers.StopAsync("a transaction on lists");

    /// <summary>Reads every list after the callers have stopped.</summary>
    /// <param name="tries">The maximum attempts for each list.</param>
    /// <returns>The number of lists that could not be read.</returns>
    public async Task<int> FinishAsync(int tries)
    {
        bool[] areRead = await Task.WhenAll(_keys.All.Select(async key =>
        {
            for (int i = 0; i < tries; i++)
            {
                if (await RecordAsync("final", [ListStep.Read(key)], _native[0].SingleAsync) == HistoryOutcome.Done)
                    return true;
            }

            return false;
        }));
        return areRead.Count(static isRead => !isRead);
    }

    public ValueTask DisposeAsync() => _callers.DisposeAsync();

    private Task StepAsync(int caller, Random random)
    {
        NativeListCalls native = _native[caller % _native.Length];
        IPEndPoint silo = ChaosCluster.RespEndpointOf(random.Next(_respPorts));
        int steps = random.Next(2, MaxSteps + 1);
        return random.Next(_respPorts == 0 ? 8 : 10) switch
        {
            < 4 => RecordAsync("single", _keys.Draw(random, 1, appendsToStrings: false), native.SingleAsync),
            < 7 => RecordAsync("batch", _keys.Draw(random, steps, appendsToStrings: false), native.BatchAsync),
            7 => RecordAsync("interactive", _keys.Draw(random, steps, appendsToStrings: true), native.InteractiveAsync),
            8 => RecordAsync("multi", _keys.Draw(random, steps, appendsToStrings: true), drawn => RespListCalls.MultiAsync(silo, drawn)),
            _ => RecordAsync("script", _keys.Draw(random, steps, appendsToStrings: true), drawn => RespListCalls.ScriptAsync(silo, drawn)),
        };
    }

    private async Task<HistoryOutcome> RecordAsync(string api, ListStep[] steps, Func<ListStep[], Task> run)
    {
        long callUs = _clock.NowUs;
        HistoryOutcome outcome = await _callers.OutcomeAsync(run(steps)).ConfigureAwait(false);
        _history.Enqueue((api, new ListTransaction($"{api} {Interlocked.Increment(ref _number)}", callUs, _clock.NowUs, outcome, steps)));
        return outcome;
    }
}

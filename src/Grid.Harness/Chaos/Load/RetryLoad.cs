using System.Collections.Concurrent;
using System.Diagnostics;
using Grid.Client;
using Grid.Histories;

namespace Grid.Harness.Chaos.Load;

/// <summary>
/// Pairs of calls on one set that are in flight together: one that changes nothing, and a write that would change its result. A retry of
/// the first call must return its original result, and must not fail because of the second.
/// </summary>
internal sealed class RetryLoad : IAsyncDisposable
{
    private const int CallersPerClient = 4;
    private const int MaxViolations = 20;

    /// <summary>The rate of pairs is that of the recorded calls divided by this.</summary>
    private const double RateDivisor = 20;

    private static readonly TimeSpan CallTimeout = TimeSpan.FromSeconds(5);

    private readonly PacedCallers _callers = new();
    private readonly ConcurrentQueue<string> _violations = [];
    private readonly CallOptions _options;
    private long _pairs;

    /// <summary>Starts the callers.</summary>
    public RetryLoad(IReadOnlyList<HarnessClient> clients, string keyspace, ChaosOptions options, RoundPlan plan)
    {
        _options = new CallOptions { Durability = plan.Durability, Timeout = CallTimeout };
        _callers.Start(clients.Count * CallersPerClient, options.Rate / RateDivisor, unchecked(plan.Seed * 49_979_687), (caller, random) =>
        {
            IKeyspace sets = clients[caller % clients.Count].Grid.GetKeyspace(keyspace);
            return CallPairAsync(sets.GetSet<long>($"set-{caller}-{random.Next(options.Shards)}"));
        });
    }

    public long Pairs => Interlocked.Read(ref _pairs);

    public IReadOnlyList<string> Violations => [.. _violations];

    /// <inheritdoc cref="PacedCallers.Failed"/>
    public long Failed => _callers.Failed;

    /// <inheritdoc cref="PacedCallers.Unexpected"/>
    public IEnumerable<string> Unexpected => _callers.Unexpected;

    /// <summary>Returns what is wrong with the first call of a pair, or null. An outage may fail it, but only at its timeout.</summary>
    /// <param name="first">The completed call, which returns whether it has found the member.</param>
    /// <param name="duration">The time that it took.</param>
    /// <param name="write">The outcome of the write that adds the member.</param>
    public static string? FindViolation(Task<bool> first, TimeSpan duration, HistoryOutcome write)
    {
        if (first.IsCompletedSuccessfully)
            return first.Result ? "a call found a member that only a later call added" : null;
        bool isEarly = duration < CallTimeout * 0.9 && write == HistoryOutcome.Done;
        return isEarly && first.Exception?.InnerException is GridUnavailableException failure
            ? $"a call failed before its timeout, although the next call on its key succeeded: {failure.Message}"
            : null;
    }

    /// <returns>Null, or a description of hung calls.</returns>
    public Task<string?> StopAsync() => _callers.StopAsync("a pair of calls");

    public ValueTask DisposeAsync() => _callers.DisposeAsync();

    private async Task CallPairAsync(GridSet<long> set)
    {
        long member = Interlocked.Increment(ref _pairs);
        long began = Stopwatch.GetTimestamp();
        Task<bool> first = member % 2 == 0 ? set.ContainsAsync(member, _options).AsTask() : set.RemoveAsync(member, _options).AsTask();
        Task<HistoryOutcome> write = _callers.OutcomeAsync(set.AddAsync(member, options: _options).AsTask());
        await _callers.OutcomeAsync(first).ConfigureAwait(false);
        TimeSpan duration = Stopwatch.GetElapsedTime(began);
        if (FindViolation(first, duration, await write.ConfigureAwait(false)) is { } violation && _violations.Count < MaxViolations)
            _violations.Enqueue($"set {set.Key}: {violation}");
    }
}

using System.Collections.Concurrent;
using Grid.Client;
using Grid.Harness.Chaos.Faults;
using Grid.Harness.Processes;
using Grid.Histories;

namespace Grid.Harness.Chaos.Load;

/// <summary>
/// Blocking consumers that leave. Each waits on a new queue, and then disconnects from the Redis port, or cancels a native wait or lets it
/// time out. One element may be pushed before or while it waits, and one is pushed after it has left.
/// </summary>
internal sealed class ConsumerLoad : IAsyncDisposable
{
    /// <summary>The keyspace of Redis database 0.</summary>
    private const string Keyspace = "default";
    private const int MaxStayMs = 200;
    private const int MaxViolations = 20;
    private const long Early = 1, Late = 2;

    /// <summary>The rate of consumers is that of the recorded calls divided by this.</summary>
    private const double RateDivisor = 40;

    /// <summary>Most callers are idle, so that new consumers keep arriving while others wait for a failover.</summary>
    private const int RatePerCaller = 10, MinCallers = 8, MaxCallers = 128;

    private static readonly TimeSpan RereadPause = TimeSpan.FromSeconds(3);

    private readonly PacedCallers _callers = new();
    private readonly ConcurrentQueue<Visit> _visits = [];
    private readonly ChaosCluster _cluster;
    private readonly CallOptions _options;
    private readonly bool _usesRedisPort;
    private readonly string _prefix;

    /// <summary>For each caller, the key of a queue that already has its first element.</summary>
    private readonly string?[] _filled;
    private long _queues;

    /// <summary>Starts the callers.</summary>
    public ConsumerLoad(ChaosCluster cluster, IReadOnlyList<HarnessClient> clients, string prefix, ChaosOptions options, RoundPlan plan)
    {
        (_cluster, _prefix) = (cluster, prefix);
        _options = new CallOptions { Durability = plan.Durability };

        // The checker does not model a power failure between a pop on the port and the return of its element.
        _usesRedisPort = !options.IsSecure && !plan.Faults.Contains(FaultKind.KillMost);
        _filled = new string?[Math.Clamp(options.Rate / RatePerCaller, MinCallers, MaxCallers)];
        _callers.Start(_filled.Length, options.Rate / RateDivisor, unchecked(plan.Seed * 1_299_709), (caller, random) =>
            StepAsync(clients[caller % clients.Count].Grid, caller, random));
    }

    /// <summary>The number of native consumers.</summary>
    public int Native => _visits.Count(static visit => visit.Silo is null);

    /// <summary>The number of consumers on the Redis port that disconnected while they waited.</summary>
    public int Disconnected => _visits.Count(static visit => visit.Result.IsGone);

    /// <summary>The violations that <see cref="FinishAsync"/> has found.</summary>
    public IReadOnlyList<string> Violations { get; private set; } = [];

    /// <inheritdoc cref="PacedCallers.Unexpected"/>
    public IEnumerable<string> Unexpected => _callers.Unexpected;

    /// <inheritdoc cref="PacedCallers.Failed"/>
    public long Failed => _callers.Failed;

    /// <returns>Null, or a description of hung calls.</returns>
    public Task<string?> StopAsync() => _callers.StopAsync("a consumer's wait");

    /// <summary>Reads and checks the queues after the callers have stopped.</summary>
    /// <param name="grid">The client to use.</param>
    /// <param name="tries">The maximum reads of each queue. An element that was popped for a consumer that left takes time to return.</param>
    /// <returns>The number of queues that could not be read.</returns>
    public async Task<int> FinishAsync(IGrid grid, int tries)
    {
        ConcurrentDictionary<Visit, string[]?> open = new(_visits.Select(static visit => KeyValuePair.Create(visit, (string[]?)null)));
        for (int i = 0; i < tries && !open.IsEmpty; i++)
        {
            await Task.Delay(i == 0 ? TimeSpan.Zero : RereadPause);
            await Parallel.ForEachAsync(open.Keys, new ParallelOptions { MaxDegreeOfParallelism = 256 }, async (visit, token) =>
            {
                Task<long[]> read = QueueOf(grid, visit.Key).RangeAsync(cancellationToken: token).AsTask();
                if (await _callers.OutcomeAsync(read) == HistoryOutcome.Done)
                    open[visit] = [.. ConsumerChecker.Check(HistoryOf(visit, await read))];
                if (open[visit] is [])
                    open.TryRemove(visit, out _);
            });
        }

        Violations = [.. open.Values.SelectMany(static violations => violations ?? []).Take(MaxViolations)];
        return open.Values.Count(static violations => violations is null);
    }

    public ValueTask DisposeAsync() => _callers.DisposeAsync();

    /// <summary>Alternates between a queue that the previous step has filled and one that is empty at first.</summary>
    private async Task StepAsync(IGrid grid, int caller, Random random)
    {
        string? filled = _filled[caller];
        _filled[caller] = null;
        await VisitAsync(grid, filled ?? NewKey(), isFilled: filled is not null, random).ConfigureAwait(false);
        if (filled is null && NewKey() is var next && await PushAsync(QueueOf(grid, next), Early, TimeSpan.Zero).ConfigureAwait(false) == HistoryOutcome.Done)
            _filled[caller] = next;
    }

    private static GridList<long> QueueOf(IGrid grid, string key) => grid.GetKeyspace(Keyspace).GetList<long>(key);

    private string NewKey() => $"{_prefix}:{Interlocked.Increment(ref _queues)}";

    private async Task VisitAsync(IGrid grid, string key, bool isFilled, Random random)
    {
        GridList<long> queue = QueueOf(grid, key);
        TimeSpan stay = TimeSpan.FromMilliseconds(random.Next(1, MaxStayMs));
        int? silo = _usesRedisPort && random.Next(3) > 0 ? random.Next(_cluster.Count) : null;
        LoggedProcess? process = silo is null ? null : _cluster.Silo(silo.Value);

        // Some elements arrive just as the consumer leaves.
        Task<HistoryOutcome> early = random.Next(3) switch
        {
            _ when isFilled => Task.FromResult(HistoryOutcome.Done),
            0 => PushAsync(queue, Early, stay),
            1 => PushAsync(queue, Early, stay * random.NextDouble()),
            _ => Task.FromResult(HistoryOutcome.Refused),
        };
        ConsumerResult result = await (silo is null
            ? WaitAndLeaveAsync(queue, stay, cancels: random.Next(2) == 0)
            : RespConsumer.WaitAndLeaveAsync(ChaosCluster.RespEndpointOf(silo.Value), key, stay)).ConfigureAwait(false);
        HistoryOutcome late = await PushAsync(queue, Late, TimeSpan.Zero).ConfigureAwait(false);
        _visits.Enqueue(new Visit(key, silo, process, result, await early.ConfigureAwait(false), late));
    }

    private async Task<HistoryOutcome> PushAsync(GridList<long> queue, long element, TimeSpan delay)
    {
        await Task.Delay(delay).ConfigureAwait(false);
        return await _callers.OutcomeAsync(queue.PushAsync(element, options: _options).AsTask()).ConfigureAwait(false);
    }

    private async Task<ConsumerResult> WaitAndLeaveAsync(GridList<long> queue, TimeSpan stay, bool cancels)
    {
        using CancellationTokenSource cancel = new(cancels ? stay : Timeout.InfiniteTimeSpan);
        Task<GridValue<long>> wait = queue
            .WaitAndPopAsync(cancels ? Timeout.InfiniteTimeSpan : stay, options: _options, cancellationToken: cancel.Token).AsTask();
        await ((Task)wait).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (wait.IsCompletedSuccessfully)
            return new ConsumerResult(await wait.ConfigureAwait(false) is { Found: true } popped ? popped.Value : null);
        return new ConsumerResult(null, IsUnknown: !wait.IsCanceled && await _callers.OutcomeAsync(wait).ConfigureAwait(false) == HistoryOutcome.Unknown);
    }

    /// <summary>A silo that has exited since could not take back a pop that was still on its way to the shard.</summary>
    private ConsumerHistory HistoryOf(Visit visit, long[] remaining)
    {
        (long Element, HistoryOutcome Outcome)[] pushes = [(Early, visit.EarlyPush), (Late, visit.LatePush)];
        QueueHistory queue = new(
            $"queue {visit.Key} of a {(visit.Silo is { } number ? $"Redis consumer on {ChaosCluster.NameOf(number)}" : "native consumer")}",
            [.. pushes.Where(static push => push.Outcome == HistoryOutcome.Done).Select(static push => push.Element)],
            [.. pushes.Where(static push => push.Outcome == HistoryOutcome.Unknown).Select(static push => push.Element)],
            visit.Result.Element is { } received ? [received, .. remaining] : remaining,
            visit.Result.IsUnknown ? 1 : 0,
            IsDrained: true);
        bool isGone = visit is { Result.IsGone: true, Silo: { } silo, Process: { } process } && _cluster.Silo(silo) == process;
        return new ConsumerHistory(queue, isGone ? [Early, Late] : []);
    }

    /// <summary>One consumer and the pushes to its queue. A consumer on the Redis port has a silo and its process.</summary>
    private sealed record Visit(string Key, int? Silo, LoggedProcess? Process, ConsumerResult Result, HistoryOutcome EarlyPush, HistoryOutcome LatePush);
}

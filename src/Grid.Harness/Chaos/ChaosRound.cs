using System.Diagnostics;
using System.Globalization;
using Grid.Client.Contracts.Operator;
using Grid.Harness.Chaos.BackingStores;
using Grid.Harness.Chaos.Delivery;
using Grid.Harness.Chaos.Embedded;
using Grid.Harness.Chaos.Faults;
using Grid.Harness.Chaos.Load;
using Grid.Harness.Networks;
using Grid.Histories;
using Grid.Histories.Transactions;
using Grid.Server.Clusters;

namespace Grid.Harness.Chaos;

/// <summary>One chaos round: injects faults under load, heals them, and checks the results that the clients received.</summary>
internal sealed class ChaosRound(ChaosNetwork network, ChaosCluster cluster, ClusterObserver observer, IReadOnlyList<HarnessClient> clients, ChaosOptions options, RoundPlan plan, int number, Action<string> progress)
{
    private static readonly TimeSpan RecoveryTimeout = TimeSpan.FromSeconds(90);
    private static readonly TimeSpan StallTimeout = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan DigestTime = TimeSpan.FromSeconds(20);
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(300);
    private static readonly TimeSpan NotificationTimeout = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan QuietPeriod = TimeSpan.FromSeconds(1);

    /// <summary>The attempts to read a key at the end. One read can time out just because the machine stalled.</summary>
    private const int ReadTries = 3;

    private const int MaxAnomalies = 20;

    private readonly List<string> _faults = [];
    private readonly FaultRunner _runner = new(network, cluster, observer);

    /// <summary>Replicas answer few reads if this name has the same exclusion bit as a keyspace of the transactions.</summary>
    private string Keyspace => string.Create(CultureInfo.InvariantCulture, $"contended-{number}");

    private string FloodKeyspace => string.Create(CultureInfo.InvariantCulture, $"flood-{number}");

    private string OrderKeyspace => string.Create(CultureInfo.InvariantCulture, $"order-{number}");

    private string RetryKeyspace => string.Create(CultureInfo.InvariantCulture, $"retry-{number}");

    private string ConsumerPrefix => string.Create(CultureInfo.InvariantCulture, $"consumer-{number}");

    private string ListPrefix => string.Create(CultureInfo.InvariantCulture, $"list-{number}");

    private string AtomicKeyspace => string.Create(CultureInfo.InvariantCulture, $"atomic-{number}");

    private bool IsOver(HistoryClock clock) => clock.NowUs >= plan.Time.TotalMicroseconds || (plan.FaultsMax > 0 && _faults.Count >= plan.FaultsMax);

    /// <summary>Runs the round.</summary>
    public async Task<ChaosReport> RunAsync(CancellationToken cancellation)
    {
        string? problem = await cluster.UntilHealthyAsync(observer, RecoveryTimeout, cancellation);
        if (problem is not null)
            return Failed($"before the first fault: {problem}");
        await using DeliveryLoad messages = new(clients, number, options);
        await messages.StartAsync(plan.Seed, cancellation);
        HistoryClock clock = new();
        await using MixedLoad load = new(clients, Keyspace, options, plan, clock);
        using EmbeddedLoad embedded = new(Keyspace, options, clock);
        await using AtomicLoad atomic = new(clients, AtomicKeyspace, options, plan);
        await using OrderLoad order = new(clients, OrderKeyspace, options, plan);
        await using RetryLoad retries = new(clients, RetryKeyspace, options, plan);
        await using ListLoad lists = new(clients, ListPrefix, options, plan, clock);
        await using ConsumerLoad consumers = new(cluster, clients, ConsumerPrefix, options, plan);
        await using RowLoad rows = new(clients, cluster.Database, number, options, plan);
        await using WriteFlood? flood = options.Flood > 0 ? new WriteFlood(clients, FloodKeyspace, options.Flood, plan.Durability) : null;
        await Task.WhenAll(Task.Delay(QuietPeriod, cancellation), embedded.UntilReplicasAnswerAsync(cancellation));
        problem = plan.Overlap ? await OverlapAsync(clock, cancellation) : await OneByOneAsync(load, lists, messages, clock, cancellation);
        Task<string?> consumersLeft = consumers.StopAsync();
        await Task.Delay(QuietPeriod, cancellation);
        string?[] hung = await Task.WhenAll(
            load.StopAsync(), atomic.StopAsync(), order.StopAsync(), lists.StopAsync(), consumersLeft, messages.StopAsync(),
            rows.StopAsync(), retries.StopAsync());
        problem ??= hung.OfType<string>().FirstOrDefault();
        embedded.Stop();
        if (options.IsEmbedded && embedded.ReplicaReads == 0)
            problem ??= "no replica answered a read of an embedded application";
        if (flood is not null && await flood.StopAsync() is { } left)
            problem ??= left;

        // A shard has no primary for a moment during a handover. Only a round that has already failed doesn't wait for that.
        bool hasFailed = problem is not null;
        ClusterStatus? status = await observer.UntilAsync(
            found => hasFailed || found.Shards.All(static shard => shard.Primary is not null), RecoveryTimeout, cancellation);
        if (status is null)
            problem ??= "no silo returned the cluster status";
        int unavailable = status?.Shards.Count(static shard => shard.Primary is null) ?? options.Shards;
        if (unavailable > 0)
            problem ??= $"{unavailable} shards have no primary, so the copies and the transactions in doubt were not checked";
        (int refused, string? unread) = await load.ReadAllAsync(clients[0], Keyspace, options.Keys, unavailable == 0 ? ReadTries : 1);
        problem ??= unread;
        if (unavailable == 0 && refused > 0)
            problem ??= $"{refused} keys cannot be read although every shard has a primary";
        if (await atomic.FinishAsync(clients[0].Grid, unavailable == 0 ? ReadTries : 1) is > 0 and var unfinished && unavailable == 0)
            problem ??= $"{unfinished} banks or queues cannot be read although every shard has a primary";
        if (await lists.FinishAsync(unavailable == 0 ? ReadTries : 1) is > 0 and var unreadLists && unavailable == 0)
            problem ??= $"{unreadLists} lists cannot be read although every shard has a primary";

        // A round that must lose writes would never receive its lost elements.
        bool isComplete = unavailable == 0 && !plan.MustLose;
        if (await consumers.FinishAsync(clients[0].Grid, isComplete ? ReadTries : 1) is > 0 and var unknown && isComplete)
            problem ??= $"the queues of {unknown} consumers cannot be read although every shard has a primary";
        string? undecided = await messages.FinishAsync(cancellation);
        problem ??= undecided;
        string? unflushed = await rows.FinishAsync(cancellation);
        problem ??= unflushed;
        if (flood is not null)
            await flood.ReadAllAsync(clients[0], FloodKeyspace, cancellation);
        if (unavailable == 0)
            problem ??= await observer.UntilNoneInDoubtAsync(DigestTime, cancellation);
        int differing = unavailable == 0 ? await CountDifferingAsync(cancellation) : 0;
        progress($"round {number}: checking {load.Count + embedded.Reads.Count:N0} calls");
        return Check(
            load, embedded, atomic, order, retries, lists, consumers, messages, rows, clock, flood, problem, unavailable, differing);
    }

    /// <summary>
    /// Injects each fault after the cluster has recovered from the previous one. A round that must lose writes ends at the first loss.
    /// </summary>
    private async Task<string?> OneByOneAsync(
        MixedLoad load, ListLoad lists, DeliveryLoad messages, HistoryClock clock, CancellationToken cancellation)
    {
        FaultPlan faults = new(plan.Seed, cluster.Count, plan.Faults);
        while (!IsOver(clock))
        {
            Fault fault = faults.Next();
            progress($"round {number}, {clock.NowUs / 1e6:0.0} s: {fault}");
            await _runner.CarryOutAsync(fault, cancellation);
            if (fault.Kind == FaultKind.PoisonEvent
                && await messages.Faulty!.RunPoisonEventAsync(cluster, observer, cancellation) is { } problem)
            {
                return problem;
            }

            if (fault.Kind == FaultKind.KillMost)
                lists.NotePowerFailure();
            string? stalled = fault.Kind == FaultKind.Bridge ? await lists.FindStallAsync(StallTimeout, cancellation) : null;
            await _runner.RepairAsync(fault);
            long repaired = Stopwatch.GetTimestamp();

            // A silo that was frozen or partitioned reports a stale status until it catches up.
            if (!fault.EndsProcesses && fault.Time > QuietPeriod)
                await Task.Delay(NotificationTimeout, cancellation);
            string? missing = await cluster.UntilHealthyAsync(observer, RecoveryTimeout, cancellation);
            _faults.Add(string.Create(CultureInfo.InvariantCulture, $"{fault}, healthy after {Stopwatch.GetElapsedTime(repaired).TotalMilliseconds:0} ms"));
            if (stalled is not null)
                return $"transactions stalled during {fault}: {stalled}";
            if (missing is not null)
                return $"the cluster did not recover within {RecoveryTimeout.TotalSeconds} s of {fault}: {missing}";
            if (plan.MustLose && Check(load.HistoryUntilNow(), clock).Any(static verdict => verdict.Verdict == LinearizabilityVerdict.Violated))
                break;
        }

        return null;
    }

    /// <summary>
    /// Injects overlapping faults at random times. Skips a fault that destroys a silo's data if a shard depends on that silo.
    /// </summary>
    private async Task<string?> OverlapAsync(HistoryClock clock, CancellationToken cancellation)
    {
        FaultPlan faults = new(plan.Seed, cluster.Count, plan.Faults);
        List<Task> inFlight = [];
        while (!IsOver(clock))
        {
            Fault fault = faults.Next();
            if (CostsData(fault) && !await MayLoseAsync(fault.Silos[0]))
            {
                await Task.Delay(Pause, cancellation);
                continue;
            }

            progress($"round {number}, {clock.NowUs / 1e6:0.0} s: {fault}");
            _faults.Add($"{fault}");
            inFlight.Add(InjectAndRepairAsync(fault, cancellation));
            await Task.Delay(faults.NextPause(), cancellation);
            if (inFlight.Count(static task => !task.IsCompleted) >= 3)
                await Task.WhenAny(inFlight.Where(static task => !task.IsCompleted));
        }

        await Task.WhenAll(inFlight);
        return await cluster.UntilHealthyAsync(observer, RecoveryTimeout, cancellation) is { } missing ? $"the cluster did not recover within {RecoveryTimeout.TotalSeconds} s of the last fault: {missing}" : null;
    }

    private async Task InjectAndRepairAsync(Fault fault, CancellationToken cancellation)
    {
        await _runner.CarryOutAsync(fault, cancellation);
        await _runner.RepairAsync(fault);
    }

    private static bool CostsData(Fault fault) => fault.EndsProcesses || fault.Kind == FaultKind.LongFreeze;

    /// <summary>Returns whether the status shows that every shard has enough in-sync copies without the silo.</summary>
    private async Task<bool> MayLoseAsync(int silo)
    {
        if (await observer.TryGetStatusAsync() is not { } status)
            return false;
        string[] addresses = [.. status.Silos.Where(known => known.Name == ChaosCluster.NameOf(silo)).Select(static known => known.Address)];
        return status.Shards.All(shard => shard.Primary is not null && (!shard.InSync.Any(addresses.Contains) || shard.InSync.Count > 2));
    }

    private async Task<int> CountDifferingAsync(CancellationToken cancellation)
    {
        int differing = 0;
        for (int shard = 0; shard < options.Shards; shard++)
        {
            // Each shard gets the full timeout until one differs. After that, check each shard once. Stop if the cluster does not respond.
            ShardDigest digest = await SettledDigest.AskAsync(observer.Operator, shard, differing == 0 ? DigestTime : TimeSpan.Zero, cancellation);
            if (digest.Verdict != DigestVerdict.Equal)
                differing++;
            if (digest.Verdict == DigestVerdict.Missing)
                break;
        }

        return differing;
    }

    private ChaosReport Check(
        MixedLoad load, EmbeddedLoad embedded, AtomicLoad atomic, OrderLoad order, RetryLoad retries, ListLoad lists,
        ConsumerLoad consumers, DeliveryLoad messages, RowLoad rows, HistoryClock clock, WriteFlood? flood, string? problem,
        int unavailable, int differing)
    {
        History history = load.History();
        history = history with { Operations = [.. history.Operations, .. embedded.Reads] };
        IReadOnlyList<KeyVerdict> verdicts = Check(history, clock);
        KeyVerdict[] bad = [.. verdicts.Where(static verdict => verdict.Verdict != LinearizabilityVerdict.Linearizable)];
        IReadOnlyList<ListTransaction> transactions = lists.History;
        ChaosReport report = new()
        {
            Seed = plan.Seed,
            MustLose = plan.MustLose,
            Faults = _faults,
            Demotions = observer.Demotions,
            Outcomes = ChaosReport.Count(history),
            LongestMs = history.Operations.Select(static operation => ((operation.ReturnUs ?? 0) - operation.CallUs) / 1000.0).DefaultIfEmpty().Max(),
            EmbeddedReads = embedded.Reads.Count,
            ReplicaReads = embedded.ReplicaReads,
            Keys = verdicts.Count,
            Violated = bad.Count(static verdict => verdict.Verdict == LinearizabilityVerdict.Violated),
            GaveUp = bad.Count(static verdict => verdict.Verdict == LinearizabilityVerdict.GaveUp),
            FloodWrites = flood?.Writes ?? 0,
            FloodFailed = flood?.Failed ?? 0,
            FloodWrong = flood?.Wrong ?? [],
            Transfers = atomic.Transfers,
            Pops = atomic.Pops,
            AtomicViolations = atomic.Violations,
            Transactions = lists.Committed,
            TransactionAnomalies = [.. SerializabilityChecker.Check(transactions).Take(MaxAnomalies).Select(static anomaly => $"{anomaly}")],
            OrderedLists = order.Checked,
            OrderViolations = order.Violations,
            RetryPairs = retries.Pairs,
            RetryViolations = retries.Violations,
            FailedCalls = new Dictionary<string, long>
            {
                ["keys"] = history.Operations.Count(static call => call.Outcome is HistoryOutcome.Refused or HistoryOutcome.Unknown),
                ["atomic"] = atomic.Failed,
                ["order"] = order.Failed,
                ["retries"] = retries.Failed,
                ["transactions"] = lists.Failed,
                ["consumers"] = consumers.Failed,
            },
            NativeConsumers = consumers.Native,
            RedisConsumers = consumers.Disconnected,
            ConsumerViolations = consumers.Violations,
            Events = messages.Events,
            Jobs = messages.Jobs,
            Rows = rows.Reports,
            Differing = differing,
            Unavailable = unavailable,
            Unexpected =
            [
                .. load.Unexpected, .. atomic.Unexpected, .. order.Unexpected, .. lists.Unexpected, .. consumers.Unexpected,
                .. messages.Unexpected, .. rows.Unexpected, .. retries.Unexpected, .. embedded.Unexpected,
            ],
            Problem = problem,
        };
        return report.IsGood ? report : report with { Evidence = Keep(history, bad, transactions) };
    }

    private static IReadOnlyList<KeyVerdict> Check(History history, HistoryClock clock)
    {
        LinearizabilityOptions bounds = new();
        return LinearizabilityChecker.Check(history, bounds with { ClockErrorMs = bounds.ClockErrorMs + clock.ShiftMs });
    }

    private ChaosReport Failed(string problem) => new() { Seed = plan.Seed, MustLose = plan.MustLose, Faults = _faults, Problem = problem, Evidence = options.Folder };

    /// <summary>Saves an excerpt and the full history of each failed key, and the transactions, next to the silos' logs.</summary>
    private string Keep(History history, KeyVerdict[] bad, IReadOnlyList<ListTransaction> transactions)
    {
        string folder = Directory.CreateDirectory(Path.Combine(options.Folder, string.Create(CultureInfo.InvariantCulture, $"round-{number}"))).FullName;
        File.WriteAllLines(Path.Combine(folder, "faults.txt"), _faults);
        File.WriteAllLines(Path.Combine(folder, "transactions.txt"), transactions.Select(static transaction => $"{transaction}"));
        foreach (KeyVerdict verdict in bad)
        {
            string file = Path.Combine(folder, verdict.Key.Replace(':', '-'));
            File.WriteAllText(file + ".txt", verdict.Excerpt);
            using StreamWriter writer = new(file + ".history");
            HistoryText.Write(writer, history with { Operations = [.. history.Operations.Where(operation => operation.Key == verdict.Key).OrderBy(static operation => operation.CallUs)] });
        }

        return folder;
    }
}

using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;
using Grid.Client.Contracts.Operator;

namespace Grid.Harness.Chaos;

/// <summary>Observes the cluster during faults by polling its status, as an operator does.</summary>
internal sealed class ClusterObserver(HarnessClient client)
{
    private static readonly TimeSpan AnswerTime = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(100);

    private readonly ConcurrentDictionary<string, bool> _gone = new(StringComparer.Ordinal);
    private readonly ConcurrentDictionary<string, bool> _demoted = new(StringComparer.Ordinal);
    private volatile ClusterStatus? _latest;
    private int _demotions;

    /// <summary>The number of demotions that the polls have shown.</summary>
    public int Demotions => Volatile.Read(ref _demotions);

    /// <summary>The operator grain.</summary>
    public IGridOperatorGrain Operator => client.Grains.GetGrain<IGridOperatorGrain>(0);

    /// <summary>Returns the status, or null if no silo responds.</summary>
    public async Task<ClusterStatus?> TryGetStatusAsync()
    {
        try
        {
            ClusterStatus status = await Operator.GetStatusAsync().WaitAsync(AnswerTime);
            CountDemotions(status);
            return _latest = status;
        }
        catch (Exception failure) when (failure is TimeoutException or OrleansException)
        {
            return null;
        }
    }

    /// <summary>Polls until a silo returns the status. After the machine stalls, none may respond for several seconds.</summary>
    /// <returns>The status, or null if the timeout expired.</returns>
    public Task<ClusterStatus?> UntilAnsweredAsync(TimeSpan limit, CancellationToken cancellation) =>
        UntilAsync(static _ => true, limit, cancellation);

    /// <summary>Polls until the status meets a condition or the timeout expires.</summary>
    /// <returns>The result of the last poll, which is null if no silo responded.</returns>
    public async Task<ClusterStatus?> UntilAsync(Func<ClusterStatus, bool> condition, TimeSpan limit, CancellationToken cancellation)
    {
        long began = Stopwatch.GetTimestamp();
        while (true)
        {
            ClusterStatus? status = await TryGetStatusAsync();
            if ((status is not null && condition(status)) || Stopwatch.GetElapsedTime(began) > limit)
                return status;
            await Task.Delay(Pause, cancellation);
        }
    }

    /// <summary>Marks the current instances of the named silos as terminated, even if the status still lists them.</summary>
    public async Task NoteGoneAsync(params string[] names)
    {
        // Fall back to the last status. Otherwise a cluster that has not yet detected the failure would appear healthy, and the next fault
        // would come too early.
        ClusterStatus? status = await TryGetStatusAsync() ?? _latest;
        if (status is null)
            return;
        foreach (string address in status.Silos.Where(silo => names.Contains(silo.Name)).Select(static silo => silo.Address))
            _gone[address] = true;
    }

    /// <summary>Waits until all copies of every shard are in sync on running silos.</summary>
    /// <param name="silos">The expected number of silos.</param>
    /// <param name="limit">The timeout.</param>
    /// <param name="cancellation">Cancels the wait.</param>
    /// <returns>Null if the cluster is healthy, otherwise a description of the problem.</returns>
    public async Task<string?> UntilHealthyAsync(int silos, TimeSpan limit, CancellationToken cancellation)
    {
        long began = Stopwatch.GetTimestamp();
        while (true)
        {
            string? missing = await TryGetStatusAsync() is { } status ? FindMissing(status, silos, _gone.ContainsKey) : "no silo returned the cluster status";
            if (missing is null || Stopwatch.GetElapsedTime(began) > limit)
                return missing;
            await Task.Delay(Pause, cancellation);
        }
    }

    /// <summary>Waits until no copy has a lock or a decision of a transaction.</summary>
    /// <returns>Null, or a description of the problem.</returns>
    public async Task<string?> UntilNoneInDoubtAsync(TimeSpan limit, CancellationToken cancellation)
    {
        long began = Stopwatch.GetTimestamp();
        while (true)
        {
            Task<TransactionReport> report = Operator.GetTransactionsAsync(minAgeMs: 0).WaitAsync(AnswerTime, cancellation);
            await ((Task)report).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            string? problem = (report.IsCompletedSuccessfully ? await report : null) switch
            {
                { InDoubt: [var oldest, ..] } => $"transaction {oldest.Id} is still in doubt on shards {string.Join(", ", oldest.Shards)}",
                { Silent.Count: 0 } => null,
                _ => "not every silo listed its transactions",
            };
            if (problem is null || Stopwatch.GetElapsedTime(began) > limit)
                return problem;
            await Task.Delay(Pause, cancellation);
        }
    }

    /// <summary>Returns why the cluster is not healthy, or null if it is.</summary>
    public static string? FindMissing(ClusterStatus status, int silos, Func<string, bool> isGone)
    {
        string[] active = [.. status.Silos.Where(static silo => silo.State == "Active").Select(static silo => silo.Address)];
        if (active.Any(isGone))
            return "a terminated silo is still a member";
        if (active.Length != silos || status.Silos.Any(static silo => silo.State is not ("Active" or "Dead")))
            return string.Create(CultureInfo.InvariantCulture, $"{active.Length} of {silos} silos are active ({string.Join(", ", status.Silos.Select(static silo => $"{silo.Name} {silo.State}"))})");
        if (status.Silos.FirstOrDefault(static silo => silo.DemotionReason is not null) is { } demoted)
            return $"{demoted.Name} is demoted because {demoted.DemotionReason}";
        int copies = Math.Min(status.Replicas + 1, silos);
        ShardStatus[] wanting = [.. status.Shards.Where(shard => !IsWhole(shard, copies, active))];
        return wanting.Length == 0 ? null : string.Join("; ", wanting.Take(3).Select(Describe)) + (wanting.Length > 3 ? string.Create(CultureInfo.InvariantCulture, $"; and {wanting.Length - 3} more") : "");
    }

    /// <summary>A silo that did not respond has no weight in the status, and its state is unknown.</summary>
    private void CountDemotions(ClusterStatus status)
    {
        foreach (var silo in status.Silos.Where(static silo => silo.Weight > 0))
        {
            if (silo.DemotionReason is null)
                _demoted.TryRemove(silo.Address, out _);
            else if (_demoted.TryAdd(silo.Address, true))
                Interlocked.Increment(ref _demotions);
        }
    }

    private static bool IsWhole(ShardStatus shard, int copies, string[] active) =>
        shard.Primary is not null && active.Contains(shard.Primary) && shard.InSync.Count == copies && shard.InSync.All(active.Contains) && shard.InSync.Distinct().Count() == copies;

    private static string Describe(ShardStatus shard) => string.Create(CultureInfo.InvariantCulture,
        $"shard {shard.Shard}: epoch {shard.Epoch}, primary {shard.Primary ?? $"none ({shard.Problem})"}, in sync {string.Join(' ', shard.InSync)}, copies {string.Join(", ", shard.Copies.Select(static copy => $"{copy.Silo} {copy.State} {copy.Phase} at {copy.LogEnd}"))}");
}

using System.Globalization;
using Grid.Histories;

namespace Grid.Harness.Chaos.Load;

/// <summary>The recorded load of a round: many callers spread over several clients.</summary>
internal sealed class MixedLoad : IAsyncDisposable
{
    private const int LastReaders = 64;

    /// <summary>The time after which a call counts as hung. It is much longer than the call timeout.</summary>
    private static readonly TimeSpan EndTime = TimeSpan.FromSeconds(30);

    private readonly CancellationTokenSource _stop = new();
    private readonly List<CallRecorder> _recorders = [];
    private readonly HistoryClock _clock;
    private readonly Task[] _callers;
    private Task<string?>? _ended;

    /// <summary>Starts the callers.</summary>
    public MixedLoad(IReadOnlyList<HarnessClient> clients, string keyspace, ChaosOptions options, RoundPlan plan, HistoryClock clock)
    {
        _clock = clock;
        int callers = clients.Count * options.Outstanding;
        TimeSpan period = TimeSpan.FromSeconds((double)callers / options.Rate);
        _callers = new Task[callers];
        for (int i = 0; i < callers; i++)
        {
            CallRecorder recorder = new(i, clock);
            _recorders.Add(recorder);
            MixedCaller caller = new(
                clients[i % clients.Count].Grid.GetKeyspace(keyspace), string.Create(CultureInfo.InvariantCulture, $"{i}"), options.Keys, unchecked((plan.Seed * 7919) + i), recorder, plan.Durability);
            _callers[i] = RunAsync(caller, period, new Random(i), _stop.Token);
        }
    }

    /// <summary>The approximate number of calls so far.</summary>
    public int Count => _recorders.Sum(static recorder => recorder.Operations.Count);

    /// <summary>The exceptions that the client's contract does not allow.</summary>
    public IReadOnlyList<string> Unexpected => [.. _recorders.SelectMany(static recorder => recorder.Unexpected).Distinct()];

    /// <summary>The most recent exception of each caller that had one.</summary>
    public IEnumerable<Exception> LastFailures => _recorders.Select(static recorder => recorder.LastFailure).OfType<Exception>();

    /// <summary>Stops the callers after their current calls.</summary>
    /// <returns>Null, or a description of hung calls, which indicate a bug in the client.</returns>
    public Task<string?> StopAsync()
    {
        _stop.Cancel();
        return _ended ??= EndAsync(Task.WhenAll(_callers));
    }

    /// <summary>Reads every key after the writes have stopped, and adds the reads to the history.</summary>
    /// <param name="client">The client to use.</param>
    /// <param name="keyspace">The keyspace.</param>
    /// <param name="keys">The number of keys.</param>
    /// <param name="tries">The maximum attempts for a key whose read is refused.</param>
    /// <returns>The number of unreadable keys, and a description of any hung reads.</returns>
    public async Task<(int Refused, string? Problem)> ReadAllAsync(HarnessClient client, string keyspace, int keys, int tries)
    {
        int refused = 0;

        // Read concurrently, because each key of an unavailable shard takes a full timeout.
        CallRecorder[] recorders = [.. Enumerable.Range(_recorders.Count, Math.Min(keys, LastReaders)).Select(number => new CallRecorder(number, _clock))];
        _recorders.AddRange(recorders);
        string? problem = await EndAsync(Task.WhenAll(recorders.Select(async (recorder, first) =>
        {
            MixedCaller reader = new(client.Grid.GetKeyspace(keyspace), "", keys, 0, recorder);
            for (int key = first; key < keys; key += recorders.Length)
            {
                if (!await TryReadAsync(reader, key, tries))
                    Interlocked.Increment(ref refused);
            }
        })));
        return (Volatile.Read(ref refused), problem);
    }

    /// <summary>Returns the complete history. Call <see cref="StopAsync"/> first.</summary>
    public History History() => new(_clock.OriginUnixMs, [.. _recorders.SelectMany(static recorder => recorder.Operations)]);

    /// <summary>Returns the history so far. Calls in flight have an unknown outcome.</summary>
    public History HistoryUntilNow() => HistoryUntil(_clock, _recorders);

    /// <summary>Returns a consistent history of the recorders up to the current time.</summary>
    internal static History HistoryUntil(HistoryClock clock, IEnumerable<CallRecorder> recorders)
    {
        // Read the time first. Any write that a call had observed by then had also started by then, so it is included in whatever order the
        // recorders are read.
        long nowUs = clock.NowUs;
        return new(clock.OriginUnixMs, [.. recorders
            .SelectMany(static recorder => recorder.Operations)
            .Where(operation => operation.CallUs <= nowUs)
            .Select(operation => operation.ReturnUs <= nowUs
                ? operation
                : operation with { ReturnUs = null, Outcome = HistoryOutcome.Unknown, Version = 0, Found = null, Number = null, ExpiresAtMs = null })]);
    }

    public async ValueTask DisposeAsync()
    {
        await StopAsync();
        _stop.Dispose();
    }

    private async Task<string?> EndAsync(Task calls)
    {
        while (true)
        {
            await calls.WaitAsync(EndTime).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (calls.IsCompleted)
            {
                await calls;
                return null;
            }

            // Only old calls count as hung, because reading many keys can take longer than one call's limit.
            double latestUs = _clock.NowUs - EndTime.TotalMicroseconds;
            HistoryOperation[] hanging = [.. _recorders.Select(static recorder => recorder.InFlight).OfType<HistoryOperation>().Where(call => call.CallUs <= latestUs).OrderBy(static call => call.CallUs)];
            if (hanging.Length > 0)
                return string.Create(CultureInfo.InvariantCulture, $"{hanging.Length} calls did not complete within {EndTime.TotalSeconds} s; the oldest: {HistoryText.Line(hanging[0])}");
        }
    }

    private static async Task<bool> TryReadAsync(MixedCaller reader, int key, int tries)
    {
        for (int i = 0; i < tries; i++)
        {
            if ((await reader.ReadAsync(key)).Outcome != HistoryOutcome.Refused)
                return true;
        }

        return false;
    }

    private static async Task RunAsync(MixedCaller caller, TimeSpan period, Random random, CancellationToken stop)
    {
        while (!stop.IsCancellationRequested)
        {
            Task pause = Task.Delay(period * (2 * random.NextDouble()), stop);
            await caller.CallAsync().ConfigureAwait(false);
            await pause.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }
}

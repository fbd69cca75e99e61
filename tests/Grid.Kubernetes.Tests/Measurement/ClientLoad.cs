using Grid.Client;
using Grid.Harness;
using Grid.Harness.Chaos;
using Grid.Harness.Chaos.Load;
using Grid.Harness.Chaos.Measure;
using Grid.Histories;

namespace Grid.Kubernetes.Tests.Measurement;

/// <summary>What the clients observed during an operation.</summary>
/// <param name="Calls">The number of calls.</param>
/// <param name="Failures">A description of each failed call.</param>
/// <param name="Errors">Samples of the exceptions behind the failed calls of the recorded mix.</param>
/// <param name="LongestWrite">The latency of the slowest write, including failed ones.</param>
/// <param name="Violations">Lost writes, histories that are not linearizable, and calls that hung or threw an undocumented exception.</param>
internal sealed record LoadReport(
    int Calls, IReadOnlyList<string> Failures, IReadOnlyList<string> Errors, TimeSpan LongestWrite, IReadOnlyList<string> Violations);

/// <summary>
/// A light load in three parts: entries that are written once and must still exist at the end, a recorded mix of calls for the history
/// checker, and writes to every shard that measure the longest wait.
/// </summary>
internal sealed class ClientLoad : IAsyncDisposable
{
    public const string StoredKeyspace = "stored";

    private const int StoredEntries = 2000;
    private const int ReadAttempts = 3;

    private static readonly ChaosOptions Mix = new() { Outstanding = 8, Keys = 128, Folder = "" };
    private static readonly TimeSpan ProbeTimeout = TimeSpan.FromMinutes(1);
    private static readonly CallOptions Unmeasured = new() { Timeout = TimeSpan.FromMinutes(1) };

    private readonly HarnessClient _client;
    private readonly string _run;
    private readonly TimeSpan _clockLag;
    private readonly HistoryClock _clock = new();
    private readonly MixedLoad _mixed;
    private readonly WriteProbe _probe;
    private long _startUs;

    private ClientLoad(HarnessClient client, string run, LoadLevel level)
    {
        (_client, _run) = (client, run);
        _clockLag = level.ClockLag;
        _mixed = new MixedLoad([client], run, Mix with { Rate = level.MixedCallsPerSecond }, new RoundPlan(), _clock);
        _probe = new WriteProbe([client], level.Shards, level.ProbePause, _clock);
    }

    /// <summary>Starts the load, and waits until the client has reached every shard.</summary>
    public static async Task<ClientLoad> StartAsync(HarnessClient client, LoadLevel? level = null)
    {
        string run = $"run-{DateTime.UtcNow:HHmmssfff}";
        KeyValuePair<string, string>[] entries =
            [.. Enumerable.Range(0, StoredEntries).Select(key => KeyValuePair.Create($"{key}", $"{run} {key}"))];
        await client.Grid.GetKeyspace<string, string>(StoredKeyspace).SetManyAsync(entries, options: Unmeasured);
        ClientLoad load = new(client, run, level ?? LoadLevel.Default);
        await load.UntilEveryShardIsWrittenAsync();
        load._startUs = load._clock.NowUs;
        return load;
    }

    /// <summary>Stops the load, reads everything back, and checks the history.</summary>
    public async Task<LoadReport> StopAsync()
    {
        await UntilEveryShardIsWrittenAsync();
        long endUs = _clock.NowUs;
        Task<string?> mixStopped = _mixed.StopAsync();
        ProbedWrite[] writes = [.. (await _probe.StopAsync()).Where(write => write.CallUs >= _startUs)];
        string? hung = await mixStopped;
        (int unreadable, string? hungRead) = await _mixed.ReadAllAsync(_client, _run, Mix.Keys, ReadAttempts);
        int lost = await _probe.CountLostAsync(_client) + await CountLostEntriesAsync();

        History history = _mixed.History();
        HistoryOperation[] calls = [.. history.Operations.Where(call => call.CallUs >= _startUs && call.CallUs <= endUs)];
        IEnumerable<long> writeUs = calls.Where(static call => call.Action is not (HistoryAction.Get or HistoryAction.Exists))
            .Select(call => (call.ReturnUs ?? endUs) - call.CallUs).Concat(writes.Select(static write => write.ReturnUs - write.CallUs));
        string?[] violations =
        [
            lost > 0 ? $"{lost} acknowledged writes are lost." : null,
            unreadable > 0 ? $"{unreadable} keys cannot be read." : null,
            hung, hungRead, .. _mixed.Unexpected, .. Check(history),
        ];
        IEnumerable<string> failures = writes.Where(static write => write.Failure is not null)
            .Select(write => $"{TimeOf(write.CallUs):HH:mm:ss.fff} shard {write.Shard}: {write.Failure}")
            .Concat(calls.Where(static call => !call.IsSure)
                .Select(call => $"{TimeOf(call.CallUs):HH:mm:ss.fff} {call}"));
        return new LoadReport(
            calls.Length + writes.Length,
            [.. failures],
            [.. _mixed.LastFailures.Select(static failure => $"{failure.GetType().Name}: {failure.Message}")],
            TimeSpan.FromMicroseconds(writeUs.Max()),
            [.. violations.OfType<string>()]);
    }

    public async ValueTask DisposeAsync()
    {
        await _mixed.DisposeAsync();
        await _probe.DisposeAsync();
    }

    private Task UntilEveryShardIsWrittenAsync() => _probe.UntilWrittenSinceAsync(_clock.NowUs, ProbeTimeout, CancellationToken.None);

    private DateTimeOffset TimeOf(long us) => DateTimeOffset.FromUnixTimeMilliseconds(_clock.OriginUnixMs + (us / 1000));

    private IEnumerable<string> Check(History history)
    {
        LinearizabilityOptions options = new();
        long clockErrorMs = options.ClockErrorMs + _clock.ShiftMs + (long)_clockLag.TotalMilliseconds;
        return LinearizabilityChecker.Check(history, options with { ClockErrorMs = clockErrorMs })
            .Where(static key => key.Verdict != LinearizabilityVerdict.Linearizable).Select(static key => key.Excerpt);
    }

    private async Task<int> CountLostEntriesAsync()
    {
        string[] keys = [.. Enumerable.Range(0, StoredEntries).Select(static key => $"{key}")];
        GridValue<string>[] values = await _client.Grid.GetKeyspace<string, string>(StoredKeyspace).GetManyAsync(keys, Unmeasured);
        return values.Where((value, key) => !value.Found || value.Value != $"{_run} {key}").Count();
    }
}

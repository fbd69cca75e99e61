using System.Diagnostics;
using System.Runtime.InteropServices;
using Grid.Tests.Simulation;

namespace Grid.Tests.Scale;

/// <summary>The calls, the CPU time and the outages of one phase of a run.</summary>
internal sealed class Costs(World world)
{
    private readonly Dictionary<string, long> _calls = [];
    private readonly Dictionary<string, TimeSpan> _cpuTime = [];
    private readonly Dictionary<SimSilo, long> _callsOfSilo = [];
    private readonly Dictionary<int, (long SinceMs, long UntilMs)> _outages = [];
    private readonly long _beganAtMs = world.NowMs;
    private readonly long _recordOperationsBefore = world.Store.Operations;
    private readonly long _beganAt = Stopwatch.GetTimestamp();
    private readonly TimeSpan _processTimeBefore = Environment.CpuUsage.TotalTime;
    private (long AtMs, int Silos)? _end;

    public long DurationMs => (_end?.AtMs ?? world.NowMs) - _beganAtMs;

    /// <summary>The longest time for which a shard was unavailable without interruption.</summary>
    public long LongestOutageMs { get; private set; }

    /// <summary>The calls per second that the busiest silo sent or received.</summary>
    public double BusiestSiloRate => _callsOfSilo.Values.DefaultIfEmpty().Max() * 1000.0 / DurationMs;

    /// <summary>The calls per second that a silo sent on average.</summary>
    public double Rate => PerSiloAndSecond(_calls.Values.Sum());

    public void End() => _end ??= (world.NowMs, world.Running.Count);

    public long CallsOf(string cause) => _calls.GetValueOrDefault(cause);

    public void CountCall(string cause, SimSilo from, SimSilo to)
    {
        CollectionsMarshal.GetValueRefOrAddDefault(_calls, cause, out _)++;
        CollectionsMarshal.GetValueRefOrAddDefault(_callsOfSilo, from, out _)++;
        CollectionsMarshal.GetValueRefOrAddDefault(_callsOfSilo, to, out _)++;
    }

    public void CountStep(string cause, TimeSpan duration) => CollectionsMarshal.GetValueRefOrAddDefault(_cpuTime, cause, out _) += duration;

    /// <summary>Records that a shard is unavailable until the next sample.</summary>
    public void CountOutage(int shard, long sampleMs)
    {
        bool continues = _outages.TryGetValue(shard, out (long SinceMs, long UntilMs) last) && last.UntilMs == world.NowMs;
        long sinceMs = continues ? last.SinceMs : world.NowMs;
        _outages[shard] = (sinceMs, world.NowMs + sampleMs);
        LongestOutageMs = Math.Max(LongestOutageMs, world.NowMs + sampleMs - sinceMs);
    }

    public override string ToString()
    {
        // Steps are timed by the wall clock, so discount the time in which other processes had the CPU.
        double share = Math.Min((Environment.CpuUsage.TotalTime - _processTimeBefore) / Stopwatch.GetElapsedTime(_beganAt), 1);
        IEnumerable<string> calls = _calls.OrderBy(static cause => cause.Key, StringComparer.Ordinal)
            .Select(cause => FormattableString.Invariant($"{cause.Key} {PerSiloAndSecond(cause.Value):0.##}"));
        IEnumerable<string> cpuTimes = _cpuTime.Where(static cause => cause.Key != Causes.Test)
            .OrderBy(static cause => cause.Key, StringComparer.Ordinal)
            .Select(cause => FormattableString.Invariant($"{cause.Key} {PerSiloAndSecond(share * cause.Value.TotalMilliseconds):0.##}"));
        double records = PerSiloAndSecond(world.Store.Operations - _recordOperationsBefore);
        return FormattableString.Invariant($"""
            {world.Running.Count} silos after {DurationMs} ms; {_outages.Count} shards unavailable, for at most {LongestOutageMs} ms
              calls per silo and second: {Rate:0.#} ({string.Join(", ", calls)}); shard records {records:0.##}
              calls of the busiest silo per second, sent and received: {BusiestSiloRate:0}
              ms of CPU time per silo and second: {string.Join(", ", cpuTimes)}
            """);
    }

    private double PerSiloAndSecond(double total) => total * 1000 / DurationMs / (_end?.Silos ?? world.Running.Count);
}

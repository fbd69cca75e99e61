using System.Diagnostics;
using System.Globalization;
using System.Text;
using Grid.Node.FullSync;
using Grid.Storage;
using Xunit;

namespace Grid.Tests.Simulation;

/// <summary>
/// Runs many seeds on all cores at low priority. Each world runs on one thread and shares no state, so a seed's result does not depend on
/// concurrent work.
/// </summary>
internal sealed class SeedRun(ulong from, long seeds, Func<SimPlan, SimPlan>? change = null)
{
    private const int MaxBroken = 5;

    private readonly Lock _lock = new();
    private readonly SortedDictionary<string, long> _counts = new(StringComparer.Ordinal);
    private readonly SortedDictionary<ulong, SimulationException> _broken = [];
    private long _taken;

    /// <summary>The number of seeds that ran to completion.</summary>
    public long Done { get; private set; }

    public long Steps { get; private set; }

    public long VirtualMs { get; private set; }

    /// <summary>The number of shards that were left without a copy.</summary>
    public long Lost { get; private set; }

    /// <summary>The number of occurrences of each kind of event.</summary>
    public IReadOnlyDictionary<string, long> Counts => _counts;

    /// <summary>The elapsed time.</summary>
    public TimeSpan Took { get; private set; }

    /// <summary>The CPU time of the whole process during the run, including concurrent tests.</summary>
    public TimeSpan ProcessCpuTime { get; private set; }

    /// <summary>A one-line summary of the run's cost.</summary>
    public string Cost => string.Create(
        CultureInfo.InvariantCulture,
        $"{Done} seeds, {Steps} steps in {Took.TotalSeconds:F0} s on {Environment.ProcessorCount} CPUs, "
        + $"{ProcessCpuTime.TotalSeconds:F0} s of CPU time, other tests' included");

    /// <summary>Runs the seeds that <see cref="Seeds"/> selects, and fails with the violations found.</summary>
    public static SeedRun Pass(ITestOutputHelper output, long seeds, Func<SimPlan, SimPlan> change) =>
        new SeedRun(Seeds.First, Seeds.ClusterCount(seeds), change).Pass(output);

    /// <summary>Runs the seeds, and fails with the first violation, its transcript, and the start of a few others.</summary>
    public SeedRun Pass(ITestOutputHelper output)
    {
        long began = Stopwatch.GetTimestamp();
        TimeSpan cpuTimeBefore = Environment.CpuUsage.TotalTime;
        Thread[] workers = [.. Enumerable.Range(0, Environment.ProcessorCount).Select(_ => new Thread(Work))];
        foreach (Thread worker in workers)
            worker.Start();
        foreach (Thread worker in workers)
            worker.Join();
        Took = Stopwatch.GetElapsedTime(began);
        ProcessCpuTime = Environment.CpuUsage.TotalTime - cpuTimeBefore;
        output.WriteLine(ToString());
        IEnumerable<string> violations =
            _broken.Values.Select(static (broken, i) => i == 0 ? broken.Message : string.Join('\n', broken.Message.Split('\n').Take(3)));
        Assert.True(_broken.Count == 0, string.Join("\n\n", violations));
        return this;
    }

    /// <summary>Checks that each event has happened more often than a given average, so that the test has exercised it.</summary>
    /// <remarks>A quick run has too few seeds for an average.</remarks>
    public void Expect(double timesPerSeed, params string[] events)
    {
        if (!Seeds.IsQuick)
            Assert.All(events, what => Assert.True(_counts.GetValueOrDefault(what) > timesPerSeed * Done, $"{what} is too rare: {this}"));
    }

    public override string ToString()
    {
        StringBuilder text = new($"{Done} seeds, {Steps} steps, {VirtualMs / 1000} virtual seconds, {Lost} shards without a copy left");
        text.AppendLine().AppendLine(Cost).AppendJoin(", ", _counts.Select(count => $"{count.Key} {count.Value}"));
        return text.ToString();
    }

    private void Work()
    {
        // Tests of real clusters may run concurrently, and their silos are declared dead after one second without CPU time.
        Niceness.OfThisThread(10);
        PagePool pages = new();
        while (TryTake(out ulong seed))
        {
            try
            {
                Note(Simulator.Run(seed, change, pages: pages));
            }
            catch (SimulationException broken)
            {
                lock (_lock)
                    _broken.Add(seed, broken);
            }
        }
    }

    private bool TryTake(out ulong seed)
    {
        lock (_lock)
        {
            seed = from + (ulong)_taken;
            return _taken < seeds && _broken.Count < MaxBroken && _taken++ >= 0;
        }
    }

    private void Note(Simulator.Outcome outcome)
    {
        lock (_lock)
        {
            Done++;
            Steps += outcome.Steps;
            VirtualMs += outcome.VirtualMs;
            Lost += outcome.Lost;
            foreach ((string what, int times) in outcome.Counts)
                _counts[what] = _counts.GetValueOrDefault(what) + times;
        }
    }
}

using System.Diagnostics;
using System.Globalization;
using Xunit;

namespace Grid.Tests.Fuzz;

/// <summary>
/// Feeds corrupt input to every parser. A parser must not throw undeclared exceptions, hang, or exceed its memory limit. The inputs are the
/// same in every run. <c>GRID_FUZZ_SECONDS</c> fuzzes each target for that long, and <c>GRID_FUZZ_SEED</c> sets the first seed, to
/// reproduce a failure.
/// </summary>
public sealed class FuzzTests
{
    private const int ShownMax = 400;

    /// <summary>The number of <see cref="HangTime"/> periods after which an input that uses no CPU time counts as blocked.</summary>
    private const int StillRoundsMax = 30;

    /// <summary>The hang limit, in CPU time. At the lowest priority on a busy machine, the test may be starved for a long time.</summary>
    private static readonly TimeSpan HangTime = TimeSpan.FromSeconds(20);

    /// <summary>The requested fuzzing duration, if any.</summary>
    private static readonly TimeSpan? Time =
        double.TryParse(Environment.GetEnvironmentVariable("GRID_FUZZ_SECONDS"), CultureInfo.InvariantCulture, out double seconds) ? TimeSpan.FromSeconds(seconds) : null;

    private static readonly int FirstSeed = int.TryParse(Environment.GetEnvironmentVariable("GRID_FUZZ_SEED"), CultureInfo.InvariantCulture, out int seed) ? seed : 0;

    public static TheoryData<string> Targets => [.. FuzzTargets.All.Keys];

    [Theory]
    [MemberData(nameof(Targets))]
    public void Any_input_is_accepted_or_rejected_cleanly(string target)
    {
        Run run = new(FuzzTargets.All[target]);
        Thread reader = new(run.Read) { IsBackground = true, Name = $"fuzz {target}" };
        reader.Start();
        (int last, TimeSpan began, int rounds) = (-1, TimeSpan.Zero, 0);
        while (!reader.Join(HangTime))
        {
            if (run.Seed != last)
                (last, began, rounds) = (run.Seed, Environment.CpuUsage.TotalTime, 0);
            else
                Assert.False(++rounds == StillRoundsMax || Environment.CpuUsage.TotalTime - began > HangTime, $"GRID_FUZZ_SEED={run.Seed}: still reading after {HangTime.TotalSeconds} s: {run.Shown}");
        }

        Assert.True(run.Fault is null, $"GRID_FUZZ_SEED={run.Seed}: {run.Fault}\n{run.Shown}");
        TestContext.Current.TestOutputHelper?.WriteLine($"{run.Seed - FirstSeed:N0} inputs");
    }

    /// <summary>Valid inputs must parse, or the other tests would prove nothing.</summary>
    [Theory]
    [MemberData(nameof(Targets))]
    public void Valid_input_is_accepted(string target) => Assert.All(FuzzTargets.All[target].Valid, input => FuzzTargets.All[target].Read([.. input]));

    private sealed class Run(FuzzTarget target)
    {
        private volatile byte[] _input = [];
        private volatile int _seed = FirstSeed;

        public int Seed => _seed;

        public string? Fault { get; private set; }

        public string Shown => $"{_input.Length} bytes: {Convert.ToHexString(_input.AsSpan(0, Math.Min(_input.Length, ShownMax)))}";

        public void Read()
        {
            // Warm up, so that one-time initialization and pool growth are not charged to an input.
            target.Read([.. target.Valid[0]]);
            long inputs = Seeds.DefaultCount(target.Inputs);
            long began = Stopwatch.GetTimestamp();
            do
            {
                _input = target.Make(_seed, repairs: Time is not null);
                byte[] input = [.. _input];
                long before = GC.GetAllocatedBytesForCurrentThread();
                try
                {
                    target.Read(input);
                }
                catch (Exception fault)
                {
                    Fault = $"{fault}";
                    return;
                }

                long allocated = GC.GetAllocatedBytesForCurrentThread() - before;
                if (allocated > target.AllocatedMax)
                {
                    Fault = $"{allocated:N0} bytes were allocated; {target.AllocatedMax:N0} are allowed.";
                    return;
                }

                _seed++;
            }
            while (Time is { } time ? Stopwatch.GetElapsedTime(began) < time : _seed - FirstSeed < inputs);
        }
    }
}

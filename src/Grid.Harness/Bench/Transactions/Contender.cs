using System.Diagnostics;
using Grid.Harness.Bench.Running;

namespace Grid.Harness.Bench.Transactions;

/// <summary>One kind of call on one system, within a row.</summary>
/// <param name="name">The name in the results.</param>
/// <param name="bank">The system.</param>
/// <param name="pick">Chooses the accounts of a call.</param>
/// <param name="call">Makes the call.</param>
/// <param name="expected">The balances that the completed calls must have left, or null if the calls change none.</param>
internal sealed class Contender(string name, IBank bank, AccountPicker pick, Func<int, int, ValueTask> call, long[]? expected)
{
    private int _seed;

    public IBank Bank => bank;

    /// <summary>The number of calls in flight.</summary>
    public int Outstanding { get; set; } = 1;

    /// <summary>Makes calls for a duration, and at least one for each caller.</summary>
    public async Task<TransferMeasurement> RunAsync(TimeSpan duration, CancellationToken cancellation)
    {
        LatencyHistogram latencies = new();
        CpuMeter meter = new(bank.ReadCpuTime);
        await Task.WhenAll(Enumerable.Range(0, Outstanding).Select(_ => CallAsync(new Random(_seed++))));
        CpuSample cost = meter.Read();
        return new TransferMeasurement(
            name,
            Outstanding,
            latencies.Count / cost.Elapsed.TotalSeconds,
            latencies.Percentile(50) / (double)TimeSpan.TicksPerMicrosecond,
            latencies.Percentile(99) / (double)TimeSpan.TicksPerMicrosecond,
            cost.Client.TotalMicroseconds / latencies.Count,
            cost.Servers?.TotalMicroseconds / latencies.Count);

        async Task CallAsync(Random random)
        {
            long now = Stopwatch.GetTimestamp();
            do
            {
                cancellation.ThrowIfCancellationRequested();
                (int from, int to) = pick(random, bank.Accounts);
                await call(from, to);
                (long sent, now) = (now, Stopwatch.GetTimestamp());
                lock (latencies)
                {
                    latencies.Record(Stopwatch.GetElapsedTime(sent, now).Ticks);
                    if (expected is not null)
                        (expected[from], expected[to]) = (expected[from] - 1, expected[to] + 1);
                }
            }
            while (Stopwatch.GetElapsedTime(meter.Began, now) < duration);
        }
    }
}

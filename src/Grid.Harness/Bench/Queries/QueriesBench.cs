using System.Globalization;
using System.Text.Json;
using Grid.Harness.Bench.Running;
using Grid.Server;
using static Grid.Harness.Bench.Reports.ReportTable;

namespace Grid.Harness.Bench.Queries;

/// <summary>The options of <c>grid bench queries</c>.</summary>
/// <param name="Orders">The data.</param>
/// <param name="Silos">The number of silos.</param>
/// <param name="Outstanding">The number of indexed queries in flight.</param>
/// <param name="Rounds">The number of measurements of each row on each server.</param>
/// <param name="Duration">The duration of a measurement.</param>
/// <param name="WarmUp">The duration of a row's warm-up on each server.</param>
/// <param name="Workloads">The rows.</param>
/// <param name="Postgres">Whether to also measure PostgreSQL.</param>
internal sealed record QueriesOptions(
    OrderData Orders, int Silos, int Outstanding, int Rounds, TimeSpan Duration, TimeSpan WarmUp, QueryWorkload[] Workloads, bool Postgres);

/// <summary>Measures queries on Grid and PostgreSQL in interleaved rounds, after checking that both return the same results.</summary>
internal sealed class QueriesBench(QueriesOptions options, Action<string> progress)
{
    private const int ComparedLookups = 100;
    private const int ComparedScans = 2;

    /// <summary>Runs all measurements. Always stops the processes that it started.</summary>
    /// <param name="folder">The directory for the servers' files.</param>
    /// <param name="cancellation">Cancels the run.</param>
    public async Task<QueriesReport> RunAsync(string folder, CancellationToken cancellation)
    {
        await using IOrderStore? postgres = options.Postgres
            ? await PostgreSqlOrderStore.StartAsync(options.Orders, options.Outstanding, Path.Combine(folder, "postgresql"), cancellation)
            : null;
        await using IOrderStore grid = new GridOrderStore(await BenchCluster.StartAsync(options.Silos, folder, cancellation));
        IOrderStore[] stores = postgres is null ? [grid] : [grid, postgres];
        progress(string.Create(CultureInfo.InvariantCulture, $"loading {options.Orders.Count:N0} orders"));
        await Task.WhenAll(stores.Select(store => Task.Run(() => store.LoadAsync(options.Orders, cancellation), cancellation)));

        // All warm-ups come first, because the runtime optimizes the rows' common code in the background for a long time.
        foreach (QueryWorkload workload in options.Workloads)
        {
            progress($"warming up {workload.Name}");
            if (postgres is not null)
                await CompareAsync(workload, grid, postgres, cancellation);
            foreach (IOrderStore store in stores)
                await RunRoundAsync(workload, store, options.WarmUp, round: 0, cancellation);
        }

        List<QueriesRow> rows = [];
        foreach (QueryWorkload workload in options.Workloads)
        {
            QueryMeasurement[] medians = await MeasureAsync(workload, stores, cancellation);
            rows.Add(new QueriesRow(workload.Name, workload.Description, workload.Goal, medians[0], medians.ElementAtOrDefault(1)));
        }

        return new QueriesReport(options.Orders.Count, options.Silos, options.Outstanding, rows);
    }

    private async Task CompareAsync(QueryWorkload workload, IOrderStore grid, IOrderStore postgres, CancellationToken cancellation)
    {
        for (int seed = 0; seed < (workload.IsScan ? ComparedScans : ComparedLookups); seed++)
        {
            (string own, string other) = (await ResultAsync(grid, seed), await ResultAsync(postgres, seed));
            if (own != other)
                throw new CommandException(ExitCode.Failed, $"the results of '{workload.Name}' differ. Grid: {own} PostgreSQL: {other}");
        }

        async Task<string> ResultAsync(IOrderStore store, int seed) =>
            JsonSerializer.Serialize(await workload.RunAsync(store, options.Orders, new Random(seed), cancellation));
    }

    private async Task<QueryMeasurement[]> MeasureAsync(QueryWorkload workload, IOrderStore[] stores, CancellationToken cancellation)
    {
        QueryMeasurement[][] rounds = await BenchRounds.InterleaveAsync(stores, options.Rounds, RoundOrder.Fixed, async (store, round) =>
        {
            QueryMeasurement measured = await RunRoundAsync(workload, store, options.Duration, round, cancellation);
            progress($"{workload.Name}, {store.Name}: {Cell(measured.QueriesPerSecond, "N1")} queries/s");
            return measured;
        });
        return [.. rounds.Select(static own => own.MedianBy(static round => round.QueriesPerSecond))];
    }

    private async Task<QueryMeasurement> RunRoundAsync(
        QueryWorkload workload, IOrderStore store, TimeSpan duration, int round, CancellationToken cancellation)
    {
        CpuMeter meter = new(store.ReadCpuTime);
        int callers = workload.IsScan ? 1 : options.Outstanding;
        long queries = (await Task.WhenAll(Enumerable.Range(round * callers, callers).Select(CallAsync))).Sum();
        CpuSample cost = meter.Read();
        return new QueryMeasurement(
            queries / cost.Elapsed.TotalSeconds,
            cost.Client.TotalMicroseconds / queries,
            cost.Servers?.TotalMicroseconds / queries);

        async Task<long> CallAsync(int seed)
        {
            Random random = new(seed);
            long count = 0;
            for (; count == 0 || meter.Elapsed < duration; count++)
                await workload.RunAsync(store, options.Orders, random, cancellation);
            return count;
        }
    }
}

using System.Globalization;
using Grid.Harness.Bench.Running;
using Grid.Server;

namespace Grid.Harness.Bench.Transactions;

/// <summary>The options of <c>grid bench transactions</c>.</summary>
internal sealed record TransactionsOptions
{
    public required int Accounts { get; init; }

    public required int Silos { get; init; }

    /// <summary>The number of replicas of each of Grid's shards.</summary>
    public required int Replicas { get; init; }

    /// <summary>The number of PostgreSQL's synchronous standbys.</summary>
    public required int Standbys { get; init; }

    /// <summary>The number of calls in flight, or null to find each contender's best one.</summary>
    public required int? Outstanding { get; init; }

    /// <summary>The number of measurements of each contender.</summary>
    public required int Rounds { get; init; }

    /// <summary>The duration of a measurement.</summary>
    public required TimeSpan Duration { get; init; }

    /// <summary>The duration of each contender's warm-up in the first row. The other rows run mostly the same code, and get a quarter.</summary>
    public required TimeSpan WarmUp { get; init; }

    public required IReadOnlyList<TransferWorkload> Workloads { get; init; }

    public required bool Postgres { get; init; }

    public required bool Orleans { get; init; }
}

/// <summary>Measures transfers on Grid, PostgreSQL and Orleans in interleaved rounds, and then verifies every balance.</summary>
internal sealed class TransactionsBench(TransactionsOptions options, Action<string> progress)
{
    private const int WarmUpOutstanding = 16;
    private const int LatencyTrials = 6;
    private static readonly int[] OutstandingCandidates = [1, 4, 16, 64, 256, 1024];

    /// <summary>Runs all measurements. Always stops the processes that it started.</summary>
    /// <param name="folder">The directory for the servers' files.</param>
    /// <param name="cancellation">Cancels the run.</param>
    /// <exception cref="CommandException">A server failed, or a balance is wrong.</exception>
    public async Task<TransactionsReport> RunAsync(string folder, CancellationToken cancellation)
    {
        await using IBank? postgres = options.Postgres
            ? await PostgreSqlBank.StartAsync(options.Accounts, options.Standbys, Path.Combine(folder, "postgresql"), cancellation)
            : null;
        await using IBank? orleans = options.Orleans ? await OrleansBank.StartAsync(options.Accounts, options.Silos, cancellation) : null;
        await using GridBank grid = await GridBank.StartAsync(options.Accounts, options.Silos, options.Replicas, folder, cancellation);
        IBank[] banks = [.. new[] { grid, postgres, orleans }.OfType<IBank>()];
        Dictionary<IBank, long[]> expected = banks.ToDictionary(static bank => bank, static bank => new long[bank.Accounts]);
        progress(string.Create(CultureInfo.InvariantCulture, $"loading {options.Accounts:N0} accounts"));
        await Task.WhenAll(banks.Select(bank => Task.Run(() => bank.LoadAsync(cancellation), cancellation)));

        // All warm-ups come first, because the runtime optimizes the rows' common code in the background for a long time.
        Contender[][] contenders = [.. options.Workloads.Select(workload => ContendersOf(workload, grid, banks, expected).ToArray())];
        foreach ((TransferWorkload workload, Contender[] row) in options.Workloads.Zip(contenders))
        {
            progress($"warming up {workload.Name}");
            foreach (Contender contender in row)
            {
                contender.Outstanding = workload.IsSequential ? 1 : Math.Min(options.Outstanding ?? WarmUpOutstanding, contender.Bank.MaxOutstanding);
                await contender.RunAsync(row == contenders[0] ? options.WarmUp : options.WarmUp / 4, cancellation);
            }
        }

        List<TransactionsRow> rows = [];
        foreach ((TransferWorkload workload, Contender[] row) in options.Workloads.Zip(contenders))
            rows.Add(await MeasureAsync(workload, row, cancellation));
        progress("verifying the balances");
        foreach (IBank bank in banks)
            Verify(bank.Name, expected[bank], await bank.ReadBalancesAsync(cancellation));
        return new TransactionsReport(options.Accounts, options.Silos, banks.ToDictionary(static bank => bank.Name, static bank => bank.Settings), rows);
    }

    /// <exception cref="CommandException">A balance is not the result of the acknowledged transfers.</exception>
    private static void Verify(string name, long[] expected, long[] actual)
    {
        if (!expected.AsSpan().SequenceEqual(actual))
        {
            throw new CommandException(ExitCode.Failed, string.Create(
                CultureInfo.InvariantCulture,
                $"the balances in {name} are not those of the acknowledged transfers, beginning with account " +
                $"{expected.AsSpan().CommonPrefixLength(actual)}. Their sum is {actual.Sum()} and must be 0."));
        }
    }

    private static IEnumerable<Contender> ContendersOf(TransferWorkload workload, GridBank grid, IBank[] banks, Dictionary<IBank, long[]> expected)
    {
        foreach (IBank bank in banks)
            yield return new Contender(bank.Name, bank, workload.Pick, bank.TransferAsync, expected[bank]);
        if (workload.Goals.ContainsKey(TransferWorkload.OneShard))
            yield return new Contender(TransferWorkload.OneShard, grid, TransferWorkload.PickInGroup, grid.TransferAsync, expected[grid]);
        if (workload.Goals.ContainsKey(TransferWorkload.PlainSet))
            yield return new Contender(TransferWorkload.PlainSet, grid, workload.Pick, (account, _) => grid.SetAsync(account), expected: null);
    }

    private async Task<TransactionsRow> MeasureAsync(TransferWorkload workload, Contender[] contenders, CancellationToken cancellation)
    {
        if (!workload.IsSequential && options.Outstanding is null)
        {
            foreach (Contender contender in contenders)
            {
                if (workload.MedianLatency is { } latency)
                    await MatchLatencyAsync(contender, latency, cancellation);
                else
                    await TuneAsync(contender, cancellation);
            }
        }

        TransferMeasurement[][] rounds = await BenchRounds.InterleaveAsync(contenders, options.Rounds, RoundOrder.Fixed, async (one, _) =>
        {
            TransferMeasurement measured = await one.RunAsync(options.Duration, cancellation);
            progress(string.Create(CultureInfo.InvariantCulture, $"{workload.Name}, {measured.Name}: {measured.PerSecond:N0}/s"));
            return measured;
        });
        TransferMeasurement[] medians = [.. rounds.Select(static own => own.MedianBy(static round => round.PerSecond))];
        IEnumerable<TransferMeasurement> others = medians.Skip(1).Select(other => other with
        {
            Ratio = medians[0].PerSecond / other.PerSecond,
            Goal = workload.Goals.TryGetValue(other.Name, out double goal) ? goal : null,
        });
        return new TransactionsRow(workload.Name, workload.Description, [medians[0], .. others]);
    }

    /// <summary>Gives a contender the concurrency at which it is fastest, because the systems differ in that by orders of magnitude.</summary>
    private async Task TuneAsync(Contender contender, CancellationToken cancellation)
    {
        List<TransferMeasurement> trials = [];
        foreach (int outstanding in OutstandingCandidates.Where(candidate => candidate <= contender.Bank.MaxOutstanding))
        {
            // The first calls open connections.
            contender.Outstanding = outstanding;
            await contender.RunAsync(TimeSpan.Zero, cancellation);
            trials.Add(await contender.RunAsync(options.Duration / 4, cancellation));
        }

        contender.Outstanding = trials.MaxBy(static trial => trial.PerSecond)!.Outstanding;
    }

    /// <summary>Gives a contender the concurrency at which it has a median latency. Under load, the two are about proportional.</summary>
    private async Task MatchLatencyAsync(Contender contender, TimeSpan latency, CancellationToken cancellation)
    {
        for (int trial = 0; trial < LatencyTrials; trial++)
        {
            // The first calls open connections.
            await contender.RunAsync(TimeSpan.Zero, cancellation);
            TransferMeasurement measured = await contender.RunAsync(options.Duration / 4, cancellation);
            double outstanding = contender.Outstanding * latency.TotalMicroseconds / measured.MedianMicroseconds;
            contender.Outstanding = (int)Math.Clamp(Math.Round(outstanding), 1, contender.Bank.MaxOutstanding);
        }
    }
}

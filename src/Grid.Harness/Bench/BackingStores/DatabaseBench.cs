using System.Diagnostics;
using Grid.Client;
using Grid.Harness.Bench.Running;
using Grid.Harness.Databases;
using Grid.Server;
using Microsoft.EntityFrameworkCore;

namespace Grid.Harness.Bench.BackingStores;

/// <summary>The options of <c>grid bench database</c>.</summary>
/// <param name="Rounds">The number of measurements of each row.</param>
/// <param name="Duration">The duration of a measurement.</param>
/// <param name="WarmUp">The duration of each row's warm-up.</param>
/// <param name="WriteDuration">The duration of a measurement that writes behind, which spans several write delays.</param>
/// <param name="HasOnlyStoredWrites">Whether to skip the gets and the keyspaces without a store.</param>
internal sealed record DatabaseBenchOptions(int Rounds, TimeSpan Duration, TimeSpan WarmUp, TimeSpan WriteDuration, bool HasOnlyStoredWrites);

/// <summary>The medians of a row's rounds. CPU times are per call, in microseconds.</summary>
internal sealed record DatabaseRow(string Name, int Outstanding, double PerSecond, double P50Us, double SiloCpuUs, double DatabaseCpuUs)
{
    /// <summary>The row that <see cref="Ratio"/> refers to, if any.</summary>
    public string? Baseline { get; init; }

    /// <summary>The median of the rounds' ratios of this throughput to the baseline's.</summary>
    public double? Ratio { get; init; }
}

/// <summary>The results of a run. This is also the JSON output.</summary>
internal sealed record DatabaseReport(IReadOnlyList<DatabaseRow> Rows, int ConcurrentMisses, long Queries);

/// <summary>
/// Measures keyspaces with and without a backing store in interleaved rounds, on two clusters of three silos with three copies and a disk.
/// Only one of the clusters has stores.
/// </summary>
internal sealed class DatabaseBench(DatabaseBenchOptions options, Action<string> progress)
{
    private const int Silos = 3;
    private const int Outstanding = 250;
    private const int ConcurrentMisses = 1000;
    private const string Plain = "plain";

    private static readonly LoadMix Gets = new(Get: 100, Set: 0);
    private static readonly LoadMix Sets = new(Get: 0, Set: 100);
    private static readonly int[] ConnectionCandidates = [4, 16, 64];

    private int _seed;

    /// <exception cref="CommandException">A server or a call failed.</exception>
    public async Task<DatabaseReport> RunAsync(string folder, CancellationToken cancellation)
    {
        await using HarnessDatabase database = await HarnessDatabase.StartAsync(network: null, cancellation);
        await using BenchCluster? bare = options.HasOnlyStoredWrites ? null : await StartAsync(Path.Combine(folder, "bare"), [], cancellation);
        await using BenchCluster backed = await StartAsync(Path.Combine(folder, "backed"), database.SiloArguments, cancellation);
        IKeyspace<long, Item> behind = backed.Grid.GetKeyspace<long, Item>(HarnessDatabase.WriteBehind);
        GridItems behindItems = new(behind, firstKey: 0);
        GridItems throughItems = new(backed.Grid.GetKeyspace<long, Item>(HarnessDatabase.WriteThrough), firstKey: SkewedItems.Keys);
        DatabaseItems directItems = new(database, firstKey: 2 * SkewedItems.Keys);

        // A miss waits until the new cluster has recorded the keyspace's store.
        foreach (string keyspace in (string[])[HarnessDatabase.WriteBehind, HarnessDatabase.WriteThrough])
            await backed.Grid.GetKeyspace<long, Item>(keyspace).GetAsync(-1, cancellationToken: cancellation);
        progress("loading");
        await LoadAsync([behindItems, directItems], cancellation);
        await behind.FlushAsync(cancellation);

        Row[] plain = bare is null ? [] : await LoadPlainRowsAsync(bare, backed, behindItems, cancellation);
        Row behindSet = new("set, write-behind", backed, behindItems, Sets) { Baseline = plain.LastOrDefault(), Flushed = behind };
        Row direct = new("update, PostgreSQL alone", backed, directItems, Sets) { Baseline = behindSet };
        Row throughSet = new("set, write-through", backed, throughItems, Sets) { Baseline = direct };
        Row[] rows = [.. plain, behindSet, direct, throughSet];
        progress("warming up");
        await TuneAsync(direct, database, cancellation);
        foreach (Row row in rows)
            await MeasureAsync(row, row.Cluster == bare ? 2 * options.WarmUp : options.WarmUp, database, cancellation);
        DatabaseRow[][] rounds = await BenchRounds.InterleaveAsync(rows, options.Rounds, RoundOrder.Alternating, (row, round) =>
        {
            progress($"round {round} of {options.Rounds}: {row.Name}");
            return MeasureAsync(row, row.Flushed is null ? options.Duration : options.WriteDuration, database, cancellation);
        });
        DatabaseRow[] medians = [.. rows.Zip(rounds, (row, own) => Summarize(own, FindRounds(row.Baseline)))];
        return new DatabaseReport(medians, ConcurrentMisses, await CountQueriesAsync(backed.Grid, database, cancellation));

        DatabaseRow[]? FindRounds(Row? row) => row is null ? null : rounds[Array.IndexOf(rows, row)];
    }

    /// <summary>Starts three silos with three copies and a disk.</summary>
    public static Task<BenchCluster> StartAsync(string folder, string[] arguments, CancellationToken cancellation)
    {
        Directory.CreateDirectory(folder);
        (string, object)[] settings = [("Grid:Replicas", Silos - 1), ("Grid:MinInSync", 1), ("Grid:DataDirectory", Path.Combine(folder, "data"))];
        return BenchCluster.StartAsync(new ServedSilos(Silos, folder, settings) { Arguments = arguments }, cancellation);
    }

    private static async Task LoadAsync(ILoadStore[] stores, CancellationToken cancellation)
    {
        foreach (ILoadStore items in stores)
            await new LoadBench(items, new LoadBenchOptions { Keys = SkewedItems.Keys, Outstanding = 4 }).PreloadAsync(cancellation);
    }

    /// <summary>Returns the rows that do not reach the database. The last one is the baseline of write-behind.</summary>
    private static async Task<Row[]> LoadPlainRowsAsync(BenchCluster bare, BenchCluster backed, GridItems hits, CancellationToken cancellation)
    {
        GridItems bareItems = new(bare.Grid.GetKeyspace<long, Item>(Plain), firstKey: 0);
        GridItems plainItems = new(backed.Grid.GetKeyspace<long, Item>(Plain), firstKey: 0);
        await LoadAsync([bareItems, plainItems], cancellation);
        Row bareGet = new("get, cluster without stores", bare, bareItems, Gets);
        Row plainGet = new("get, keyspace without a store", backed, plainItems, Gets) { Baseline = bareGet };
        Row hit = new("get, hit", backed, hits, Gets) { Baseline = plainGet };
        Row bareSet = new("set, cluster without stores", bare, bareItems, Sets);
        Row plainSet = new("set, keyspace without a store", backed, plainItems, Sets) { Baseline = bareSet };
        return [bareGet, plainGet, hit, bareSet, plainSet];
    }

    /// <summary>Gets one key that is not in memory from many callers at once, and returns the number of queries that the database ran.</summary>
    private static async Task<long> CountQueriesAsync(IGrid grid, HarnessDatabase database, CancellationToken cancellation)
    {
        IKeyspace<long, CountedItem> counted = grid.GetKeyspace<long, CountedItem>(HarnessDatabase.Counted);
        GridValue<CountedItem>[] values = await Task.WhenAll(Enumerable.Range(0, ConcurrentMisses)
            .Select(_ => counted.GetAsync(1, cancellationToken: cancellation).AsTask()));
        if (!values.All(static value => value.Found))
            throw new CommandException(ExitCode.Failed, "a get did not find a row that exists.");
        await using ItemContext context = database.Open();
        return (await context.Database.SqlQuery<long>($"SELECT nextval('loads') - 1").ToListAsync(cancellation))[0];
    }

    private static DatabaseRow Summarize(DatabaseRow[] rounds, DatabaseRow[]? baseline) => rounds[0] with
    {
        PerSecond = rounds.Median(static round => round.PerSecond),
        P50Us = rounds.Median(static round => round.P50Us),
        SiloCpuUs = rounds.Median(static round => round.SiloCpuUs),
        DatabaseCpuUs = rounds.Median(static round => round.DatabaseCpuUs),
        Baseline = baseline?[0].Name,
        Ratio = baseline is null ? null : rounds.Zip(baseline).Median(static pair => pair.First.PerSecond / pair.Second.PerSecond),
    };

    /// <summary>Gives PostgreSQL the number of connections at which it is fastest. The first pass opens them and compiles the code.</summary>
    private async Task TuneAsync(Row row, HarnessDatabase database, CancellationToken cancellation)
    {
        Dictionary<int, double> rates = [];
        foreach (int connections in ConnectionCandidates.Concat(ConnectionCandidates))
        {
            row.InFlight = connections;
            rates[connections] = (await MeasureAsync(row, options.Duration, database, cancellation)).PerSecond;
        }

        row.InFlight = rates.MaxBy(static rate => rate.Value).Key;
    }

    /// <summary>Runs one round. The time of a row that writes behind includes its final flush, so the database has kept up.</summary>
    private async Task<DatabaseRow> MeasureAsync(Row row, TimeSpan duration, HarnessDatabase database, CancellationToken cancellation)
    {
        LoadBench load = new(row.Items, new LoadBenchOptions
        {
            Mix = row.Mix,
            Outstanding = row.InFlight,
            Duration = duration,
            WarmUp = TimeSpan.Zero,
            Preload = false,
            Seed = ++_seed,
        });
        TimeSpan siloCpu = row.Cluster.ReadCpuTime();
        TimeSpan? databaseCpu = database.ReadCpuTime();
        long began = Stopwatch.GetTimestamp();
        LoadResult result = await load.RunAsync(cancellation);
        if (row.Flushed is { } keyspace)
            await keyspace.FlushAsync(cancellation);
        double seconds = Stopwatch.GetElapsedTime(began).TotalSeconds;
        if (result.Errors.Count > 0 || result.Misses > 0)
            throw new CommandException(ExitCode.Failed, $"{row.Name}: {result.Misses} misses; errors: {string.Join(", ", result.Errors)}.");
        return new DatabaseRow(
            row.Name,
            row.InFlight,
            result.Calls / seconds,
            result.P50Us,
            (row.Cluster.ReadCpuTime() - siloCpu).TotalMicroseconds / result.Calls,
            ((database.ReadCpuTime() - databaseCpu)?.TotalMicroseconds ?? 0) / result.Calls);
    }

    private sealed record Row(string Name, BenchCluster Cluster, ILoadStore Items, LoadMix Mix)
    {
        public Row? Baseline { get; init; }

        /// <summary>The keyspace to flush at the end of each round, if any.</summary>
        public IKeyspace<long, Item>? Flushed { get; init; }

        public int InFlight { get; set; } = Outstanding;
    }
}

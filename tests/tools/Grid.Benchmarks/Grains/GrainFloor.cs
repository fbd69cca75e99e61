using System.Diagnostics;
using System.Text.Json;
using Grid.Benchmarks.Caches;
using Grid.Client;
using Grid.Client.Contracts;
using Microsoft.Extensions.Configuration;
using Orleans.Concurrency;

namespace Grid.Benchmarks.Grains;

/// <summary>
/// Compares the silos' CPU time for a get through the grain client APIs with the floor: an empty grain call with the same payload on
/// default Orleans silos. Calls arrive at a fixed rate, the rounds are interleaved, and the time includes the silos' background work.
/// </summary>
internal static class GrainFloor
{
    public const string CommandName = "grain-floor";
    public const int ValueBytes = 1000;

    private const string Keyspace = "floor";
    private const int Clients = 4;
    private const int Keys = 2000;
    private const int RoundSeconds = 3;

    /// <param name="grid">The path of the <c>grid</c> program.</param>
    /// <param name="arguments">
    /// Any of <c>--rate</c> per second, <c>--rounds</c>, <c>--warm-up</c> in rounds, <c>--port</c>, and <c>--json true</c>.
    /// </param>
    public static async Task RunAsync(string grid, string[] arguments)
    {
        IConfiguration options = new ConfigurationBuilder().AddCommandLine(arguments).Build();
        using FloorCluster orleans = new(options.GetValue("port", 21_500));
        using FloorCluster ours = new(options.GetValue("port", 21_500) + 10);
        await Task.WhenAll(orleans.StartOrleansAsync(), ours.StartGridAsync(grid));
        Row[] rows = await CreateRowsAsync(orleans, ours);
        int rate = options.GetValue("rate", 2000);

        // Each of Grid's rows warms up the same silos, so the baseline runs once for each of them.
        Row[] warmUp = [.. rows[1..].SelectMany(row => (Row[])[rows[0], row])];
        for (int round = 0; round < options.GetValue("warm-up", 8); round++)
        {
            foreach (Row row in warmUp)
                await MeasureAsync(row, rate);
        }

        for (int round = 0; round < options.GetValue("rounds", 7); round++)
        {
            foreach (Row row in round % 2 == 0 ? rows : Enumerable.Reverse(rows))
                row.Rounds.Add(await MeasureAsync(row, rate));
        }

        if (options.GetValue("json", false))
        {
            Console.WriteLine(JsonSerializer.Serialize(rows.SelectMany(static row => row.Rounds), JsonSerializerOptions.Web));
            return;
        }

        foreach (Row row in rows)
        {
            double ratio = Median(row.Costs.Zip(rows[0].Costs, static (cost, floor) => cost / floor));
            CacheHosts.Print(
                $"{row.Name,-18}{Median(row.Costs),5:F0} µs ({row.Costs.Min():F0} to {row.Costs.Max():F0}), {ratio:F2} x floor");
        }
    }

    private static async Task<Row[]> CreateRowsAsync(FloorCluster orleans, FloorCluster ours)
    {
        IClusterClient[] plain = await orleans.ConnectAsync(Clients);
        IClusterClient[] clients = await ours.ConnectAsync(Clients);
        IKeyspace[] keyspaces = Array.ConvertAll(clients, static client => client.GetGrid().GetKeyspace(Keyspace));
        IClusterClient[] gridClients = await ours.ConnectAsync(Clients, static client => client.AddGridClient());
        IKeyspace[] direct = Array.ConvertAll(gridClients, static client => client.GetGrid().GetKeyspace(Keyspace));
        IKeyspaceGrain[] grains = Array.ConvertAll(clients, static client => client.GetGrain<IKeyspaceGrain>(Keyspace));
        await clients[0].GetGrid().WaitUntilReadyAsync(TimeSpan.FromMinutes(2));
        CallOptions patient = new() { Timeout = TimeSpan.FromMinutes(2) };
        await Task.WhenAll(Enumerable.Range(0, Keys).Select(async key =>
            await keyspaces[0].SetAsync(BitConverter.GetBytes(key), new byte[ValueBytes], options: patient)));
        return
        [
            new("Empty grain call", orleans, async (i, key) =>
                await plain[i].GetGrain<IEmptyGrain>(key[0] % FloorCluster.Silos).GetAsync(key)),
            new("AddGridClient()", ours, async (i, key) => await direct[i].GetAsync(key)),
            new("GetGrid()", ours, async (i, key) => await keyspaces[i].GetAsync(key)),
            new("IKeyspaceGrain", ours, async (i, key) => await grains[i].GetAsync(new GetRequest { Key = key })),
        ];
    }

    private static async Task<Round> MeasureAsync(Row row, int rate)
    {
        Task<double>[] calls = new Task<double>[rate * RoundSeconds];
        double before = row.Cluster.CpuMicroseconds;
        await Task.Factory.StartNew(StartCalls, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
        double[] latencies = await Task.WhenAll(calls);
        double cost = (row.Cluster.CpuMicroseconds - before) / calls.Length;
        Array.Sort(latencies);
        return new Round(row.Name, cost, latencies[calls.Length / 2], latencies[calls.Length * 99 / 100]);

        async Task<double> TimeCallAsync(int client)
        {
            long began = Stopwatch.GetTimestamp();
            await row.Get(client, BitConverter.GetBytes(Random.Shared.Next(Keys)));
            return Stopwatch.GetElapsedTime(began).TotalMicroseconds;
        }

        void StartCalls()
        {
            long began = Stopwatch.GetTimestamp();
            for (int i = 0; i < calls.Length; i++)
            {
                while (Stopwatch.GetElapsedTime(began).TotalSeconds * rate < i)
                    Thread.Sleep(1);
                calls[i] = TimeCallAsync(i % Clients);
            }
        }
    }

    private static double Median(IEnumerable<double> values)
    {
        double[] sorted = [.. values.Order()];
        return sorted[sorted.Length / 2];
    }

    private sealed record Row(string Name, FloorCluster Cluster, Func<int, byte[], Task> Get)
    {
        public List<Round> Rounds { get; } = [];

        public IEnumerable<double> Costs => Rounds.Select(static round => round.SilosUs);
    }

    /// <summary>The silos' CPU time for each call, and the latency, in microseconds.</summary>
    private sealed record Round(string Api, double SilosUs, double P50Us, double P99Us);
}

/// <summary>A grain that does no work.</summary>
public interface IEmptyGrain : IGrainWithIntegerKey
{
    /// <summary>Returns the same value for every key.</summary>
    ValueTask<Immutable<byte[]>> GetAsync([Immutable] byte[] key);
}

/// <summary>A stateless worker runs on the client's gateway, so no call takes a second hop.</summary>
[StatelessWorker]
public sealed class EmptyGrain : Grain, IEmptyGrain
{
    private static readonly Immutable<byte[]> Value = new(new byte[GrainFloor.ValueBytes]);

    /// <inheritdoc/>
    public ValueTask<Immutable<byte[]>> GetAsync(byte[] key) => new(Value);
}

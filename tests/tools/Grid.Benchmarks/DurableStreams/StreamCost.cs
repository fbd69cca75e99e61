using System.Diagnostics;
using Grid.Benchmarks.Caches;
using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.DurableStreams;
using Grid.Silo;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Streams;

namespace Grid.Benchmarks.DurableStreams;

/// <summary>
/// Compares durable streams with Orleans' memory streams, on three silos in this process with three copies of each shard. Producers run in
/// all silos, and each stream has a grain with an implicit subscription.
/// </summary>
internal static class StreamCost
{
    public const string CommandName = "durable-streams";

    private const string Durable = "durable";
    private const string Memory = "memory";
    private const string TunedMemory = "memory-1ms";
    private const int PayloadBytes = 100;
    private const int Streams = 64;
    private const int Producers = 256;
    private const int Rounds = 3;

    /// <summary>Producers pause at this many undelivered events, because a memory queue throws at 16,384 entries.</summary>
    private const int MaxUndelivered = 16_000;

    private static readonly TimeSpan RoundTime = TimeSpan.FromSeconds(2);

    /// <summary>The JIT compiles in the background for about this long after the load changes.</summary>
    private static readonly TimeSpan WarmUpTime = TimeSpan.FromSeconds(20);

    /// <param name="arguments"><c>speed</c> and the providers to compare, <c>stuck</c>, or <c>many</c> and one provider.</param>
    public static Task RunAsync(string[] arguments) => arguments switch
    {
        [] => MeasureSpeedAsync([Durable, Memory]),
        ["speed", .. [_, ..] providers] => MeasureSpeedAsync(providers),
        ["stuck"] => MeasureStuckAsync(),
        ["many", string provider] => MeasureManyStreamsAsync(provider),
        _ => Console.Error.WriteLineAsync($"Use 'speed PROVIDER...', 'stuck' or 'many PROVIDER', with {Durable}, {Memory} or {TunedMemory}."),
    };

    /// <summary>The rounds of the providers are interleaved. Run the tuned one alone, because its polling slows down the others.</summary>
    private static async Task MeasureSpeedAsync(string[] providers)
    {
        IHost[] silos = await StartAsync(providers);
        foreach (string provider in providers)
            await MeasureThroughputAsync(silos, provider, batch: 1, WarmUpTime);
        foreach (int batch in new[] { 1, 50 })
        {
            Dictionary<string, List<Round>> results = providers.ToDictionary(static name => name, static _ => new List<Round>());
            for (int round = 0; round < Rounds; round++)
            {
                foreach (string provider in providers)
                    results[provider].Add(await MeasureThroughputAsync(silos, provider, batch, RoundTime));
            }

            foreach ((string provider, List<Round> rounds) in results)
            {
                Round median = rounds.OrderBy(static round => round.PerSecond).ElementAt(Rounds / 2);
                CacheHosts.Print($"{provider,-10} batches of {batch,2}: {median.PerSecond:N0}/s, {median.CpuMicroseconds:F1} µs of CPU");
            }
        }

        foreach (string provider in providers)
            await MeasureLatencyAsync(silos, provider);
    }

    /// <summary>Measures the healthy streams beside one more, whose subscriber is stuck in every other round.</summary>
    private static async Task MeasureStuckAsync()
    {
        IHost[] silos = await StartAsync([Durable]);
        await MeasureThroughputAsync(silos, Durable, batch: 1, WarmUpTime);
        List<double> ratios = [];
        for (int round = 0; round < Rounds; round++)
            ratios.Add(await MeasureAsync(isStuck: true) / await MeasureAsync(isStuck: false));
        double median = ratios.Order().ElementAt(Rounds / 2);
        CacheHosts.Print($"With 1 of {Streams + 1} subscriptions stuck, the others keep {median:F2} of their rate.");

        async Task<double> MeasureAsync(bool isStuck)
        {
            TaskCompletionSource release = new();
            StreamSinkGrain.Stuck = isStuck ? release.Task : Task.CompletedTask;
            Task<Round> round = MeasureThroughputAsync(silos, Durable, batch: 1, RoundTime);
            await Task.WhenAll(Enumerable.Range(0, Producers / Streams).Select(async producer =>
            {
                while (!round.IsCompleted)
                    await StreamOf(silos, Durable, key: -1, producer).OnNextAsync(new byte[PayloadBytes]);
            }));
            release.SetResult();
            return (await round).PerSecond;
        }
    }

    /// <summary>Measures from the first call until the last delivery.</summary>
    private static async Task<Round> MeasureThroughputAsync(IHost[] silos, string provider, int batch, TimeSpan time)
    {
        long began = Stopwatch.GetTimestamp();
        long before = StreamSinkGrain.Delivered;
        long published = 0;
        TimeSpan cpu = Environment.CpuUsage.TotalTime;
        await Task.WhenAll(Enumerable.Range(0, Producers).Select(producer => Task.Run(async () =>
        {
            IAsyncStream<byte[]> stream = StreamOf(silos, provider, producer % Streams, producer);
            while (Stopwatch.GetElapsedTime(began) < time)
            {
                if (Volatile.Read(ref published) - (StreamSinkGrain.Delivered - before) > MaxUndelivered)
                {
                    await Task.Delay(1);
                    continue;
                }

                await stream.OnNextBatchAsync([.. Enumerable.Range(0, batch).Select(static _ => new byte[PayloadBytes])]);
                Interlocked.Add(ref published, batch);
            }
        })));
        await UntilDeliveredAsync(before + published);
        TimeSpan used = Environment.CpuUsage.TotalTime - cpu;
        return new Round(published / Stopwatch.GetElapsedTime(began).TotalSeconds, used.TotalMicroseconds / published);
    }

    private static async Task MeasureLatencyAsync(IHost[] silos, string provider)
    {
        const int Events = 800;
        long before = StreamSinkGrain.Delivered;
        StreamSinkGrain.Latencies.Clear();
        List<Task> calls = [];
        using PeriodicTimer timer = new(TimeSpan.FromMilliseconds(5));
        long began = Stopwatch.GetTimestamp();
        for (int i = 0; i < Events && await timer.WaitForNextTickAsync(); i++)
        {
            byte[] payload = new byte[PayloadBytes];
            BitConverter.TryWriteBytes(payload, Stopwatch.GetTimestamp());
            calls.Add(StreamOf(silos, provider, i % Streams, i).OnNextAsync(payload));
        }

        double rate = Events / Stopwatch.GetElapsedTime(began).TotalSeconds;
        await Task.WhenAll(calls);
        await UntilDeliveredAsync(before + Events);
        double[] sorted = [.. StreamSinkGrain.Latencies.Order()];
        CacheHosts.Print($"{provider,-12} at {rate:F0} events/s: p50 {sorted[Events / 2]:F2} ms, p99 {sorted[Events * 99 / 100]:F2} ms");
    }

    /// <summary>Sends the same events to few streams and to many. The grains deactivate, so that only the provider's memory remains.</summary>
    private static async Task MeasureManyStreamsAsync(string provider)
    {
        const int Events = 100_000;
        IHost[] silos = await StartAsync([provider]);
        await MeasureThroughputAsync(silos, provider, batch: 1, RoundTime / 10);
        await PrintIdleAsync("before");
        foreach (int streams in new[] { Streams, Events })
        {
            long before = StreamSinkGrain.Delivered;
            long began = Stopwatch.GetTimestamp();
            ParallelOptions parallel = new() { MaxDegreeOfParallelism = Producers };
            await Parallel.ForAsync(0, Events, parallel, async (i, token) =>
            {
                while (i - (StreamSinkGrain.Delivered - before) > MaxUndelivered)
                    await Task.Delay(10, token);
                await StreamOf(silos, provider, i % streams, i).OnNextAsync(new byte[PayloadBytes]);
            });
            await UntilDeliveredAsync(before + Events);
            await PrintIdleAsync($"{Events:N0} more events on {streams:N0} streams, in {Stopwatch.GetElapsedTime(began).TotalSeconds:F1} s");
        }

        async Task PrintIdleAsync(string state)
        {
            await StreamSinkGrain.DeactivateAllAsync();
            await Task.Delay(WarmUpTime);
            long bytes = GC.GetTotalMemory(forceFullCollection: true);
            TimeSpan idle = TimeSpan.FromSeconds(5);
            TimeSpan cpu = Environment.CpuUsage.TotalTime;
            await Task.Delay(idle);
            double share = (Environment.CpuUsage.TotalTime - cpu) / idle;
            IKeyspace keyspace = silos[0].Services.GetRequiredService<IGrid>().GetKeyspace(DurableStreamAdmin.KeyspacePrefix + Durable);
            object stored = await keyspace.GetStatisticsAsync();
            CacheHosts.Print($"{provider}, {state}: heap {bytes / 1e6:F0} MB, idle CPU {share:P1} of a core, {stored}");
        }
    }

    private static async Task UntilDeliveredAsync(long total)
    {
        using CancellationTokenSource timeout = new(TimeSpan.FromMinutes(1));
        while (StreamSinkGrain.Delivered < total)
            await Task.Delay(1, timeout.Token);
    }

    private static IAsyncStream<byte[]> StreamOf(IHost[] silos, string provider, int key, int producer) =>
        silos[producer % silos.Length].Services.GetRequiredKeyedService<IStreamProvider>(provider)
            .GetStream<byte[]>(StreamSinkGrain.Namespace, key);

    private static async Task<IHost[]> StartAsync(string[] providers)
    {
        IHost first = await StartSiloAsync();
        string seed = $"ConnectionStrings:grid=127.0.0.1:{first.Services.GetRequiredService<IOptions<EndpointOptions>>().Value.SiloPort}";
        IHost[] silos = [first, await StartSiloAsync(seed), await StartSiloAsync(seed)];
        await UntilHealthyAsync(first);
        return silos;

        Task<IHost> StartSiloAsync(params string[] settings) => CacheHosts.StartAsync(
            builder => builder.AddGrid().UseOrleans(silo => Array.ForEach(providers, provider => Add(silo, provider))),
            ["Silo:SiloPort=0", "Silo:GatewayPort=0", "Grid:Replicas=2", "Grid:ProbeTimeoutMs=5000", .. settings]);

        static void PollEachMillisecond(StreamPullingAgentOptions agent) => agent.GetQueueMsgsTimerPeriod = TimeSpan.FromMilliseconds(1);

        static void Add(ISiloBuilder silo, string provider)
        {
            if (provider == Durable)
            {
                silo.AddGridDurableStreams(provider);
                return;
            }

            // Without explicit subscriptions, memory streams need no subscription store, which is their fastest setup.
            silo.AddMemoryStreams(provider, memory =>
            {
                memory.ConfigureStreamPubSub(StreamPubSubType.ImplicitOnly);
                if (provider == TunedMemory)
                    memory.ConfigurePullingAgent(static agent => agent.Configure(PollEachMillisecond));
            });
        }
    }

    private static async Task UntilHealthyAsync(IHost silo)
    {
        using CancellationTokenSource timeout = new(TimeSpan.FromMinutes(1));
        IGridOperatorGrain cluster = silo.Services.GetRequiredService<IGrainFactory>().GetGrain<IGridOperatorGrain>(0);
        while (!IsHealthy(await cluster.GetStatusAsync()))
            await Task.Delay(200, timeout.Token);

        static bool IsHealthy(ClusterStatus status) => status.Shards.All(static shard => shard.InSync.Count == 3)
            && status.Shards.CountBy(static shard => shard.Primary ?? "").Min(static share => share.Value) >= (status.Shards.Count / 3) - 1
            && status.Shards.DistinctBy(static shard => shard.Primary).Count() == 3;
    }

    private sealed record Round(double PerSecond, double CpuMicroseconds);
}

using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;
using System.Text.Json;
using Grid.Benchmarks.Caches;
using Grid.Silo;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Grid.Benchmarks.Replication;

/// <summary>Counts the Orleans calls that the silos of an idle cluster receive, by method. Each silo is a process of this program.</summary>
internal static class IdleCalls
{
    public const string CommandName = "idle-calls";

    private const string SiloMode = "silo";
    private const string CpuTime = "CPU time in ms";
    private const int ShardsPerSilo = 3;
    private const int Zones = 3;
    private const int MaxWindows = 20;
    private static readonly TimeSpan Window = TimeSpan.FromSeconds(10);

    /// <summary>Runs with the arguments <c>[SILOS [FIRST-PORT]]</c>.</summary>
    public static async Task RunAsync(string[] arguments)
    {
        if (arguments is [SiloMode, .. string[] settings])
        {
            await RunSiloAsync(settings);
            return;
        }

        int count = int.Parse(arguments.ElementAtOrDefault(0) ?? "12", CultureInfo.InvariantCulture);
        int firstPort = int.Parse(arguments.ElementAtOrDefault(1) ?? "11111", CultureInfo.InvariantCulture);
        List<Process> silos = [];
        try
        {
            for (int index = 0; index < count; index++)
            {
                silos.Add(StartSilo(index, count, firstPort));
                await TakeCountsAsync(silos[index]);
                CacheHosts.Print($"Silo {index + 1} of {count} has started.");
            }

            foreach ((string name, double rate) in await MeasureIdleAsync(silos))
                CacheHosts.Print($"{rate,8:F2} per silo and second: {name}");
        }
        finally
        {
            silos.ForEach(static silo => silo.Kill());
        }
    }

    /// <summary>Returns the rates of the second window in a row in which no copy has moved.</summary>
    private static async Task<SortedDictionary<string, double>> MeasureIdleAsync(List<Process> silos)
    {
        int idleWindows = 0;
        for (int window = 0; window < MaxWindows; window++)
        {
            await Task.WhenAll(silos.Select(TakeCountsAsync));
            long began = Stopwatch.GetTimestamp();
            await Task.Delay(Window);
            Dictionary<string, long>[] counts = await Task.WhenAll(silos.Select(TakeCountsAsync));
            double siloSeconds = Stopwatch.GetElapsedTime(began).TotalSeconds * silos.Count;
            SortedDictionary<string, double> rates = new(StringComparer.Ordinal);
            foreach ((string name, long count) in counts.SelectMany(static silo => silo))
                rates[name] = rates.GetValueOrDefault(name) + (count / siloSeconds);
            idleWindows = rates.Keys.Any(static name => name.EndsWith(".AttachAsync", StringComparison.Ordinal)) ? 0 : idleWindows + 1;
            if (idleWindows == 2)
                return rates;
        }

        throw new TimeoutException($"Copies were still moving after {MaxWindows * Window}. The machine may be overloaded; use fewer silos.");
    }

    private static Process StartSilo(int index, int count, int firstPort)
    {
        string[] arguments =
        [
            CommandName,
            SiloMode,
            $"ConnectionStrings:grid=127.0.0.1:{firstPort}",
            $"Silo:SiloPort={firstPort + (2 * index)}",
            $"Silo:GatewayPort={firstPort + (2 * index) + 1}",
            $"Silo:Zone=zone-{index % Zones}",
            $"Grid:ShardCount={count * ShardsPerSilo}",
            "Grid:Replicas=2",
        ];
        return Process.Start(new ProcessStartInfo(Environment.ProcessPath!, arguments)
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
        })!;
    }

    private static async Task<Dictionary<string, long>> TakeCountsAsync(Process silo)
    {
        await silo.StandardInput.WriteLineAsync();
        string line = await silo.StandardOutput.ReadLineAsync() ?? throw new IOException($"Silo process {silo.Id} has exited.");
        return JsonSerializer.Deserialize<Dictionary<string, long>>(line)!;
    }

    /// <summary>Answers each line of input with the counts since the previous one.</summary>
    private static async Task RunSiloAsync(string[] settings)
    {
        CallCounter counter = new();
        using IHost host = await CacheHosts.StartAsync(
            builder => builder.AddGrid().Services.AddSingleton<IIncomingGrainCallFilter>(counter)
                .Configure<GridProcessOptions>(static process => process.FilterInternalCalls = true), settings);
        TimeSpan before = TimeSpan.Zero;
        while (Console.ReadLine() is not null)
        {
            ConcurrentDictionary<string, long> counts = counter.Take();
            TimeSpan used = Environment.CpuUsage.TotalTime;
            counts[CpuTime] = (long)(used - before).TotalMilliseconds;
            before = used;
            Console.WriteLine(JsonSerializer.Serialize(counts));
        }
    }

    private sealed class CallCounter : IIncomingGrainCallFilter
    {
        private ConcurrentDictionary<string, long> _counts = new();

        public ConcurrentDictionary<string, long> Take() => Interlocked.Exchange(ref _counts, new());

        public Task Invoke(IIncomingGrainCallContext context)
        {
            string name = $"{context.InterfaceMethod.DeclaringType?.Name}.{context.InterfaceMethod.Name}";
            _counts.AddOrUpdate(name, 1, static (_, count) => count + 1);
            return context.Invoke();
        }
    }
}

using System.Diagnostics.Metrics;
using System.Globalization;
using Grid.Client;
using Grid.Harness.Chaos.Load;
using Grid.Histories;
using Grid.Server;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Grid.Harness.Chaos.Holders;

/// <summary>A client process that reads or writes the keys of a leased cache, and prints each call as a line of a history.</summary>
/// <remarks>Each key has its own read in flight, so that a call to an unreachable primary does not hold up the cached reads.</remarks>
internal sealed class CacheClient(IKeyspace<string, string> keyspace, HistoryClock clock)
{
    /// <summary>The hidden command that runs <see cref="RunAsync"/>.</summary>
    public const string Command = "chaos-cache-client";

    public const string Keyspace = "catalog";
    public const int Keys = 48;

    /// <summary>Starts a line with the history's time and the number of hits so far.</summary>
    public const string HitsPrefix = "# hits ";

    private static readonly TimeSpan ReadInterval = TimeSpan.FromMilliseconds(40);

    /// <summary>Each key is written less often than once a second, so that it stays cacheable.</summary>
    private static readonly TimeSpan WriteInterval = TimeSpan.FromMilliseconds(40);

    /// <summary>Runs the client until SIGTERM.</summary>
    /// <param name="isWriter">Whether it writes instead of reading.</param>
    /// <param name="origin">The <see cref="HistoryClock.Origin"/> that all processes share.</param>
    /// <param name="settings">The host's command-line arguments.</param>
    public static async Task<int> RunAsync(bool isWriter, long origin, string[] settings)
    {
        using IHost host = BuildHost(settings);
        await host.StartAsync();
        IGrid grid = host.Services.GetRequiredService<IGrid>();
        CacheClient client = new(grid.GetKeyspace<string, string>(Keyspace), new HistoryClock(origin, originUnixMs: 0));
        CancellationToken stopping = host.Services.GetRequiredService<IHostApplicationLifetime>().ApplicationStopping;
        await (isWriter ? client.WriteAsync(stopping) : client.ReadAsync(stopping));
        await host.StopAsync(CancellationToken.None);
        return ExitCode.Done;
    }

    /// <summary>Reads a key until it is cached, and returns without stopping or disposing of the host, as many tools do.</summary>
    public static async Task<int> ReadAndExitAsync(string[] settings)
    {
        IHost host = BuildHost(settings);
        await host.StartAsync();
        IKeyspace<string, string> keyspace = host.Services.GetRequiredService<IGrid>().GetKeyspace<string, string>(Keyspace);
        for (int hits = 0; hits < 3; await Task.Delay(ReadInterval))
        {
            ValueTask<GridValue<string>> read = keyspace.GetAsync("0");
            hits = read.IsCompleted ? hits + 1 : 0;
            await read;
        }

        return ExitCode.Done;
    }

    private static IHost BuildHost(string[] settings)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(new() { ApplicationName = "grid", Args = settings });
        builder.AddGridClient();
        return builder.Build();
    }

    private async Task ReadAsync(CancellationToken stopping)
    {
        long hits = 0;
        using MeterListener listener = new();
        listener.InstrumentPublished = static (instrument, own) =>
        {
            if (instrument.Name == "grid.client.leased.reads")
                own.EnableMeasurementEvents(instrument);
        };
        listener.SetMeasurementEventCallback<long>((_, value, tags, _) => hits = tags is [{ Value: "hit" }] ? value : hits);
        listener.Start();
        Task?[] reads = new Task?[Keys];
        while (!stopping.IsCancellationRequested)
        {
            for (int key = 0; key < Keys; key++)
                reads[key] = reads[key] is { IsCompleted: false } running ? running : CallAsync(key, value: null);
            listener.RecordObservableInstruments();
            Console.WriteLine(string.Create(CultureInfo.InvariantCulture, $"{HitsPrefix}{clock.NowUs} {hits}"));
            await Task.Delay(ReadInterval, CancellationToken.None);
        }
    }

    private async Task WriteAsync(CancellationToken stopping)
    {
        Task?[] writes = new Task?[Keys];
        for (int turn = 0; !stopping.IsCancellationRequested; turn++)
        {
            if (writes[turn % Keys] is not { IsCompleted: false })
                writes[turn % Keys] = CallAsync(turn % Keys, string.Create(CultureInfo.InvariantCulture, $"{Environment.ProcessId}-{turn}"));
            await Task.Delay(WriteInterval, CancellationToken.None);
        }

        await Task.WhenAll(writes.OfType<Task>());
    }

    /// <summary>Gets a key, or sets it if there is a value. A read that fails has no effect, so the history omits it.</summary>
    private async Task CallAsync(int key, string? value)
    {
        HistoryOperation call = new()
        {
            Client = Environment.ProcessId,
            CallUs = clock.NowUs,
            Keyspace = Keyspace,
            Key = key.ToString(CultureInfo.InvariantCulture),
            Action = value is null ? HistoryAction.Get : HistoryAction.Set,
            Value = value ?? "",
            Outcome = HistoryOutcome.Done,
        };
        try
        {
            if (value is not null)
                await keyspace.SetAsync(call.Key, value);
            else if ((await keyspace.GetAsync(call.Key)).TryGet(out string? found))
                call = call with { Found = found };
            else
                call = call with { Outcome = HistoryOutcome.Absent };
            Console.WriteLine(HistoryText.Line(call with { ReturnUs = clock.NowUs }));
        }
        catch (GridException failure)
        {
            if (value is not null && failure is GridIndeterminateException)
                Console.WriteLine(HistoryText.Line(call with { Outcome = HistoryOutcome.Unknown }));
        }
    }
}

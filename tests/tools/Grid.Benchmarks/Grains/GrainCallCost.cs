using System.Diagnostics;
using System.Net;
using Grid.Benchmarks.Caches;
using Grid.Client;
using Grid.Silo;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Runtime.Placement;

namespace Grid.Benchmarks.Grains;

/// <summary>
/// Measures calls to an application's own grains over Grid's sockets and over those of Orleans. Each setup has two silos and an Orleans
/// client in this process, and the rounds of the setups are interleaved.
/// </summary>
internal static class GrainCallCost
{
    public const string CommandName = "grain-calls";

    private const int Rounds = 11;
    private const int MaxCallers = 64;

    private static readonly TimeSpan RoundTime = TimeSpan.FromSeconds(0.4);
    private static readonly TimeSpan WarmUpTime = TimeSpan.FromSeconds(1.2);

    private static readonly (bool IsFromSilo, int Callers, int Bytes)[] Rows =
        [(false, 1, 100), (false, MaxCallers, 100), (false, 8, 64 << 10), (true, 1, 100), (true, MaxCallers, 100), (true, 8, 64 << 10)];

    public static async Task RunAsync()
    {
        Setup[] setups = [await Setup.StartAsync(keepsOrleansTransport: false), await Setup.StartAsync(keepsOrleansTransport: true)];
        foreach ((bool isFromSilo, int callers, int bytes) in Rows)
        {
            foreach (Setup setup in setups)
                await MeasureAsync(setup.Grains(isFromSilo)[..callers], bytes, WarmUpTime);
        }

        CacheHosts.Print($"{"caller, calls in flight, size",-30}{"Grid's sockets",34}{"Orleans' sockets",34}");
        foreach ((bool isFromSilo, int callers, int bytes) in Rows)
        {
            List<Round>[] rounds = [[], []];
            for (int turn = 0; turn < 2 * Rounds; turn++)
            {
                // The setups take turns at going first.
                int index = (turn + (turn / 2)) % 2;
                rounds[index].Add(await MeasureAsync(setups[index].Grains(isFromSilo)[..callers], bytes, RoundTime));
            }

            CacheHosts.Print($"{$"{(isFromSilo ? "silo" : "client")}, {callers}, {bytes} B",-30}{Median(rounds[0]),34}{Median(rounds[1]),34}");
        }

        await Task.WhenAll(setups.Select(static setup => setup.StopAsync()));
    }

    private static async Task<Round> MeasureAsync(IEchoGrain[] grains, int bytes, TimeSpan time)
    {
        byte[] payload = new byte[bytes];
        (long began, TimeSpan cpu) = (Stopwatch.GetTimestamp(), Environment.CpuUsage.TotalTime);
        long[] calls = await Task.WhenAll(grains.Select(async grain =>
        {
            long count = 0;
            for (; Stopwatch.GetElapsedTime(began) < time; count++)
                await grain.EchoAsync(payload);
            return count;
        }));
        return new Round(
            calls.Sum() / Stopwatch.GetElapsedTime(began).TotalSeconds, (Environment.CpuUsage.TotalTime - cpu).TotalMicroseconds / calls.Sum());
    }

    private static string Median(List<Round> rounds)
    {
        return FormattableString.Invariant($"{Of(static round => round.PerSecond):N0}/s, {Of(static round => round.CpuMicroseconds):F1} µs of CPU");

        double Of(Func<Round, double> figure) => rounds.Select(figure).Order().ElementAt(rounds.Count / 2);
    }

    private sealed record Round(double PerSecond, double CpuMicroseconds);

    /// <summary>The grains live on one silo, so that every call from the client or the other silo crosses one socket.</summary>
    private sealed record Setup(IHost Owner, IHost Other, IHost Client)
    {
        public static async Task<Setup> StartAsync(bool keepsOrleansTransport)
        {
            IHost owner = await StartSiloAsync();
            EndpointOptions ports = owner.Services.GetRequiredService<IOptions<EndpointOptions>>().Value;
            IHost other = await StartSiloAsync($"ConnectionStrings:grid=127.0.0.1:{ports.SiloPort}");
            IHost client = await CacheHosts.StartAsync(builder => builder.UseOrleansClient(orleans => orleans
                .UseStaticClustering(new IPEndPoint(IPAddress.Loopback, ports.GatewayPort))
                .Configure<ClusterOptions>(static cluster => cluster.ClusterId = cluster.ServiceId = "grid")));
            Setup setup = new(owner, other, client);
            RequestContext.Set(IPlacementDirector.PlacementHintKey, owner.Services.GetRequiredService<ILocalSiloDetails>().SiloAddress);
            await Task.WhenAll(setup.Grains(isFromSilo: true).Select(static grain => grain.EchoAsync([])));
            return setup;

            Task<IHost> StartSiloAsync(params string[] settings) => CacheHosts.StartAsync(
                builder =>
                {
                    builder.AddGrid();
                    builder.Services.Configure<GridTransportOptions>(options => options.KeepOrleansTransport = keepsOrleansTransport);
                },
                ["Silo:SiloPort=0", "Silo:GatewayPort=0", "Grid:ShardCount=4", "Grid:DrainMs=0", .. settings]);
        }

        public IEchoGrain[] Grains(bool isFromSilo)
        {
            IGrainFactory factory = (isFromSilo ? Other : Client).Services.GetRequiredService<IGrainFactory>();
            return [.. Enumerable.Range(0, MaxCallers).Select(key => factory.GetGrain<IEchoGrain>(key))];
        }

        public async Task StopAsync()
        {
            foreach (IHost host in new[] { Client, Other, Owner })
            {
                await host.StopAsync();
                host.Dispose();
            }
        }
    }
}

/// <summary>An application's grain that does no work of its own.</summary>
public interface IEchoGrain : IGrainWithIntegerKey
{
    /// <summary>Returns its argument.</summary>
    Task<byte[]> EchoAsync(byte[] payload);
}

/// <inheritdoc cref="IEchoGrain"/>
public sealed class EchoGrain : Grain, IEchoGrain
{
    /// <inheritdoc/>
    public Task<byte[]> EchoAsync(byte[] payload) => Task.FromResult(payload);
}

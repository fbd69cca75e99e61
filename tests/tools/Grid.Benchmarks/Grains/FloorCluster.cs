using System.Diagnostics;
using System.Globalization;
using System.Net;
using Grid.Benchmarks.Caches;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Configuration;

namespace Grid.Benchmarks.Grains;

/// <summary>Three silo processes on the loopback interface, and Orleans clients of them.</summary>
/// <param name="firstPort">The first of nine free ports.</param>
internal sealed class FloorCluster(int firstPort) : IDisposable
{
    /// <summary>The argument with which this program runs as a default Orleans silo.</summary>
    public const string SiloArgument = "orleans-silo";
    public const int Silos = 3;

    private const string Id = "grid";

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("grid-floor-");
    private readonly List<Process> _silos = [];

    public double CpuMicroseconds => _silos.Sum(static silo => silo.TotalProcessorTime.TotalMicroseconds);

    public static async Task RunOrleansSiloAsync(string firstPort, string index)
    {
        IPEndPoint primary = new(IPAddress.Loopback, int.Parse(firstPort, CultureInfo.InvariantCulture));
        int port = primary.Port + int.Parse(index, CultureInfo.InvariantCulture);
        using IHost host = await CacheHosts.StartAsync(
            builder => builder.UseOrleans(silo => silo.UseLocalhostClustering(port, port + Silos, primary, Id, Id)));
        await host.WaitForShutdownAsync();
    }

    /// <summary>Starts one silo after another, because the first one has the membership table.</summary>
    public async Task StartOrleansAsync()
    {
        for (int i = 0; i < Silos; i++)
        {
            Start(Path.ChangeExtension(typeof(FloorCluster).Assembly.Location, null), SiloArgument, $"{firstPort}", $"{i}");
            await WaitForAsync(i);
        }
    }

    /// <summary>Starts <c>grid serve</c> with the production profile.</summary>
    public Task StartGridAsync(string grid)
    {
        string voters = string.Join(',', Enumerable.Range(firstPort, Silos).Select(static port => $"127.0.0.1:{port}"));
        for (int port = firstPort; port < firstPort + Silos; port++)
        {
            Start(
                Path.GetFullPath(grid), "serve",
                $"--silo-port={port}", $"--gateway-port={port + Silos}", $"--http-port={port + (2 * Silos)}",
                "--Silo:Address=127.0.0.1", $"--Clustering:Silos={voters}", "--Grid:Profile=Production", "--Security:AllowInsecure=true",
                $"--Grid:DataDirectory={Path.Combine(_folder.FullName, $"{port}")}");
        }

        return Task.WhenAll(Enumerable.Range(0, Silos).Select(WaitForAsync));
    }

    /// <summary>Connects clients that last until the process exits.</summary>
    public Task<IClusterClient[]> ConnectAsync(int clients, Action<IClientBuilder>? extend = null) =>
        Task.WhenAll(Enumerable.Range(0, clients).Select(async _ =>
            (await StartClientAsync([.. Enumerable.Range(0, Silos)], extend)).Services.GetRequiredService<IClusterClient>()));

    public void Dispose()
    {
        foreach (Process silo in _silos)
        {
            silo.Kill();
            silo.WaitForExit();
            silo.Dispose();
        }

        _folder.Delete(recursive: true);
    }

    private async Task WaitForAsync(int silo)
    {
        using IHost client = await StartClientAsync([silo]).WaitAsync(TimeSpan.FromMinutes(2));
        await client.StopAsync();
    }

    private Task<IHost> StartClientAsync(int[] silos, Action<IClientBuilder>? extend = null) =>
        CacheHosts.StartAsync(builder => builder.UseOrleansClient(orleans =>
        {
            orleans.UseStaticClustering([.. silos.Select(silo => new IPEndPoint(IPAddress.Loopback, firstPort + Silos + silo))]);
            orleans.Configure<ClusterOptions>(static cluster => cluster.ClusterId = cluster.ServiceId = Id);
            orleans.UseConnectionRetryFilter(async (_, stopping) =>
            {
                await Task.Delay(TimeSpan.FromSeconds(1), stopping);
                return !_silos.Exists(static silo => silo.HasExited);
            });
            extend?.Invoke(orleans);
        }));

    private void Start(string program, params string[] arguments)
    {
        ProcessStartInfo start = new(program, arguments) { WorkingDirectory = _folder.FullName, RedirectStandardOutput = true };

        // 'grid serve' turns off the spinning of idle pool threads and postpones recompilation. The baseline gets the same settings.
        start.Environment["DOTNET_ThreadPool_UnfairSemaphoreSpinLimit"] = "0";
        start.Environment["DOTNET_TC_CallCountThreshold"] = "0x400";
        _silos.Add(Process.Start(start)!);
        _silos[^1].BeginOutputReadLine();
    }
}

using System.Diagnostics;
using StackExchange.Redis;

namespace Grid.Benchmarks.Jobs;

/// <summary>The child processes of the comparison, on loopback and in a temporary directory.</summary>
/// <param name="firstPort">The first of 12 free ports.</param>
internal sealed class JobServers(int firstPort) : IDisposable
{
    private const int Silos = 3;
    private static readonly TimeSpan StartTimeout = TimeSpan.FromMinutes(1);

    private readonly DirectoryInfo _home = Directory.CreateTempSubdirectory("grid-jobs-");
    private readonly List<Process> _processes = [];

    public int ValkeyPort => firstPort + 10;

    public string Gateways => AddressesFrom(firstPort + 3);

    /// <summary>Starts three silos with three copies on disk, and waits until they are ready.</summary>
    public async Task StartGridAsync(string executable)
    {
        for (int i = 0; i < Silos; i++)
        {
            Discard(Start(
                executable, "serve", "--name", $"silo-{i}", "--silo-port", $"{firstPort + i}", "--gateway-port", $"{firstPort + 3 + i}",
                "--http-port", $"{firstPort + 6 + i}", $"--Clustering:Silos={AddressesFrom(firstPort)}", $"--Grid:BootstrapSilos={Silos}",
                "--Grid:Replicas=2", "--Grid:MinInSync=1", "--Grid:DataDirectory=data"));
        }

        using HttpClient http = new();
        foreach (int port in Enumerable.Range(firstPort + 6, Silos))
        {
            await WaitAsync("a silo", async () =>
            {
                using HttpResponseMessage response = await http.GetAsync($"http://127.0.0.1:{port}/healthz/ready");
                return response.IsSuccessStatusCode;
            });
        }
    }

    /// <summary>Starts a primary and a replica with append-only files, and waits until the replica is online.</summary>
    public async Task StartValkeyAsync()
    {
        string[] settings = ["--bind", "127.0.0.1", "--save", "", "--appendonly", "yes", "--repl-diskless-sync-delay", "0"];
        Discard(Start("valkey-server", ["--port", $"{ValkeyPort}", .. settings]));
        Discard(Start("valkey-server", ["--port", $"{ValkeyPort + 1}", .. settings, "--replicaof", "127.0.0.1", $"{ValkeyPort}"]));
        await WaitAsync("Valkey's replica", async () =>
        {
            await using ConnectionMultiplexer client = await ConnectionMultiplexer.ConnectAsync($"127.0.0.1:{ValkeyPort},allowAdmin=true");
            return (await client.GetServers()[0].InfoRawAsync("replication"))?.Contains("state=online", StringComparison.Ordinal) == true;
        });
    }

    /// <summary>Starts a program in its own directory, with its standard input and output redirected.</summary>
    public Process Start(string program, params string[] arguments)
    {
        ProcessStartInfo start = new(program, arguments)
        {
            WorkingDirectory = _home.CreateSubdirectory($"{_processes.Count}").FullName,
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
        };
        _processes.Add(Process.Start(start)!);
        return _processes[^1];
    }

    public void Dispose()
    {
        foreach (Process process in _processes)
        {
            process.Kill(entireProcessTree: true);
            process.WaitForExit();
            process.Dispose();
        }

        _home.Delete(recursive: true);
    }

    private static string AddressesFrom(int port) =>
        string.Join(',', Enumerable.Range(port, Silos).Select(static one => $"127.0.0.1:{one}"));

    private static void Discard(Process server) => server.BeginOutputReadLine();

    private async Task WaitAsync(string subject, Func<Task<bool>> isReady)
    {
        long start = Stopwatch.GetTimestamp();
        while (Stopwatch.GetElapsedTime(start) < StartTimeout && !_processes.Exists(static process => process.HasExited))
        {
            try
            {
                if (await isReady())
                    return;
            }
            catch (Exception failure) when (failure is HttpRequestException or RedisException)
            {
                // The server is not listening yet.
            }

            await Task.Delay(100);
        }

        throw new InvalidOperationException($"Failed to start {subject}. Check that the 12 ports from {firstPort} are free.");
    }
}

using System.ComponentModel;
using System.Diagnostics;
using System.Globalization;
using StackExchange.Redis;

namespace Grid.Benchmarks.Caches;

/// <summary>An in-memory redis-server that runs for the duration of a comparison.</summary>
internal sealed class RedisServer : IAsyncDisposable
{
    private const int Port = 28510;
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(50);

    private readonly Process _process;

    private RedisServer(Process process, ConnectionMultiplexer client)
    {
        _process = process;
        Client = client;
    }

    public static string Address { get; } = string.Create(CultureInfo.InvariantCulture, $"127.0.0.1:{Port}");

    /// <summary>A connection to the server.</summary>
    public ConnectionMultiplexer Client { get; }

    /// <summary>Starts a server. If redis-server is not installed, prints a message and returns null.</summary>
    public static async Task<RedisServer?> StartAsync(params string[] settings)
    {
        Process process;
        try
        {
            process = Process.Start("redis-server", ["--port", Port.ToString(CultureInfo.InvariantCulture), "--bind", "127.0.0.1", "--save", "", "--appendonly", "no", "--logfile", "/dev/null", .. settings]);
        }
        catch (Win32Exception)
        {
            Console.Error.WriteLine("This compares with redis-server, which is not installed: apt-get install redis-server");
            Environment.ExitCode = 1;
            return null;
        }

        ConnectionMultiplexer client = await ConnectionMultiplexer.ConnectAsync(new ConfigurationOptions { EndPoints = { Address }, AbortOnConnectFail = false, AllowAdmin = true });
        while (!client.IsConnected)
        {
            if (process.HasExited)
                throw new InvalidOperationException($"redis-server ended with {process.ExitCode}; perhaps port {Port} is taken.");
            await Task.Delay(Pause);
        }

        return new RedisServer(process, client);
    }

    public async ValueTask DisposeAsync()
    {
        await Client.DisposeAsync();
        _process.Kill();
        await _process.WaitForExitAsync();
        _process.Dispose();
    }
}

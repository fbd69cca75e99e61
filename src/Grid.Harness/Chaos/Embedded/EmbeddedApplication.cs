using Grid.Client;
using Grid.Server;
using Grid.Silo;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Grid.Harness.Chaos.Embedded;

/// <summary>A process of <c>grid chaos --embedded</c>: an application that hosts a silo and reads the keys of the current round.</summary>
internal static class EmbeddedApplication
{
    /// <summary>The hidden command that runs <see cref="RunAsync"/>.</summary>
    public const string Command = "chaos-embedded-application";

    private static readonly TimeSpan ReadInterval = TimeSpan.FromMilliseconds(100);

    /// <summary>Runs the application until SIGTERM, or until its silo stops it.</summary>
    /// <param name="folder">The directory of <see cref="EmbeddedLoad"/>.</param>
    /// <param name="settings">The host's command-line arguments.</param>
    public static async Task<int> RunAsync(string folder, string[] settings)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(new() { ApplicationName = "grid", Args = settings });
        builder.Logging.SetMinimumLevel(LogLevel.Warning).AddFilter("Grid", LogLevel.Information);
        builder.Logging.AddConfiguration(builder.Configuration.GetSection("Logging"));
        builder.Logging.AddSimpleConsole(static console => console.TimestampFormat = "HH:mm:ss.fff ");
        builder.AddGrid();
        using IHost host = builder.Build();
        await host.StartAsync();
        Console.WriteLine($"The application{ChaosCluster.ReadyText}{Environment.ProcessId}");
        Task shutdown = host.WaitForShutdownAsync();

        // After a freeze, a thread of its own reads before the thread pool has let the silo catch up.
        await Task.Factory.StartNew(
            () => Read(host.Services, folder, shutdown), CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
        await shutdown;
        return ExitCode.Done;
    }

    /// <summary>Reads during the shutdown too, while the silo hands its shards over.</summary>
    private static void Read(IServiceProvider services, string folder, Task shutdown)
    {
        CancellationToken stopping = services.GetRequiredService<IHostApplicationLifetime>().ApplicationStopping;
        IGrid grid = services.GetRequiredService<IGrid>();
        while (!shutdown.IsCompleted)
        {
            if (EmbeddedRound.Find(folder) is not { } round)
            {
                Thread.Sleep(ReadInterval);
                continue;
            }

            using EmbeddedReader reader = new(grid, round, folder, stopping);
            while (!shutdown.IsCompleted && round.IsRunning(folder))
            {
                Thread.Sleep(ReadInterval);
                reader.StartReads();
            }
        }
    }
}

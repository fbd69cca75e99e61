using System.Globalization;
using Grid.Harness.Networks;
using Grid.Harness.Processes;
using Microsoft.Extensions.Hosting;

namespace Grid.Harness.Bench.Streams;

/// <summary>
/// Compares Grid's stream provider with Orleans memory streams. This process is the producer silo. A child process is the consumer silo,
/// connected over loopback.
/// </summary>
public static class StreamsBench
{
    /// <summary>The hidden command that runs <see cref="RunSiloAsync"/>.</summary>
    public const string SiloCommand = "bench-streams-silo";

    /// <summary>Runs all measurements in sequence.</summary>
    /// <param name="options">The options.</param>
    /// <param name="progress">Receives a line after each measurement.</param>
    /// <param name="cancellationToken">Cancels the run. The child process is always stopped.</param>
    /// <exception cref="InvalidOperationException">The consumer silo did not start. The message contains its output.</exception>
    /// <exception cref="TimeoutException">A consumer received nothing for <see cref="StreamsBenchOptions.StallLimit"/> during the
    /// warm-up.</exception>
    public static async Task<StreamsBenchReport> RunAsync(
        StreamsBenchOptions options,
        TextWriter progress,
        CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(options);
        ArgumentNullException.ThrowIfNull(progress);
        int[] ports = FreePorts.Find(2);
        using IHost producer = StreamsBenchSilo.Build(ports[0], ports[0]);
        await producer.StartAsync(cancellationToken);
        try
        {
            string[] arguments = [SiloCommand, Text(ports[0]), Text(ports[1])];
            await using AnsweringProcess consumer = await AnsweringProcess.StartAsync("The second silo", arguments, [], null, cancellationToken);
            return await StreamsBenchRun.RunAsync(producer.Services, options, progress, cancellationToken);
        }
        finally
        {
            await producer.StopAsync(CancellationToken.None);
        }
    }

    /// <summary>
    /// Runs the consumer silo until standard input closes, so that it never outlives its parent. <paramref name="args"/> are the producer's
    /// port and the consumer's port.
    /// </summary>
    /// <returns>The exit code: 0, or 2 for invalid arguments.</returns>
    public static async Task<int> RunSiloAsync(string[] args)
    {
        ArgumentNullException.ThrowIfNull(args);
        if (args.Length != 2
            || !int.TryParse(args[0], NumberStyles.None, CultureInfo.InvariantCulture, out int producerPort)
            || !int.TryParse(args[1], NumberStyles.None, CultureInfo.InvariantCulture, out int port))
        {
            await Console.Error.WriteLineAsync($"{SiloCommand} is an internal command. Run 'grid bench streams' instead.");
            return 2;
        }

        using IHost silo = StreamsBenchSilo.Build(port, producerPort);
        await silo.StartAsync();
        await AnsweringProcess.ServeAsync(static _ => "");
        await silo.StopAsync();
        return 0;
    }

    private static string Text(int port) => port.ToString(CultureInfo.InvariantCulture);
}

using System.Net;
using System.Net.Sockets;
using Grid.Client.Hosting;
using Grid.Server.Terminals;

namespace Grid.Server.Balancing;

/// <summary>The process that Grid.Aspire.Hosting starts to give the Redis ports of several silos one address.</summary>
internal static class BalancerProcess
{
    /// <summary>The first argument of the process. It is no command for users.</summary>
    public const string Argument = "resp-balancer";

    /// <summary>Runs until a stop signal, and returns the exit code.</summary>
    /// <param name="args">The endpoint to listen on, and the silos' endpoints, separated by commas.</param>
    public static async Task<int> RunAsync(string[] args)
    {
        if (args is not [var own, var list] || !IPEndPoint.TryParse(own, out IPEndPoint? endpoint) || Parse(list) is not { } silos)
        {
            await Console.Error.WriteLineAsync($"grid: expected {Argument} ADDRESS:PORT HOST:PORT,...");
            return ExitCode.Usage;
        }

        using Interruption interruption = new();
        using TcpListener listener = new(endpoint);
        try
        {
            listener.Start();
        }
        catch (SocketException failure)
        {
            await Console.Error.WriteLineAsync($"grid: cannot listen on {endpoint}: {failure.Message}.");
            return ExitCode.Failed;
        }

        Console.WriteLine($"Relaying connections from {endpoint} to {list}.");
        try
        {
            await new ConnectionBalancer(silos, Console.Error.WriteLine).RunAsync(listener.Server, interruption.Token);
        }
        catch (OperationCanceledException)
        {
            // A stop signal is the normal end.
        }

        return ExitCode.Done;
    }

    private static HostPort[]? Parse(string list)
    {
        const int RedisPort = 6379;
        string[] entries = list.Split(',');
        HostPort[] silos = [.. entries.Select(static entry => HostPort.Parse(entry, RedisPort)).OfType<HostPort>()];
        return silos.Length == entries.Length ? silos : null;
    }
}

using Grid.Client;
using Grid.Harness.Processes;

namespace Grid.Harness.Bench;

/// <summary>A cluster of <c>grid serve</c> processes, and a client of it.</summary>
internal sealed class BenchCluster(ServedSilos silos, HarnessClient client) : IAsyncDisposable
{
    public IGrid Grid => client.Grid;

    /// <summary>Starts the silos and waits until every shard has all its copies.</summary>
    /// <param name="count">The number of silos.</param>
    /// <param name="folder">The working directory.</param>
    /// <param name="cancellation">Cancels the start.</param>
    /// <param name="settings">The settings that differ from the defaults.</param>
    public static Task<BenchCluster> StartAsync(
        int count, string folder, CancellationToken cancellation, params (string Key, object Value)[] settings) =>
        StartAsync(new ServedSilos(count, folder, settings), cancellation);

    /// <summary>Starts the given silos, which the cluster then owns, and waits until every shard has all its copies.</summary>
    public static async Task<BenchCluster> StartAsync(ServedSilos silos, CancellationToken cancellation)
    {
        HarnessClient? client = null;
        try
        {
            for (int silo = 0; silo < silos.Count; silo++)
            {
                silos.Begin(silo);
                await silos.UntilUpAsync(silo, cancellation);
            }

            client = await silos.ConnectAsync(cancellation);
            await silos.UntilHealthyAsync(client.Operator, cancellation);
            return new BenchCluster(silos, client);
        }
        catch
        {
            if (client is not null)
                await client.DisposeAsync();
            await silos.DisposeAsync();
            throw;
        }
    }

    /// <summary>Returns the CPU time of all silos.</summary>
    public TimeSpan ReadCpuTime() => ProcessCpuTime.Of(silos.Processes);

    public async ValueTask DisposeAsync()
    {
        await client.DisposeAsync();
        await silos.DisposeAsync();
    }
}

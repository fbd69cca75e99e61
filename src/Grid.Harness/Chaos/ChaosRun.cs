using Grid.Client;
using Grid.Client.OrleansInternals;
using Grid.Harness.Chaos.Delivery;
using Grid.Harness.Chaos.Load;
using Grid.Harness.Databases;
using Grid.Harness.Networks;

namespace Grid.Harness.Chaos;

/// <summary>Starts a cluster and runs chaos rounds against it.</summary>
internal sealed class ChaosRun(ChaosNetwork network, ChaosOptions options, Action<string> progress)
{
    /// <summary>Runs the rounds, stopping at the first one that fails.</summary>
    public async Task<IReadOnlyList<ChaosReport>> RunAsync(CancellationToken cancellation)
    {
        List<ChaosReport> reports = [];
        await using StreamWriter log = new(Path.Combine(options.Folder, "clients.log"), append: true);
        await using HarnessDatabase? database = options.DatabaseCalls > 0 ? await HarnessDatabase.StartAsync(network, cancellation) : null;
        await using ChaosCluster cluster = await ChaosCluster.StartAsync(network, options, cancellation, database);
        var security = ChaosSecurity.Of(options);
        List<HarnessClient> clients = [];
        try
        {
            for (int i = 0; i < options.Clients; i++)
                clients.Add(await ConnectAsync(usesGrainCalls: i % 2 == 1, options.ZoneOf(i)));
            await using HarnessClient observing =
                await ChaosClient.ConnectAsync(network.Silos, log, cancellation, client => security.LogInAsAdministrator(client.Services));
            while (reports.Count < options.Rounds.Count && (reports.Count == 0 || reports[^1].IsGood))
            {
                cancellation.ThrowIfCancellationRequested();
                reports.Add(await new ChaosRound(network, cluster, new ClusterObserver(observing), clients, options, options.Rounds[reports.Count], reports.Count, progress).RunAsync(cancellation));
            }
        }
        finally
        {
            foreach (HarnessClient client in clients)
                await client.DisposeAsync();
        }

        return reports;

        Task<HarnessClient> ConnectAsync(bool usesGrainCalls, string zone) => options.Messages > 0
            ? ChaosApplication.Of(options).ConnectAsync(log, cancellation)
            : ChaosClient.ConnectAsync(network.Silos, log, cancellation, client =>
            {
                security.LogInAsApplication(client.Services);
                client.Configure<GridClientOptions>(grid => grid.Zone = zone);

                // Grid opens no direct connection for an application that configures its own connections.
                if (usesGrainCalls)
                    ClientConnectionHooks.AddEmptyApplicationMiddleware(client.Services);
            });
    }
}

using System.Diagnostics.Metrics;
using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Silo;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Grid.Admin.Queues;

/// <summary>Has a silo report the queues that have entries in its primaries. Finding them needs no call to another silo.</summary>
internal sealed class SiloQueueMetrics(IServiceProvider services) : IHostedService
{
    /// <summary>Short enough that a shard without a primary does not make the scrape of the silo's other metrics time out.</summary>
    private static readonly TimeSpan ReadTimeout = TimeSpan.FromSeconds(2);

    public Task StartAsync(CancellationToken cancellationToken)
    {
        if (!services.GetRequiredService<IServiceProviderIsService>().IsService(typeof(GridHealth)))
        {
            throw new InvalidOperationException(
                "AddGridQueueMetrics() needs a silo in this application. Call builder.AddGrid(), or collect the metrics of the silos.");
        }

        _ = new QueueMetrics(services.GetRequiredService<IMeterFactory>(), services.GetRequiredService<IGrid>, FindQueues, ReadTimeout);
        return Task.CompletedTask;
    }

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    private QueueName[] FindQueues()
    {
        if (!services.GetRequiredService<GridHealth>().IsStarted)
            return [];
        IEnumerable<KeyspaceReport> keyspaces = services.GetRequiredService<ILocalKeyspaces>().GetReports();
        return QueueName.Among(keyspaces.Where(static keyspace => keyspace.Entries > 0));
    }
}

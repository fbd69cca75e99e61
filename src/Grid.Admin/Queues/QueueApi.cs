using Grid.Client;
using Grid.Client.Contracts.Operator;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Routing;

namespace Grid.Admin.Queues;

/// <summary>
/// Serves the status of all queues, which has no stored data. It is not part of the overview, because that must not wait for a shard.
/// </summary>
internal static class QueueApi
{
    private static readonly TimeSpan ReadTimeout = TimeSpan.FromSeconds(3);

    public static void Map(IEndpointRouteBuilder routes, AdminApi api, Func<IGrid> grid)
    {
        routes.MapGet("/api/queues", (CancellationToken gone) =>
            api.AnswerAsync(cluster => ReadAsync(cluster, gone), AdminJson.Default.QueueReportArray, gone));

        async Task<QueueReport[]> ReadAsync(IGridOperatorGrain cluster, CancellationToken gone)
        {
            KeyspacePage keyspaces = await cluster.GetKeyspacesAsync(null);
            return await QueueReport.ReadAsync(grid(), QueueName.Among(keyspaces.Keyspaces), ReadTimeout, gone);
        }
    }
}

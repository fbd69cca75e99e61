using Grid.Node.Requests;
using Grid.Transport;
using Microsoft.AspNetCore.Connections;

namespace Grid.Silo.Requests;

/// <summary>The silo's end of a client's direct connection.</summary>
internal sealed class ServedClient(ConnectionContext context, ClientRequestHandler handler, BundleCounts counts)
    : ServedBatches(context, ThreadPoolWorkQueue.Instance, handler)
{
    protected override void OnBatchesRead(int batches) => counts.Add(batches, Lane, isDirect: true);
}

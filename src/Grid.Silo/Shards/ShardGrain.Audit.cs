using Grid.Client.Contracts;
using Grid.Formats.Buffers;
using Grid.Security;
using Microsoft.Extensions.DependencyInjection;

namespace Grid.Silo.Grains;

/// <content>Audits the batches that bypass the fronts, which clients can do only in a cluster without users.</content>
internal sealed partial class ShardGrain : IIncomingGrainCallFilter
{
    public Task Invoke(IIncomingGrainCallContext context)
    {
        bool isClientBatch = CallGate.IsOfClient(context) && context.Request.GetInterfaceType() == typeof(IShardGrain);
        if (isClientBatch && context.Request.GetArgument(0) is PooledBuffer batch)
            ServiceProvider.GetRequiredService<BatchAudit>().Record("", from: null, batch);
        return context.Invoke();
    }
}

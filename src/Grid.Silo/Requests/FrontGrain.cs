using Grid.Client.Contracts;
using Grid.Security;
using Grid.Silo.Requests;
using Orleans.Concurrency;

namespace Grid.Silo.Fronts;

/// <summary>The entry point for clients' bundles. Every call is handled by the silo that receives it.</summary>
/// <remarks>Like the other stateless workers, it leaves idle activations to the collector. Removing them takes a timer for each key.</remarks>
[StatelessWorker(maxLocalWorkers: -1, removeIdleWorkers: false), Reentrant, GrainType("grid-front")]
internal sealed class FrontGrain(SiloFront front, SiloTransport transport, ClientRoutes routes, CallGate gate) : Grain, IFrontGrain, IIncomingGrainCallFilter
{
    public Task Invoke(IIncomingGrainCallContext context) => gate.FrontAsync(context);

    public ValueTask<FrontInfo> DescribeAsync() => new(routes.Refresh());

    public ValueTask<BatchBundle> ExecuteAsync(BatchBundle bundle)
    {
        ArgumentNullException.ThrowIfNull(bundle);
        return front.ExecuteAsync(bundle, transport.Relay);
    }

    public ValueTask<BatchBundle> CollectAsync(long ticket) => front.CollectAsync(ticket);
}

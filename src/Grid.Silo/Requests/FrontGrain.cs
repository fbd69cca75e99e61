using Grid.Client.Contracts;
using Grid.Node.Requests;
using Grid.Security;
using Grid.Silo.Requests;
using Orleans.Concurrency;

namespace Grid.Silo.Fronts;

/// <summary>The entry point for clients' bundles. Every call is handled by the silo that receives it.</summary>
/// <remarks>Like the other stateless workers, it leaves idle activations to the collector. Removing them takes a timer for each key.</remarks>
[StatelessWorker(maxLocalWorkers: -1, removeIdleWorkers: false), Reentrant, GrainType("grid-front")]
internal sealed class FrontGrain(SiloFront front, SiloTransport transport, ClientRoutes routes, CallGate gate, ClientLimits limits)
    : Grain, IFrontGrain, IIncomingGrainCallFilter
{
    /// <summary>The handler for the current call. Only the filter knows the sender, and it calls the method in the same turn.</summary>
    private RequestHandler _handler = null!;

    public async Task Invoke(IIncomingGrainCallContext context)
    {
        Caller? caller = await gate.IdentifyAtFrontAsync(context);
        _handler = CallGate.IsOfClient(context)
            ? new ClientRequestHandler(front.Batches, transport.Relay, gate, limits)
            {
                Caller = caller,
                Address = caller?.Address,
                Account = ClientLimits.AccountOf(context),
            }
            : new RequestHandler(front.Batches, transport.Relay);
        await context.Invoke();
    }

    public ValueTask<FrontInfo> DescribeAsync() => new(routes.Refresh());

    public ValueTask<BatchBundle> ExecuteAsync(BatchBundle bundle)
    {
        ArgumentNullException.ThrowIfNull(bundle);
        return front.ExecuteAsync(bundle, _handler);
    }

    public ValueTask<BatchBundle> CollectAsync(long ticket) => front.CollectAsync(ticket, _handler.Identity);
}

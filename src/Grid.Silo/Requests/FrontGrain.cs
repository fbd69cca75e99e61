using System.Diagnostics;
using Grid.Client.Contracts;
using Grid.Node.Requests;
using Grid.Security;
using Grid.Silo.Requests;
using Orleans.Concurrency;
using Orleans.Serialization.Invocation;

namespace Grid.Silo.Fronts;

/// <summary>The entry point for clients' bundles. Every call is handled by the silo that receives it.</summary>
/// <remarks>
/// <para>
/// Orleans passes a call's sender only to filters, so the grain's own filter, which runs after the application's, executes the methods
/// that need it. The calls of different users interleave, so no field may hold the current sender.
/// </para>
/// <para>Like the other stateless workers, it leaves idle activations to the collector. Removing them takes a timer for each key.</para>
/// </remarks>
[StatelessWorker(maxLocalWorkers: -1, removeIdleWorkers: false), Reentrant, GrainType("grid-front")]
internal sealed class FrontGrain(SiloFront front, SiloTransport transport, ClientRoutes routes, CallGate gate, ClientLimits limits)
    : Grain, IFrontGrain, IIncomingGrainCallFilter
{
    private const int MaxCachedHandlers = 256;

    /// <summary>The handlers of recent senders. A handler depends only on its key, and checks the user's current permissions.</summary>
    private readonly Dictionary<(GrainId? Sender, Caller? Caller), RequestHandler> _handlers = [];

    public async Task Invoke(IIncomingGrainCallContext context)
    {
        Caller? caller = await gate.IdentifyAtFrontAsync(context);
        bool isFrontCall = context.Request.GetInterfaceType() == typeof(IFrontGrain);
        switch (context.MethodName)
        {
            case nameof(IFrontGrain.ExecuteAsync) when isFrontCall:
                BatchBundle? bundle = (BatchBundle?)context.Request.GetArgument(0);
                ArgumentNullException.ThrowIfNull(bundle);
                context.Response = Response.FromResult(await front.ExecuteAsync(bundle, HandlerOf(context, caller)));
                break;
            case nameof(IFrontGrain.CollectAsync) when isFrontCall:
                long ticket = (long)context.Request.GetArgument(0)!;
                context.Response = Response.FromResult(await front.CollectAsync(ticket, HandlerOf(context, caller).Identity));
                break;
            default:
                await context.Invoke();
                break;
        }
    }

    public ValueTask<FrontInfo> DescribeAsync() => new(routes.Refresh());

    ValueTask<BatchBundle> IFrontGrain.ExecuteAsync(BatchBundle bundle) => throw FilterSkipped();

    ValueTask<BatchBundle> IFrontGrain.CollectAsync(long ticket) => throw FilterSkipped();

    private static UnreachableException FilterSkipped() => new("The call skipped the front's filter, so its sender is unknown.");

    private RequestHandler HandlerOf(IIncomingGrainCallContext call, Caller? caller)
    {
        if (_handlers.TryGetValue((call.SourceId, caller), out RequestHandler? handler))
            return handler;
        if (_handlers.Count == MaxCachedHandlers)
            _handlers.Clear();
        return _handlers[(call.SourceId, caller)] = CreateHandler(call, caller);
    }

    private RequestHandler CreateHandler(IIncomingGrainCallContext call, Caller? caller) => CallGate.IsOfClient(call)
        ? new ClientRequestHandler(front.Batches, transport.Relay, gate, limits)
        {
            Caller = caller,
            Address = caller?.Address,
            Account = ClientLimits.AccountOf(call),
        }
        : new RequestHandler(front.Batches, transport.Relay);
}

using Grid.DurableStreams.OrleansInternals;
using Microsoft.Extensions.DependencyInjection;

namespace Grid.DurableStreams.Consumers;

/// <summary>Finds the call filters that must see the request context of each event, which then needs a call of its own.</summary>
internal static class CallFilters
{
    /// <summary>The <see cref="DeliveryGuard"/> is counted instead of recognized, because a silo of Grid wraps its filters.</summary>
    private const int OwnFilters = 1;

    /// <summary>Returns whether the application has any filter other than Orleans' for tracing. Each event carries its trace.</summary>
    public static bool ExistIn(IServiceProvider services) => services.GetServices<IIncomingGrainCallFilter>()
        .Concat<object>(services.GetServices<IOutgoingGrainCallFilter>())
        .Count(static filter => !OrleansConventions.IsTracingFilter(filter)) > OwnFilters;
}

using Microsoft.Extensions.DependencyInjection;

namespace Grid.DurableStreams.Consumers;

/// <summary>Finds the call filters that must see the request context of each event, which then needs a call of its own.</summary>
internal static class CallFilters
{
    /// <summary>Returns whether a process has any filter other than Orleans' own for tracing. Each event carries its trace itself.</summary>
    public static bool ExistIn(IServiceProvider services) => services.GetServices<IIncomingGrainCallFilter>()
        .Concat<object>(services.GetServices<IOutgoingGrainCallFilter>())
        .Any(static filter => filter.GetType().BaseType?.FullName != "Orleans.Runtime.ActivityPropagationGrainCallFilter");
}

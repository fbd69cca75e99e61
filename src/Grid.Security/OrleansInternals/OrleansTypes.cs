using System.Reflection;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.DependencyInjection;

namespace Grid.Security.OrleansInternals;

/// <summary>The internal types and members of Orleans that a silo uses. Each is null if the loaded version lacks it.</summary>
internal static class OrleansTypes
{
    public static readonly Type? SiloService = InRuntime("Orleans.Hosting.SiloHostedService");
    public static readonly Type? MembershipManager = InRuntime("Orleans.Runtime.MembershipService.MembershipTableManager");
    public static readonly Type? DevelopmentTable = InRuntime("Orleans.Runtime.MembershipService.SystemTargetBasedMembershipTable");

    private static readonly Type? TracingFilter = InCore("Orleans.Runtime.ActivityPropagationGrainCallFilter");
    private static readonly Type? Activations = InRuntime("Orleans.Runtime.ActivationDirectory");
    private static readonly Type? Connection = InCore("Orleans.Runtime.Messaging.Connection");
    private static readonly Type? SiloConnection = InRuntime("Orleans.Runtime.Messaging.SiloConnection");
    private static readonly Type? ConnectionManager = InCore("Orleans.Runtime.Messaging.ConnectionManager");
    private static readonly PropertyInfo? Initialized = SiloConnection?.GetProperty("Initialized", typeof(Task));
    private static readonly PropertyInfo? RemoteSilo = SiloConnection?.GetProperty("RemoteSiloAddress", typeof(SiloAddress));
    private static readonly MethodInfo? OnTerminated = Connection is null
        ? null
        : ConnectionManager?.GetMethod("OnConnectionTerminated", [typeof(SiloAddress), Connection, typeof(Exception)]);

    /// <summary>Gets what this class assumes, with the effect of each assumption being false.</summary>
    public static IReadOnlyList<OrleansAssumption> Assumptions =>
    [
        new("hosted service", SiloService is not null, "an early call does not start the silo"),
        new("membership manager", MembershipManager is not null, "every restart logs a warning"),
        new("development clustering", DevelopmentTable is not null, "Grid does not recognize UseLocalhostClustering"),
        new("tracing filter", TracingFilter is not null, "traces omit Grid's internal grain calls"),
        new("activation directory", HasActivations, "restores of grain state fail"),
        new("connection manager", HasConnections, "calls to a restarted silo can time out once"),
    ];

    private static bool HasActivations => typeof(IEnumerable<KeyValuePair<GrainId, IGrainContext>>).IsAssignableFrom(Activations);

    private static bool HasConnections => Initialized is not null && RemoteSilo is not null && OnTerminated is not null;

    /// <summary>Returns whether a call filter is one of those that propagate traces.</summary>
    public static bool IsTracingFilter(object filter) => TracingFilter?.IsInstanceOfType(filter) is true;

    /// <summary>Returns a silo's activations. Orleans' public API can only collect idle ones, and those of all grain types.</summary>
    /// <exception cref="NotSupportedException">This version of Orleans keeps them elsewhere.</exception>
    public static IEnumerable<IGrainContext> GetActivations(IServiceProvider silo) => HasActivations
        ? ((IEnumerable<KeyValuePair<GrainId, IGrainContext>>)silo.GetRequiredService(Activations!)).Select(static pair => pair.Value)
        : throw new NotSupportedException($"Grid cannot list the grains of this version of Orleans. {OrleansCheck.Advice}.");

    /// <summary>Returns Orleans' connection to another silo, or null for any other connection or if a member is missing.</summary>
    public static PeerConnection? FindPeerConnection(ConnectionContext context) =>
        HasConnections && context.Features[Connection!] is { } found && SiloConnection!.IsInstanceOfType(found) ? new(found) : null;

    private static Type? InCore(string name) => typeof(IClusterClient).Assembly.GetType(name);

    private static Type? InRuntime(string name) => typeof(ISiloLifecycle).Assembly.GetType(name);

    /// <summary>A connection of Orleans between two silos.</summary>
    public sealed class PeerConnection(object connection)
    {
        public Task Handshake => (Task)Initialized!.GetValue(connection)!;

        /// <summary>Gets the intended silo before the handshake, and the actual one after it.</summary>
        public SiloAddress? Peer => (SiloAddress?)RemoteSilo!.GetValue(connection);

        /// <summary>Removes the connection from those of a silo, without closing it.</summary>
        public void Unregister(IServiceProvider services, SiloAddress silo) =>
            OnTerminated!.Invoke(services.GetRequiredService(ConnectionManager!), [silo, connection, null]);
    }
}

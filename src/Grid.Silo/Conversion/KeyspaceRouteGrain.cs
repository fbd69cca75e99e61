using Grid.Client.Contracts.Operator;
using Grid.Client.Keyspaces;
using Grid.Security;
using Grid.Silo.Keyspaces;
using Grid.Silo.Membership;
using Orleans.Concurrency;

namespace Grid.Silo.Conversion;

/// <inheritdoc cref="IKeyspaceRouteGrain"/>
[StatelessWorker(maxLocalWorkers: -1, removeIdleWorkers: false), Reentrant, GrainType("grid-keyspace-route")]
internal sealed class KeyspaceRouteGrain(ClusterKeyspaces keyspaces, ConversionRequests requests, SiloMembership membership, CallGate gate)
    : Grain, IKeyspaceRouteGrain, IIncomingGrainCallFilter
{
    public Task Invoke(IIncomingGrainCallContext context) => gate.CheckAsync(context, typeof(IKeyspaceRouteGrain));

    /// <remarks>It does not read the store, which can be unavailable. Every step of a conversion is announced to all silos.</remarks>
    public Task<ConversionStatus?> GetConversionAsync() =>
        Task.FromResult(keyspaces.State.Routing?.Conversion is { } conversion ? StatusOf(conversion) : null);

    public async Task<ConversionStatus?> ChangeRulesAsync(string keyspace, string[] added, string[] removed)
    {
        Checks.KeyspaceName(keyspace);
        return await requests.ChangeAsync(keyspace, added, removed, membership.Local) is { } conversion ? StatusOf(conversion) : null;
    }

    public async Task<ConversionStatus> CancelConversionAsync(string keyspace) => StatusOf(await requests.CancelAsync(keyspace));

    private static ConversionStatus StatusOf(RuleConversion conversion) =>
        new(conversion.Number, conversion.Keyspace, conversion.IsActive, conversion.CancelReason, conversion.Obstacle);
}

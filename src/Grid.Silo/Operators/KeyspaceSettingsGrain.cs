using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Client.Keyspaces;
using Grid.Security;
using Grid.Silo.Keyspaces;
using Orleans.Concurrency;

namespace Grid.Silo.Operators;

/// <summary>Reads and changes keyspace settings.</summary>
[StatelessWorker(maxLocalWorkers: -1, removeIdleWorkers: false), Reentrant, GrainType(TypeName)]
internal sealed class KeyspaceSettingsGrain(ClusterKeyspaces keyspaces, RoutingChanges routing, CallGate gate)
    : IKeyspaceSettingsGrain, IIncomingGrainCallFilter
{
    public const string TypeName = "grid-keyspace-settings";

    public Task Invoke(IIncomingGrainCallContext context) => gate.CheckAsync(context, typeof(IKeyspaceSettingsGrain));

    public async Task<KeyspaceSettings> GetKeyspaceSettingsAsync(string keyspace)
    {
        Checks.KeyspaceName(keyspace);
        await keyspaces.InspectAsync();
        return keyspaces.SettingsOf(keyspace);
    }

    public async Task<KeyspaceAnswer> SetKeyspaceSettingsAsync(string keyspace, KeyspaceSettings? settings)
    {
        Checks.KeyspaceName(keyspace);
        foreach (RoutingSetting setting in RoutingSetting.AllIn(settings))
        {
            // Settings that will be rejected must not change the routing.
            if (KeyspaceRules.Change((await keyspaces.InspectAsync()).State, keyspace, settings).Problem is null
                && await routing.SetAsync([keyspace], setting) is { } refusal)
            {
                return new KeyspaceAnswer(keyspaces.SettingsOf(keyspace), refusal.Reason, IsConflict: false, []);
            }
        }

        return await keyspaces.ChangeAsync(keyspace, settings);
    }
}

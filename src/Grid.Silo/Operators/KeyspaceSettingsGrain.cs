using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Client.Keyspaces;
using Grid.Security;
using Grid.Security.Users;
using Grid.Silo.Keyspaces;
using Orleans.Concurrency;
using Orleans.Serialization.Invocation;

namespace Grid.Silo.Operators;

/// <summary>Reads and changes keyspace settings.</summary>
[StatelessWorker(maxLocalWorkers: -1, removeIdleWorkers: false), Reentrant, GrainType(TypeName)]
internal sealed class KeyspaceSettingsGrain(ClusterKeyspaces keyspaces, RoutingChanges routing, CallGate gate)
    : IKeyspaceSettingsGrain, IIncomingGrainCallFilter
{
    public const string TypeName = "grid-keyspace-settings";

    public Task Invoke(IIncomingGrainCallContext context)
    {
        bool isChange = context.MethodName is nameof(SetKeyspaceSettingsAsync);
        return gate.CheckAsync(context, typeof(IKeyspaceSettingsGrain), isChange ? SetAsync : null);

        async Task SetAsync(KnownUser user) => context.Response = Response.FromResult(
            await SetAsUserAsync(user, (string)context.Request.GetArgument(0)!, (KeyspaceSettings?)context.Request.GetArgument(1)));
    }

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

    /// <summary>Changes the settings for a user who administers the keyspace, or for any client if the user is null.</summary>
    internal Task<KeyspaceAnswer> SetAsUserAsync(KnownUser? user, string keyspace, KeyspaceSettings? settings)
    {
        if (user is null || user.Everywhere.HasFlag(GridPermissions.Administer))
            return SetKeyspaceSettingsAsync(keyspace, settings);
        Checks.KeyspaceName(keyspace);
        return keyspaces.ChangeSettingsAsync(keyspace, (state, options) =>
            DelegatedSettings.FindDenied(state, options, keyspace, settings) is { } action
                ? throw gate.Denied(user, action, UserGrant.For(keyspace: null, GridPermissions.Administer))
                : DelegatedSettings.Change(state, options, keyspace, settings));
    }
}

using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Client.Hosting;
using Grid.Formats.Queries;
using Grid.Silo.Keyspaces;

namespace Grid.Silo.InProcess;

/// <summary>Stores keyspace settings in memory, under the same rules as a cluster. Thread-safe.</summary>
internal sealed class InProcessKeyspaceSettings(GridSettings options, InProcessTransport shards) : IKeyspaceSettingsStore
{
    private readonly Lock _lock = new();
    private KeyspacesState _state = new();

    /// <summary>Applies the routing that a new cluster with these options has. Call this before the first request.</summary>
    public void ApplyConfiguredRouting()
    {
        if (InitialRouting.KeyspacesOf(options.Current) is { Length: > 0 } databases)
            Apply(_state.With(RoutingState.ForNewCluster(databases, TimeProvider.System.GetUtcNow())));
        foreach ((string keyspace, _) in options.Current.Keyspaces.Where(static pair => pair.Value.SingleShard).ToList())
            Route(keyspace, new SingleShardSetting(true));
    }

    /// <summary>Records a keyspace's backing store. Returns null on success, and otherwise the reason.</summary>
    public string? Attach(string keyspace, BackingStoreSetting setting)
    {
        lock (_lock)
            return _state.Routing?.HasStore(keyspace) is true ? "it has one already" : Route(keyspace, setting);
    }

    public ValueTask<KeyspaceSettings> GetAsync(string keyspace, CancellationToken cancellation)
    {
        lock (_lock)
            return new(KeyspaceRules.SettingsOf(_state, options.Current, keyspace));
    }

    public ValueTask<KeyspaceAnswer> SetAsync(string keyspace, KeyspaceSettings? settings, CancellationToken cancellation)
    {
        lock (_lock)
        {
            KeyspaceChange change = KeyspaceRules.Change(_state, keyspace, settings);
            if (change.Problem is { } problem)
                return ValueTask.FromException<KeyspaceAnswer>(KeyspaceSettingsCalls.Rejection(keyspace, problem, change.IsConflict));
            foreach (RoutingSetting setting in RoutingSetting.AllIn(settings))
            {
                if (Route(keyspace, setting) is { } refusal)
                    return ValueTask.FromException<KeyspaceAnswer>(KeyspaceSettingsCalls.Rejection(keyspace, refusal, isConflict: false));
            }

            if (change.Next is { } next)
                Apply(_state.Routing is { } routing ? next.With(routing) : next);
            return new(new KeyspaceAnswer(KeyspaceRules.SettingsOf(_state, options.Current, keyspace), null, IsConflict: false, []));
        }
    }

    public ValueTask<IndexDefinition[]> GetIndexesAsync(string keyspace, CancellationToken cancellation)
    {
        lock (_lock)
            return new(IndexRules.Decode(_state).GetValueOrDefault(keyspace, []));
    }

    public ValueTask<bool> SetIndexAsync(string keyspace, string name, IndexDefinition? definition, CancellationToken cancellation)
    {
        lock (_lock)
            return new(ApplyIndexes(IndexRules.Change(_state, keyspace, name, definition)));
    }

    public ValueTask<long> BeginVerificationAsync(string keyspace, string name, CancellationToken cancellation)
    {
        lock (_lock)
            return new(IndexRules.FindVerifiable(_state, keyspace, name).Unique!.Id);
    }

    public ValueTask EndVerificationAsync(string keyspace, string name, long id, bool isVerified, CancellationToken cancellation)
    {
        lock (_lock)
            ApplyIndexes(IndexRules.Conclude(_state, keyspace, name, id, isVerified));
        return default;
    }

    /// <returns>Whether there was a change.</returns>
    private bool ApplyIndexes(KeyspacesState? next)
    {
        if (next is null)
            return false;
        shards.Indexes = IndexRules.Decode(next);
        Apply(next);
        return true;
    }

    /// <summary>Changes a keyspace's routing. As in a cluster, the keyspace is frozen while its entries are counted.</summary>
    /// <returns>Null on success, and otherwise the reason.</returns>
    private string? Route(string keyspace, RoutingSetting setting)
    {
        RoutingState routing = _state.Routing ?? new RoutingState();
        if (setting.IsSetIn(routing, keyspace))
            return null;
        if ((setting.FindConflict(_state, keyspace) ?? setting.FindProblem(routing, [keyspace])) is { } problem)
            return problem;
        if (setting is BackingStoreSetting { StoresWrites: null })
            return "an in-process grid keeps its backing stores until it is disposed";
        RoutingState frozen = routing.Freeze([keyspace], changeId: keyspace);
        Apply(_state.With(frozen));
        long entries = setting.NeedsEmptyKeyspace ? shards.CountEntries(keyspace) : 0;
        Apply(_state.With(setting.Apply(frozen, entries == 0 ? [keyspace] : [], TimeProvider.System.GetUtcNow())));
        return entries == 0 ? null : setting.HasEntries(keyspace, entries);
    }

    private void Apply(KeyspacesState state) =>
        options.Keep(KeyspaceRules.LimitsOf(_state = state), state.ToRouting(options.Current.ShardCount));
}

using Grid.Client;

namespace Grid.Silo.Keyspaces;

/// <summary>
/// Pure functions for the changes of a user who administers a keyspace but not the cluster. The operator's limits stay binding, and the
/// routing stays as it is, because both affect the silos that other keyspaces share.
/// </summary>
internal static class DelegatedSettings
{
    /// <summary>Returns the part of a change that only an operator may make, as a verb phrase, or null if there is none.</summary>
    public static string? FindDenied(KeyspacesState state, GridOptions options, string keyspace, KeyspaceSettings? settings)
    {
        if (!RoutingSetting.AllIn(settings).All(setting => setting.IsSetIn(state.Routing ?? new(), keyspace)))
            return $"change the sharding, prefix rules or backing store of keyspace '{keyspace}'";
        KeyspaceSettings limits = LimitsOf(state, options, keyspace);
        if (settings?.EntriesMax > limits.EntriesMax)
            return $"raise {nameof(limits.EntriesMax)} of keyspace '{keyspace}' above the operator's limit of {limits.EntriesMax}";
        if (settings?.BytesMax > limits.BytesMax)
            return $"raise {nameof(limits.BytesMax)} of keyspace '{keyspace}' above the operator's limit of {limits.BytesMax}";
        return null;
    }

    /// <summary>Applies an allowed change. An omitted limit is the operator's, and null restores the operator's settings.</summary>
    public static KeyspaceChange Change(KeyspacesState state, GridOptions options, string keyspace, KeyspaceSettings? settings)
    {
        KeyspaceSettings? stored = StoredByOperator(state, keyspace);
        if (settings is null)
            return KeyspaceRules.Change(state, keyspace, stored is null ? null : stored with { Version = null });

        // The result is stored with its limits, so that it is safe wherever its origin is unknown, as in a backup.
        KeyspaceSettings limits = LimitsOf(state, options, keyspace);
        settings = settings with { EntriesMax = settings.EntriesMax ?? limits.EntriesMax, BytesMax = settings.BytesMax ?? limits.BytesMax };
        return KeyspaceRules.Change(state, keyspace, settings, ofOperator: stored ?? new KeyspaceSettings { Version = 0 });
    }

    private static KeyspaceSettings LimitsOf(KeyspacesState state, GridOptions options, string keyspace) =>
        StoredByOperator(state, keyspace) ?? options.ConfiguredLimitsOf(keyspace).ToSettings();

    private static KeyspaceSettings? StoredByOperator(KeyspacesState state, string keyspace) => state.YieldsToConfiguration(keyspace)
        ? null
        : state.OperatorSettings?.GetValueOrDefault(keyspace) ?? state.Keyspaces.GetValueOrDefault(keyspace);
}

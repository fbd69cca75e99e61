using Grid.Client;
using Grid.Client.Keyspaces;
using Grid.Formats.Operations;

namespace Grid.Silo.Keyspaces;

/// <summary>Pure functions that validate and apply changes to keyspace settings.</summary>
internal static class KeyspaceRules
{
    /// <summary>Matches the number of non-empty keyspaces that a shard can hold.</summary>
    private const int KeyspacesMax = 1024;

    /// <summary>Returns an error if the settings would remove entries from a keyspace that must keep them; otherwise null.</summary>
    public static string? LossBy(KeyspaceSettings settings, string keyspace) =>
        settings is not { Eviction: KeyspaceEviction.None, TimeToLive: null, IdleTime: null } && ConsequenceOfLoss(keyspace) is { } loss
            ? $"{keyspace} must keep its entries, so it cannot have eviction, a time to live or an idle time: {loss}"
            : null;

    /// <summary>Returns a keyspace's stored settings, or else its configured ones with version 0.</summary>
    public static KeyspaceSettings SettingsOf(KeyspacesState state, GridOptions options, string keyspace)
    {
        KeyspaceSettings settings = state.Keyspaces.GetValueOrDefault(keyspace)
            ?? options.ConfiguredLimitsOf(keyspace).ToSettings() with { Version = 0 };
        if (state.YieldsToConfiguration(keyspace))
        {
            KeyspaceSettings limited = KeyspaceLimits.Of(settings).Within(options.ConfiguredLimitsOf(keyspace)).ToSettings();
            settings = settings with { EntriesMax = limited.EntriesMax, BytesMax = limited.BytesMax };
        }

        return settings with
        {
            SingleShard = state.Routing?.SingleShard.ContainsKey(keyspace) is true ? true : null,
            PrefixRuleText = state.Routing?.Rules?.GetValueOrDefault(keyspace),
            HasBackingStore = state.Routing?.HasStore(keyspace) is true ? true : null,
        };
    }

    /// <summary>Returns the limits that the stored settings impose, by keyspace name.</summary>
    public static Dictionary<string, KeyspaceLimits> LimitsOf(KeyspacesState state) => state.Keyspaces.ToDictionary(
        static pair => pair.Key,
        pair => KeyspaceLimits.Of(pair.Value) with { YieldsToConfiguration = state.YieldsToConfiguration(pair.Key) },
        StringComparer.Ordinal);

    /// <summary>Replaces a keyspace's settings, or removes them if the new settings are null. The routing is changed separately.</summary>
    /// <param name="there">The stored settings.</param>
    /// <param name="keyspace">The keyspace.</param>
    /// <param name="settings">The new settings.</param>
    /// <param name="ofOperator">The entry for <see cref="KeyspacesState.OperatorSettings"/>, or null for an operator's change.</param>
    public static KeyspaceChange Change(
        KeyspacesState there, string keyspace, KeyspaceSettings? settings, KeyspaceSettings? ofOperator = null)
    {
        if (PrefixRules.FindProblem(settings?.PrefixRuleText ?? "") is { } invalidRule)
            return new KeyspaceChange(null, invalidRule, IsConflict: false);
        settings = settings?.WithoutRouting();
        KeyspaceSettings? known = there.Keyspaces.GetValueOrDefault(keyspace);

        // An operator who repeats the limits of a keyspace's administrator makes them binding.
        bool takesOver = ofOperator is null && there.OperatorSettings?.ContainsKey(keyspace) is true;
        if (!takesOver && (settings is null ? known is null : settings.IsLike(known)))
            return new KeyspaceChange(null, null, IsConflict: false);
        if (settings?.Problem() is { } problem)
            return new KeyspaceChange(null, problem, IsConflict: false);
        if (settings is not null && LossBy(settings, keyspace) is { } loss)
            return new KeyspaceChange(null, loss, IsConflict: false);
        if (settings?.Version is { } version && version != (known?.Version ?? 0))
            return new KeyspaceChange(null, $"another client has {(known is null ? "removed them" : "changed them")} since they were read; read them again", IsConflict: true);
        if (known is null && there.Keyspaces.Count >= KeyspacesMax)
            return new KeyspaceChange(null, $"the cluster can store settings for at most {KeyspacesMax} keyspaces", IsConflict: false);
        KeyspacesState next = there.Next();
        if (settings is null)
            next.Keyspaces.Remove(keyspace);
        else
            next.Keyspaces[keyspace] = settings with { Version = (ulong)next.Version };
        Dictionary<string, KeyspaceSettings> replaced = new(there.OperatorSettings ?? [], StringComparer.Ordinal);
        if (ofOperator is null)
            replaced.Remove(keyspace);
        else
            replaced[keyspace] = ofOperator;
        next.OperatorSettings = replaced.Count > 0 ? replaced : null;
        return new KeyspaceChange(next, null, IsConflict: false);
    }

    private static string? ConsequenceOfLoss(string keyspace) => keyspace switch
    {
        _ when keyspace.StartsWith(FeatureKeyspaces.QueuesPrefix, StringComparison.Ordinal) => "a lost job never runs",
        _ when FeatureKeyspaces.IsOfJournals(keyspace) => "a lost journal loses grain state or durable jobs",
        _ when FeatureKeyspaces.IsOfStreams(keyspace) => "a lost event or subscription is never delivered",
        _ => ReservedKeyspaces.Lasting.GetValueOrDefault(keyspace),
    };
}

/// <summary>The result of a change.</summary>
/// <param name="Next">All settings after the change, or null if nothing changes.</param>
/// <param name="Problem">The reason for rejection, or null if the change is valid or has no effect.</param>
/// <param name="IsConflict">Whether the change was rejected because of a concurrent change.</param>
internal readonly record struct KeyspaceChange(KeyspacesState? Next, string? Problem, bool IsConflict);

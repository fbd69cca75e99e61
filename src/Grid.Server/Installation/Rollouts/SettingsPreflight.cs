using Grid.Client.Contracts.Operator;
using Grid.Silo.Hosting;
using Grid.Silo.Operators;

namespace Grid.Server.Installation.Rollouts;

/// <summary>Applies the checks of <see cref="Preflight"/> to the settings that can stop the writes.</summary>
internal static class SettingsPreflight
{
    private const string ReplicasKey = "Grid:Replicas";
    private const string MinInSyncKey = "Grid:MinInSync";
    private const string MemoryMaxKey = "Grid:MemoryMax";

    /// <summary>Returns the harm of changing a silo's settings, or null.</summary>
    /// <param name="status">The cluster's status.</param>
    /// <param name="name">The silo's name.</param>
    /// <param name="current">The settings that are in force.</param>
    /// <param name="desired">The new settings, which are valid.</param>
    public static string? Check(ClusterStatus status, string name, SettingsText current, SettingsText desired) =>
        (IsRaised(ReplicasKey, current, desired) ? Preflight.CheckReplicas(status, desired.NumberOf(ReplicasKey)) : null)
        ?? (IsRaised(MinInSyncKey, current, desired) ? Preflight.CheckMinInSync(status, desired.NumberOf(MinInSyncKey)) : null)
        ?? (desired[MemoryMaxKey] is { } amount && amount != current[MemoryMaxKey] ? CheckMemory(status, name, amount) : null);

    public static bool AffectsMemory(SettingsText current, SettingsText desired) =>
        IsRaised(ReplicasKey, current, desired) || desired[MemoryMaxKey] != current[MemoryMaxKey];

    private static bool IsRaised(string key, SettingsText current, SettingsText desired) =>
        desired[key] != current[key] && desired.NumberOf(key) > current.NumberOf(key);

    private static string? CheckMemory(ClusterStatus status, string name, string amount) => RolloutHealth.Find(status, name) is { } silo
        ? Preflight.CheckMemoryLimit(status, silo, MemoryAmount.Parse(amount, silo.HeapLimitBytes) ?? 0)
        : null;
}

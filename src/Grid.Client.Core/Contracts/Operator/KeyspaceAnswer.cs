namespace Grid.Client.Contracts.Operator;

/// <summary>The result of a change to keyspace settings.</summary>
/// <param name="Settings">The settings now in effect.</param>
/// <param name="Problem">The reason for rejection, or null if the change was applied or was not needed.</param>
/// <param name="IsConflict">Whether the change was rejected because of a concurrent change.</param>
/// <param name="Silent">The silos that did not confirm the change. They poll within seconds, unless their version uses only
/// configuration.</param>
internal sealed record KeyspaceAnswer(KeyspaceSettings Settings, string? Problem, bool IsConflict, string[] Silent);

namespace Grid.Client.Contracts;

/// <summary>Declares that a silo's grains depend on a keyspace, so that its restore deactivates them. Register it as a service.</summary>
/// <param name="Name">The keyspace.</param>
/// <param name="SetRestoringAsync">Is called when a restore of the keyspace has begun or ended, and again if it fails.</param>
internal sealed record GrainKeyspace(string Name, Func<bool, Task>? SetRestoringAsync = null);

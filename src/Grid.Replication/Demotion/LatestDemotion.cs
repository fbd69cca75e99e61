namespace Grid.Replication.Demotion;

/// <summary>The silo that is demoted, or that was demoted last and whose replicas may still have to rejoin their in-sync sets.</summary>
/// <param name="Silo">The silo.</param>
/// <param name="IsActive">False after the silo was reinstated.</param>
internal sealed record LatestDemotion(string Silo, bool IsActive);

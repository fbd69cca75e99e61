namespace Grid.Replication.Layout;

/// <summary>A shard's current placement, as reported by its primary.</summary>
/// <param name="Shard">The shard number.</param>
/// <param name="Primary">The primary's silo, or empty if there is none.</param>
/// <param name="InSync">The silos in the in-sync set, including the primary's.</param>
/// <param name="Linked">The silos whose replicas are online or syncing.</param>
/// <param name="Wanted">The desired replica placement known to the primary, or null if none is set.</param>
/// <param name="DataBytes">The size of one copy.</param>
/// <param name="Pinned">Whether an operator pinned the primary.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record ShardPresent(
    int Shard, string Primary, IReadOnlyCollection<string> InSync, IReadOnlyCollection<string> Linked, IReadOnlyCollection<string>? Wanted, long DataBytes, bool Pinned = false)
{
    /// <summary>The memory that a copy needs.</summary>
    internal CopySize Size { get; init; }

    /// <summary>The membership version for which the primary has chosen its replicas, or 0 if it does not report that.</summary>
    internal long PlannedVersion { get; init; }

    /// <summary>The chosen silos whose replicas have not attached yet.</summary>
    internal IReadOnlyCollection<string> Expected { get; init; } = [];

    /// <summary>The planner's view: every silo that has or is receiving a copy.</summary>
    public ShardPlaces Places => new(Primary, [.. InSync.Union(Linked)], Pinned);

    /// <summary>Returns whether the shard exactly matches a placement.</summary>
    public bool IsAt(ShardPlaces target) =>
        Primary == target.Primary && InSync.Count == target.Copies.Count && InSync.All(target.Copies.Contains);

    /// <summary>
    /// Returns whether the target copies are in sync, with no more extra copies than the primary keeps on its own. If too few silos stay,
    /// the primary keeps the copies on leaving silos until they stop.
    /// </summary>
    /// <param name="target">The desired placement.</param>
    /// <param name="copiesWanted">The number of copies that the primary tries to keep, including its own.</param>
    public bool IsAsNearAsCanBe(ShardPlaces target, int copiesWanted) =>
        Primary == target.Primary && target.Copies.All(InSync.Contains) && InSync.Count <= Math.Max(target.Copies.Count, copiesWanted);

    /// <summary>Returns the number of bytes to copy to reach a placement.</summary>
    public long BytesTo(ShardPlaces target) => DataBytes * target.Copies.Count(silo => !InSync.Contains(silo));
}

/// <summary>One step toward a shard's desired placement.</summary>
/// <param name="Want">The replica placement to send to the primary, or null if it already has it.</param>
/// <param name="HandOverTo">The silo to hand the shard over to, or null for no handover.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public readonly record struct ShardStep(IReadOnlyList<string>? Want, string? HandOverTo)
{
    /// <summary>
    /// Returns the next step. New copies are added first, and the primary drops an old one only after they are in sync. The primary moves
    /// only to an in-sync copy.
    /// </summary>
    public static ShardStep Next(ShardPresent present, ShardPlaces target)
    {
        if (present.Primary.Length == 0)
            return default;
        string[] wanted = [.. target.Copies.Where(silo => silo != present.Primary).Order(StringComparer.Ordinal)];
        bool knows = present.Wanted is { } reported && reported.Count == wanted.Length && wanted.All(reported.Contains);
        bool handsOver = present.Primary != target.Primary && present.InSync.Contains(target.Primary);
        return new ShardStep(knows ? null : wanted, handsOver ? target.Primary : null);
    }
}

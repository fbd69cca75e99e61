namespace Grid.Replication.Layout;

/// <summary>The properties of a silo that affect the layout.</summary>
/// <param name="Silo">The silo's address and generation.</param>
/// <param name="Zone">The failure zone. A silo with an empty zone is its own zone.</param>
/// <param name="Weight">The silo's relative share of copies and primaries. It must be positive.</param>
/// <param name="Draining">Whether the silo should hold no copies.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public readonly record struct LayoutSilo(string Silo, string Zone, int Weight, bool Draining)
{
    /// <summary>The zone, or a unique name if the silo has none.</summary>
    internal string EffectiveZone => Zone.Length == 0 ? $"\0{Silo}" : Zone;

    /// <summary>Whether the silo's process is about to end, so its copies will be lost and it cannot receive new ones.</summary>
    public bool Leaving { get; init; }

    /// <summary>
    /// Whether a leaving silo is expected to return with its copies, so that only the copies needed meanwhile are replaced.
    /// </summary>
    public bool Returns { get; init; }

    /// <summary>The shards of which the silo has an outdated copy, so that moving them there is cheap. Null for none.</summary>
    internal int[]? Spares { get; init; }

    /// <summary>Whether the silo should have the primary of every shard of which it has data; see <see cref="PrimaryAffinity"/>.</summary>
    internal bool AttractsPrimaries { get; init; }

    /// <summary>Restricts what the silo receives and keeps.</summary>
    internal Standing Standing { get; init; }

    /// <summary>The memory that the silo has for entries and indexes, in bytes, or 0 if it is unknown.</summary>
    internal long CapacityBytes { get; init; }

    /// <summary>
    /// Returns the silos that can receive copies, which are those that are neither draining nor leaving. If there are none and some silo is
    /// leaving, returns the drained silos, because a misplaced copy is better than a lost one.
    /// </summary>
    /// <param name="silos">All participating silos.</param>
    public static LayoutSilo[] Staying(IEnumerable<LayoutSilo> silos)
    {
        LayoutSilo[] all = [.. silos];
        LayoutSilo[] staying = [.. all.Where(static silo => silo is { Draining: false, Leaving: false })];
        return staying.Length > 0 || !all.Any(static silo => silo.Leaving) ? staying : [.. all.Where(static silo => !silo.Leaving)];
    }
}

/// <summary>The current or desired placement of a shard's copies.</summary>
/// <param name="Primary">The primary's silo, or empty if there is none.</param>
/// <param name="Copies">The silos with a copy, including the primary's, in any order.</param>
/// <param name="Pinned">Whether an operator pinned the primary. It stays unless its silo drains or leaves.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public readonly record struct ShardPlaces(string Primary, IReadOnlyList<string> Copies, bool Pinned = false)
{
    /// <summary>The size of one copy. It is an input of the planner only.</summary>
    internal CopySize Size { get; init; }

    /// <summary>The silos of the replicas.</summary>
    public IEnumerable<string> Replicas
    {
        get
        {
            string primary = Primary;
            return Copies.Where(silo => silo != primary);
        }
    }
}

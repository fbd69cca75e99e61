namespace Grid.Replication.Layout;

/// <summary>The copies that a shard keeps if a draining silo stops now.</summary>
/// <param name="Shard">The shard.</param>
/// <param name="Elsewhere">Its in-sync copies on the remaining silos, or null if its primary's silo didn't respond.</param>
/// <param name="Wanted">The number of copies that it should have.</param>
/// <param name="Receivers">The number of silos that can take a copy now.</param>
/// <param name="IsReceiverExpected">Whether a silo is joining or paused. The drain waits for it only with the last copy.</param>
internal readonly record struct ShardCover(int Shard, int? Elsewhere, int Wanted, int Receivers, bool IsReceiverExpected)
{
    /// <summary>Whether no primary reported the shard, as during a handover. It then counts as having no copy elsewhere.</summary>
    public bool LacksPrimary { get; init; }

    /// <summary>Whether the shard gains nothing from a longer drain.</summary>
    public bool IsCovered => (Elsewhere ?? 0) >= Achievable;

    /// <summary>Whether the remaining silos are known to have too few copies.</summary>
    public bool IsUnderReplicated => Elsewhere < Wanted;

    /// <summary>Whether the remaining silos are known to have no copy.</summary>
    public bool IsLast => Elsewhere == 0;

    private int Achievable => Receivers == 0 && IsReceiverExpected ? 1 : Math.Min(Wanted, Receivers);
}

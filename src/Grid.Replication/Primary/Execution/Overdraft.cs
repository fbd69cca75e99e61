using Grid.Commands;
using Grid.Replication.Capacity;

namespace Grid.Replication.Primary.Execution;

/// <summary>Decides how far one shard's exempt calls may exceed a limit.</summary>
/// <remarks>
/// Each level of <see cref="LimitExemption"/> may use another 1/32 above the limit. The usage can be higher than that for other reasons,
/// such as a lowered limit, so each level may also grow the shard by a small amount above its lowest size since then.
/// </remarks>
internal sealed class Overdraft
{
    private const int ReservePart = 32;

    private static readonly Amount MinGrowth = new(4, 4 << 10), MaxGrowth = new(64, 64 << 10);

    private readonly Amount?[] _lowest = new Amount?[(int)LimitExemption.Consumption + 1];

    /// <summary>Records that the limit no longer obstructs writes.</summary>
    public void Reset() => Array.Clear(_lowest);

    /// <param name="level">The call's exemption.</param>
    /// <param name="growth">The call's growth.</param>
    /// <param name="total">The usage under the limit.</param>
    /// <param name="limit">The limit, or 0 if it is unknown.</param>
    /// <param name="own">The shard's part of the usage.</param>
    public bool Allows(LimitExemption level, Amount growth, Amount total, Amount limit, Amount own)
    {
        if (level == LimitExemption.None)
            return false;
        if (HasCapacity(total, limit + (limit / ReservePart * (int)level)))
            return true;
        Amount lowest = Amount.Min(_lowest[(int)level] ?? own, own);
        _lowest[(int)level] = lowest;
        return HasCapacity(own, lowest + Amount.Min(Amount.Max(limit / ReservePart, MinGrowth), MaxGrowth));

        // A consumer may be unable to take smaller steps, so its last one may be of any size.
        bool HasCapacity(Amount used, Amount max) =>
            level == LimitExemption.Maintenance ? !used.Overflow(growth, max).IsPositive : used.IsBelow(max, growth);
    }
}

namespace Grid.Replication.Capacity;

/// <summary>One silo's view of a keyspace's usage in the whole cluster, and its allowance. The ledger's lock guards it.</summary>
/// <remarks>
/// The usage on other silos is known only as of their last reports. So each silo may fill only a fraction of the free space that it saw in
/// its last round, and gives up some of that allowance whenever it learns that the space has shrunk. The smallest allowance is one write.
/// </remarks>
internal sealed class KeyspaceAccount
{
    /// <summary>An evicting keyspace may exceed its limit by 1/N while other shards make room.</summary>
    private const int MarginPart = 32;

    private static readonly Amount OneWrite = new(1, 1);

    /// <summary>The local usage at which the allowance ends, and at which it is renewed in advance.</summary>
    private Amount _ceiling, _renewAt;

    /// <summary>The local usage at which this silo has evicted its share of the excess that it saw in its last round.</summary>
    private Amount _floor = Amount.Unlimited;

    /// <summary>The limit, in which <see cref="Amount.Unlimited"/> stands for none.</summary>
    public Amount Limit { get; set; }

    public bool Evicts { get; set; }

    public bool IsSingleShard { get; set; }

    /// <summary>Whether other silos write under the same limit.</summary>
    public bool IsShared { get; set; }

    /// <summary>The usage of this silo's primaries, including writes in progress.</summary>
    public Amount Local { get; set; }

    /// <summary>The usage of all other shards.</summary>
    public Amount Remote { get; set; }

    public Amount Total => Local + Remote;

    /// <summary>The writes to all shards so far, in multiples of the number of entries.</summary>
    public double Turnovers { get; private set; }

    /// <summary>A cache, which is null after a nominee has changed.</summary>
    public Nominees? Nominees { get; set; }

    public Amount Excess => Amount.Max(Total - Limit, default);

    /// <summary>The part of the excess that this silo's primaries must evict.</summary>
    public Amount LocalExcess => !Evicts ? default : IsShared ? Amount.Min(Excess, Amount.Max(Local - _floor, default)) : Excess;

    /// <summary>Whether half of the allowance is used.</summary>
    public bool NeedsRenewal => IsShared && (Local - _renewAt).IsPositive;

    private Amount HardLimit => Evicts ? Limit + (Limit / MarginPart) : Limit;

    /// <summary>Returns whether this silo may begin a write that either fits or is followed by evictions elsewhere.</summary>
    public bool Allows(Amount growth) => Total.IsBelow(HardLimit + OneWrite, growth) && (!IsShared || Local.IsBelow(_ceiling, growth));

    public void CountWrites(long writes) => Turnovers += (double)Math.Max(writes, 0) / Math.Max(Total.Entries, 1);

    /// <summary>Grants a new allowance. Call this only when every silo has just reported, or has failed to.</summary>
    /// <param name="silos">The number of silos.</param>
    /// <param name="shareOfExcess">The amount that this silo must evict.</param>
    public void Renew(int silos, Amount shareOfExcess)
    {
        Amount allowance = AllowanceAt(Total, silos);
        (_ceiling, _renewAt, _floor) = (Local + allowance, Local + (allowance / 2), Local - shareOfExcess);
    }

    /// <summary>Lowers the allowance to what is due if the cluster's usage is at least <paramref name="total"/>.</summary>
    public void Restrict(Amount total, int silos) => _ceiling = Amount.Min(_ceiling, Local + AllowanceAt(Amount.Max(total, Total), silos));

    private Amount AllowanceAt(Amount total, int silos) => Amount.Max((HardLimit - total) / (2 * silos), OneWrite);
}

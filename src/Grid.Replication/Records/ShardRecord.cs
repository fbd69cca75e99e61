using System.Collections.Immutable;

namespace Grid.Replication.Records;

/// <summary>Uniquely identifies a copy by its silo incarnation and a random id.</summary>
/// <param name="Silo">The silo's address and generation, which changes when the silo restarts.</param>
/// <param name="CopyId">A random id. A copy gets a new one when it is emptied or reloaded.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public readonly record struct CopyName(string Silo, Guid CopyId)
{
    /// <summary>The silo's address and generation, which changes when the silo restarts.</summary>
    public string Silo { get; init; } = SiloNames.Share(Silo);

    /// <summary>Hashes only the random ID, which is much cheaper than hashing the address.</summary>
    public override int GetHashCode() => CopyId.GetHashCode();

    /// <inheritdoc/>
    public override string ToString() => $"{Silo}/{CopyId.ToString()[..8]}";
}

/// <summary>Records a shard's primary and in-sync set. It is kept in the metadata store and changed only by compare-and-set.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record ShardRecord
{
    /// <summary>The shard number.</summary>
    public required int Shard { get; init; }

    /// <summary>The random id of the shard's lineage. A new lineage starts when an operator accepts a loss.</summary>
    public required Guid Lineage { get; init; }

    /// <summary>The record's version, which increases by one with every change.</summary>
    public required long Version { get; init; }

    /// <summary>The random id of this write, by which a writer recognizes its own record.</summary>
    public required Guid Nonce { get; init; }

    /// <summary>The current epoch, or 0 if the shard has never had a primary and therefore has no data.</summary>
    public required long Epoch { get; init; }

    /// <summary>The primary's copy, or null while <see cref="Epoch"/> is 0.</summary>
    public CopyName? Primary { get; init; }

    /// <summary>The in-sync set, including the primary's copy, ordered by silo.</summary>
    public ImmutableArray<CopyName> InSync { get; init; } = [];

    /// <summary>
    /// The in-sync copies that have every persisted write on disk. The shard recovers from them when no copy is left in memory. Earlier
    /// versions neither read nor write this field.
    /// </summary>
    public ImmutableArray<CopyName> OnDisk { get; init; } = [];

    /// <summary>
    /// Whether the shard's first primary is alone and has acknowledged no write, so the shard can restart empty if that primary is lost.
    /// Any change to the record clears it.
    /// </summary>
    public bool Unwritten { get; init; }

    /// <summary>The shard's recent recoveries from disk. A record that version 0.1.0 has stored has none.</summary>
    internal BranchHistory Branches { get; init; } = BranchHistory.Empty;

    /// <summary>
    /// Identifies the lineage and the current branch to clients; never 0. Epochs and positions under different marks cannot be compared.
    /// </summary>
    internal long Mark => LineageMark ^ Branches.Current;

    private long LineageMark
    {
        get
        {
            Span<byte> bytes = stackalloc byte[16];
            Lineage.TryWriteBytes(bytes);
            return BitConverter.ToInt64(bytes) | 1;
        }
    }

    /// <summary>Returns the record of a newly bootstrapped shard.</summary>
    public static ShardRecord Fresh(int shard, Guid lineage, Guid nonce) =>
        new() { Shard = shard, Lineage = lineage, Version = 1, Nonce = nonce, Epoch = 0 };

    /// <summary>The in-sync replicas, excluding the primary.</summary>
    public IEnumerable<CopyName> Members => InSync.Where(copy => copy != Primary);

    /// <summary>Returns whether <paramref name="copy"/> is in the in-sync set.</summary>
    public bool Names(CopyName copy) => InSync.Contains(copy);

    /// <summary>
    /// Returns whether the in-sync set has the copy, possibly under its silo's name from before a restart. The shard may then recover from
    /// its data on disk.
    /// </summary>
    public bool Knows(CopyName copy) => InSync.Any(member => member.CopyId == copy.CopyId);

    /// <summary>Returns the next record with a different in-sync set.</summary>
    public ShardRecord WithInSync(IEnumerable<CopyName> inSync, Guid nonce) => this with
    {
        Version = Version + 1,
        Nonce = nonce,
        InSync = Ordered(inSync),
        OnDisk = StillOnDisk(inSync),
        Unwritten = false,
    };

    /// <summary>Returns the next record with a new primary and epoch.</summary>
    public ShardRecord WithPrimary(CopyName primary, long epoch, IEnumerable<CopyName> inSync, Guid nonce) => this with
    {
        Version = Version + 1,
        Nonce = nonce,
        Epoch = epoch,
        Primary = primary,
        InSync = Ordered(inSync.Append(primary)),
        OnDisk = StillOnDisk(inSync.Append(primary)),
        Unwritten = false,
    };

    /// <summary>Returns the next record for a shard without data, with a single empty copy as primary and a new lineage.</summary>
    public ShardRecord WithFirstPrimary(CopyName primary, long epoch, Guid lineage, Guid nonce) =>
        WithPrimary(primary, epoch, [], nonce) with { Lineage = lineage, Unwritten = true };

    /// <summary>Returns whether an epoch that a client saw under an earlier or the current <see cref="Mark"/> is one of this shard.</summary>
    internal bool HasEpoch(long mark, long epoch) => Branches.Contains(mark ^ LineageMark, epoch);

    /// <inheritdoc/>
    public override string ToString() =>
        $"shard {Shard} v{Version} epoch {Epoch} primary {Primary?.ToString() ?? "none"} in-sync [{string.Join(", ", InSync)}]";

    /// <summary>Carries the on-disk status over by copy id, so that a restored copy keeps it under its new name.</summary>
    private ImmutableArray<CopyName> StillOnDisk(IEnumerable<CopyName> copies) =>
        OnDisk.IsEmpty ? [] : Ordered(copies.Where(copy => OnDisk.Any(kept => kept.CopyId == copy.CopyId)));

    private static ImmutableArray<CopyName> Ordered(IEnumerable<CopyName> copies) =>
        [.. copies.Distinct().OrderBy(copy => copy.Silo, StringComparer.Ordinal).ThenBy(copy => copy.CopyId)];
}

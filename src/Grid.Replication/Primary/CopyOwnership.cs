using System.Runtime.CompilerServices;
using Grid.Replication.Copies;

namespace Grid.Replication.Primary;

/// <summary>A primary's right to use its copy. It ends when the copy gets a new owner, or sees a higher epoch.</summary>
/// <remarks>
/// Without the check of the epoch, a deposed primary that never writes the record would not notice, and its copy would never become a
/// replica.
/// </remarks>
/// <param name="copy">The adopted copy.</param>
/// <param name="ownerToken">The primary's owner token for the copy.</param>
/// <param name="epoch">The term's epoch.</param>
internal readonly struct CopyOwnership(ShardCopy copy, long ownerToken, long epoch)
{
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool IsValid() => copy.IsOwnedBy(ownerToken) && copy.EpochSeen <= epoch;

    /// <summary>Returns the reason why the ownership is no longer valid.</summary>
    public string DescribeLoss() => copy.IsOwnedBy(ownerToken)
        ? $"Shard {copy.Shard} has advanced to epoch {copy.EpochSeen}."
        : "The copy was taken over by another owner.";
}

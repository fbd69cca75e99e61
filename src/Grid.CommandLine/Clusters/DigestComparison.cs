using Grid.Client.Contracts.Operator;

namespace Grid.Server.Clusters;

/// <summary>The result of comparing the digests of a shard's copies.</summary>
public enum DigestVerdict
{
    /// <summary>All copies have the same offset and digest.</summary>
    Equal,

    /// <summary>Copies at the same offset differ, so at least one is corrupt.</summary>
    Differs,

    /// <summary>The comparison is inconclusive because copies are at different offsets or one is loading.</summary>
    Unsettled,

    /// <summary>No silo reported a copy.</summary>
    Missing,
}

/// <summary>The digests of a shard's copies and the result of comparing them.</summary>
public sealed record ShardDigest(int Shard, DigestVerdict Verdict, IReadOnlyList<CopyDigest> Copies)
{
    /// <summary>Compares the copies. Copies at the same offset must have the same digest.</summary>
    public static ShardDigest Compare(int shard, IReadOnlyList<CopyDigest> copies)
    {
        CopyDigest[] whole = [.. copies.Where(copy => copy.Problem is null)];
        bool differs = whole.GroupBy(copy => copy.Offset).Any(Differ);
        DigestVerdict verdict = differs ? DigestVerdict.Differs
            : copies.Count == 0 ? DigestVerdict.Missing
            : whole.Length < copies.Count || whole.Select(copy => copy.Offset).Distinct().Count() > 1 ? DigestVerdict.Unsettled
            : DigestVerdict.Equal;
        return new ShardDigest(shard, verdict, copies);
    }

    private static bool Differ(IGrouping<long, CopyDigest> copies) =>
        copies.DistinctBy(static copy => (copy.Digest, copy.Entries)).Count() > 1
        || copies.Where(static copy => copy.Sessions is { Length: > 0 }).DistinctBy(static copy => copy.Sessions).Count() > 1;
}

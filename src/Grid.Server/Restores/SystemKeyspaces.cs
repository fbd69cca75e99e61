using Grid.Client.Keyspaces;
using Grid.Formats.Operations;

namespace Grid.Server.Restores;

/// <summary>The keyspaces and keys of Grid's own features that a restore cannot treat as independent entries.</summary>
internal static class SystemKeyspaces
{
    /// <summary>Returns whether a keyspace describes running processes or a database, which a restore does not take back in time.</summary>
    public static bool DescribesPresent(string keyspace) =>
        keyspace is FeatureKeyspaces.Locks or FeatureKeyspaces.GrainDirectory or FeatureKeyspaces.EntityCache;

    /// <summary>Returns whether a keyspace's keys form one structure, in which a missing key stands for finished work.</summary>
    public static bool IsIndivisible(string keyspace) =>
        IsOfQueue(keyspace) || FeatureKeyspaces.IsOfStreams(keyspace) || FeatureKeyspaces.IsOfJournals(keyspace);

    /// <summary>Returns whether a keyspace belongs to no feature. The features rely on failed reads to pause during a restore.</summary>
    public static bool IsOrdinary(string keyspace) => !ReservedKeyspaces.Contains(keyspace) && !DescribesPresent(keyspace);

    /// <summary>Returns whether a library outside Grid keeps a keyspace's contents in memory until its process restarts.</summary>
    public static bool NeedsRestart(string keyspace) => keyspace is FeatureKeyspaces.DataProtection or FeatureKeyspaces.DurableJobs;

    /// <summary>Returns whether a key is a worker's lease or the claim on a partition. Without it, its holder starts over.</summary>
    public static bool IsClaim(string keyspace, ReadOnlySpan<byte> key) => IsOfQueue(keyspace)
        ? key[(key.IndexOf((byte)'}') + 1)..].StartsWith(":lease:"u8)
        : FeatureKeyspaces.IsOfStreams(keyspace) && key.EndsWith("}:owner"u8);

    /// <summary>Returns the key of a partition's claim for that of its log, and otherwise null.</summary>
    public static byte[]? ClaimOn(string keyspace, ReadOnlySpan<byte> key) =>
        FeatureKeyspaces.IsOfStreams(keyspace) && key.EndsWith("}:log"u8) ? [.. key[..^"log".Length], .. "owner"u8] : null;

    private static bool IsOfQueue(string keyspace) => keyspace.StartsWith(WorkQueues.WorkQueue.KeyspacePrefix, StringComparison.Ordinal);
}

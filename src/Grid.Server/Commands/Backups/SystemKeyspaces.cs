namespace Grid.Server.Commands.Backups;

/// <summary>The keyspaces and keys of Grid's own features that a restore cannot treat as independent entries.</summary>
internal static class SystemKeyspaces
{
    private const string Queues = WorkQueues.WorkQueue.KeyspacePrefix;
    private const string Streams = DurableStreams.DurableStreamAdmin.KeyspacePrefix;

    /// <summary>Returns whether a keyspace describes running processes or a database, which a restore does not take back in time.</summary>
    public static bool DescribesPresent(string keyspace) => keyspace is "grid-locks" or "orleans-directory" or "entity-cache";

    /// <summary>Returns whether a keyspace's keys form one structure, in which a missing key stands for finished work.</summary>
    public static bool IsIndivisible(string keyspace) =>
        HasPrefix(keyspace, Queues) || HasPrefix(keyspace, Streams) || HasPrefix(keyspace, "orleans:journals:");

    /// <summary>Returns whether a library outside Grid keeps a keyspace's contents in memory until its process restarts.</summary>
    public static bool NeedsRestart(string keyspace) => keyspace is "data-protection-keys" or "orleans:journals:jobs";

    /// <summary>Returns whether a key is a worker's lease or the claim on a partition. Without it, its holder starts over.</summary>
    public static bool IsClaim(string keyspace, ReadOnlySpan<byte> key) => HasPrefix(keyspace, Queues)
        ? key[(key.IndexOf((byte)'}') + 1)..].StartsWith(":lease:"u8)
        : HasPrefix(keyspace, Streams) && key.EndsWith("}:owner"u8);

    /// <summary>Returns the key of a partition's claim for that of its log, and otherwise null.</summary>
    public static byte[]? ClaimOn(string keyspace, ReadOnlySpan<byte> key) =>
        HasPrefix(keyspace, Streams) && key.EndsWith("}:log"u8) ? [.. key[..^"log".Length], .. "owner"u8] : null;

    private static bool HasPrefix(string keyspace, string prefix) => keyspace.StartsWith(prefix, StringComparison.Ordinal);
}

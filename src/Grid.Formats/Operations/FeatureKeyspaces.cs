namespace Grid.Formats.Operations;

/// <summary>The default keyspaces of features that silos and restores must recognize.</summary>
/// <remarks>The packages that use only the public API have their own constants, which a test compares with these.</remarks>
internal static class FeatureKeyspaces
{
    public const string Locks = "grid-locks";
    public const string GrainDirectory = "orleans-directory";
    public const string EntityCache = "entity-cache";
    public const string DataProtection = "data-protection-keys";
    public const string QueuesPrefix = "grid-queue:";
    public const string StreamsPrefix = "orleans:streams:";
    public const string JournalsPrefix = "orleans:journals:";
    public const string DurableJobs = JournalsPrefix + "jobs";

    public static bool IsOfStreams(string keyspace) => keyspace.StartsWith(StreamsPrefix, StringComparison.Ordinal);

    public static bool IsOfJournals(string keyspace) => keyspace.StartsWith(JournalsPrefix, StringComparison.Ordinal);
}

using Grid.Client.Contracts.Operator;
using Grid.Replication.Sessions;

namespace Grid.Silo.Operators;

/// <summary>Each copy ends sessions at its own time, so digests must leave out the records of sessions.</summary>
internal static class SessionDigests
{
    /// <summary>Adds a copy's sessions to its digest. The digest with their records is empty once a session has ended.</summary>
    public static CopyDigest Add(CopyDigest copy, FrozenSessions sessions) => copy with
    {
        Sessions = sessions.HasEndedSession ? "" : $"{sessions.Digest():x16}",
        SessionMarkers = $"{sessions.DigestWithoutRecords():x16}",
    };

    /// <summary>Returns digests whose <see cref="CopyDigest.Sessions"/> are equal for intact copies at the same offset.</summary>
    public static CopyDigest[] MakeComparable(CopyDigest[] copies) =>
        Array.ConvertAll(copies, static copy => copy with { Sessions = copy.SessionMarkers ?? "" });
}

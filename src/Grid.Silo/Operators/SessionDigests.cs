using Grid.Client.Contracts.Operator;
using Grid.Replication.Sessions;

namespace Grid.Silo.Operators;

/// <summary>Each copy ends sessions at its own time, so digests must leave out the records of sessions.</summary>
internal static class SessionDigests
{
    /// <summary>Adds a copy's sessions to its digest. A silo before version 0.7.0 reads only the digest that has the records.</summary>
    public static CopyDigest Add(CopyDigest copy, FrozenSessions sessions) => copy with
    {
        Sessions = sessions.HasEndedSession ? "" : $"{sessions.Digest():x16}",
        SessionMarkers = $"{sessions.DigestWithoutRecords():x16}",
    };

    /// <summary>Returns digests whose <see cref="CopyDigest.Sessions"/> are equal for intact copies at the same offset.</summary>
    public static CopyDigest[] MakeComparable(CopyDigest[] copies)
    {
        bool hasEarlierVersion = Array.Exists(copies, static copy => copy is { Problem: null, SessionMarkers: null });
        return Array.ConvertAll(copies, copy => copy with { Sessions = hasEarlierVersion ? "" : copy.SessionMarkers ?? "" });
    }
}

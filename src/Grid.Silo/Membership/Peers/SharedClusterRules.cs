using Orleans.Configuration;

namespace Grid.Silo.Membership.Peers;

/// <summary>Applies the application's own membership options wherever silos without Grid depend on them.</summary>
/// <remarks>
/// Those silos send heartbeats and repeat votes much less often than Grid's. They also terminate if they find a live silo with as many
/// votes as they require for a death. Thread-safe.
/// </remarks>
/// <param name="application">The options that the application would have without Grid.</param>
/// <param name="effective">The options of this silo.</param>
/// <param name="runsWithoutGrid">Returns whether a silo runs without Grid.</param>
/// <param name="time">The clock.</param>
internal sealed class SharedClusterRules(
    ClusterMembershipOptions application, ClusterMembershipOptions effective, Func<SiloAddress, bool> runsWithoutGrid, TimeProvider time)
{
    /// <summary>The stored rows of the live silos without Grid, as of the last read.</summary>
    private volatile Dictionary<SiloAddress, MembershipEntry> _rows = [];

    /// <summary>Returns the filtered table, with the rows of silos without Grid as those silos interpret them.</summary>
    public MembershipTableData Read(MembershipTableData stored, MembershipTableData filtered)
    {
        Dictionary<SiloAddress, MembershipEntry> rows = stored.Members
            .Select(static member => member.Item1)
            .Where(row => row.Status != SiloStatus.Dead && runsWithoutGrid(row.SiloAddress))
            .ToDictionary(static row => row.SiloAddress);
        _rows = rows;
        return rows.Count == 0 ? filtered : new MembershipTableData([.. filtered.Members.Select(Replace)], filtered.Version);

        Tuple<MembershipEntry, string> Replace(Tuple<MembershipEntry, string> member) =>
            rows.TryGetValue(member.Item1.SiloAddress, out MembershipEntry? row) ? Tuple.Create(Translate(row), member.Item2) : member;
    }

    /// <summary>Returns the row to store.</summary>
    public MembershipEntry Write(MembershipEntry row)
    {
        Dictionary<SiloAddress, MembershipEntry> rows = _rows;
        if (rows.Count == 0)
            return row;
        MembershipEntry written = HeartbeatTimes.Copy(row);
        if (rows.TryGetValue(row.SiloAddress, out MembershipEntry? stored))
            written.IAmAliveTime = stored.IAmAliveTime;
        if (row.SuspectTimes?.Count >= application.NumVotesForDeathDeclaration)
            written.Status = SiloStatus.Dead;
        return written;
    }

    /// <summary>Drops the expired votes, and scales the heartbeat's age so that it becomes stale when it would without Grid.</summary>
    private MembershipEntry Translate(MembershipEntry row)
    {
        DateTime now = time.GetUtcNow().UtcDateTime;
        double scale = Math.Min(1, effective.IAmAliveTablePublishTimeout / application.IAmAliveTablePublishTimeout);
        MembershipEntry shown = HeartbeatTimes.Copy(row);
        shown.IAmAliveTime = now - ((now - row.IAmAliveTime) * scale);
        shown.SuspectTimes = row.SuspectTimes?.FindAll(vote => now - vote.Item2 < application.DeathVoteExpirationTimeout);
        return shown;
    }
}

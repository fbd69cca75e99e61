using Grid.Client.Contracts.Operator;

namespace Grid.Silo.Disks;

/// <summary>
/// A voter that cannot write to its disk is not ready, which moves clients to other silos. If most voters share the fault, that would take
/// a cluster out of service that can still serve.
/// </summary>
internal static class SharedDiskFault
{
    /// <summary>Returns whether most voters have failing disks, or the last poll has not shown which of them do.</summary>
    public static bool IsPossible(RecordsStatus? lastPoll) => lastPoll is { Keepers: var voters }
        && (VoterStates.CountVoting(lastPoll) == voters.Count
            || voters.Count(static voter => voter.State == VoterStates.Failing) >= lastPoll.Majority);
}

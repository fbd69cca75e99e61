using Grid.Client.Contracts.Operator;

namespace Grid.Silo.Operators;

/// <summary>Decides whether the cluster metadata is lost. A renewal keeps only what the responding voters can still deliver.</summary>
internal static class RenewalRules
{
    /// <summary>Returns why the metadata needs no renewal, or null if no quorum of the voters is known to have it.</summary>
    public static string? WhyUnnecessary(RecordsStatus status)
    {
        int voting = VoterStates.CountVoting(status);
        if (voting >= status.Majority)
        {
            return $"{voting} of the {status.Keepers.Count} metadata voters are reachable with their state intact, which is a quorum: " +
                "nothing is lost";
        }

        int failing = status.Keepers.Count(static voter => voter.State == VoterStates.Failing);
        return voting + failing >= status.Majority
            ? $"{failing} of the {status.Keepers.Count} metadata voters cannot write to their disks, but nothing is lost. Free or repair " +
                "those disks. If they are lost for good, stop those silos and repeat the command"
            : null;
    }
}

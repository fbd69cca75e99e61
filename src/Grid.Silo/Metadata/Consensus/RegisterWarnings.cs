using Grid.Client.Contracts.Operator;
using Grid.Consensus;
using Grid.Replication.Consensus;
using Grid.Silo.Membership;
using SiloStatus = Orleans.Runtime.SiloStatus;

namespace Grid.Silo.Metadata.Consensus;

/// <summary>Reports conditions that reduce the fault tolerance of the embedded metadata store.</summary>
internal sealed class RegisterWarnings(RegisterNode? node, IClusterMembershipService membership, SiloMembership? grid = null)
    : IRecordStorageWarnings
{
    public ValueTask<IReadOnlyList<string>> CheckAsync(CancellationToken cancellation)
    {
        List<string> warnings = [];
        if (node is null)
            return new(warnings);
        if (node.Voter.Trouble is { } failureReason)
            warnings.Add($"This silo cannot write the cluster metadata to {node.Settings.Folder}, so it cannot vote: {failureReason}.");
        if (node.Rivals.Foreign is { } foreign)
        {
            warnings.Add(
                $"This silo has met another cluster named '{node.Settings.ClusterId}', whose metadata was stored by {Names(foreign)}. " +
                "If the two are meant to be one cluster, stop one of them. Otherwise, give each its own Grid:Installation.");
        }

        int silos = membership.CurrentSnapshot.Members.Values
            .Count(member => member.Status == SiloStatus.Active && grid?.IsDataless(member.SiloAddress) is not true);
        if (silos > 1 && node.Set is { Voters.Length: 1 } alone)
            warnings.Add($"Only one silo, {Names(alone)}, stores the cluster metadata. If it fails, shards cannot move or fail over{(node.Voter.IsDurable ? " until it is back" : "")}. With three silos, any one can fail.");
        return new(warnings);
    }

    /// <summary>Returns a warning if the quorum is lost or one more failure would lose it.</summary>
    public static IEnumerable<string> Of(RecordsStatus? records)
    {
        if (records is not { Keepers.Count: > 1 })
            yield break;
        int all = records.Keepers.Count, voting = VoterStates.CountVoting(records);
        string missing = string.Join(", ", records.Keepers.Where(static keeper => keeper.State is not (VoterStates.Votes or VoterStates.Behind)).Select(static keeper => $"{keeper.Address} ({VoterStates.Word(keeper)})"));
        string count = $"{voting} of the {all} metadata voters can vote";
        if (voting < records.Majority)
        {
            yield return $"{count}, and {records.Majority} are needed. Takeovers, joins and in-sync set changes are blocked; reads and " +
                $"writes continue. Missing: {missing}. {AdviceFor(records)}";
        }
        else if (voting == records.Majority)
        {
            yield return $"{count}. If one more fails, no shard can fail over. Missing: {missing}. {AdviceFor(records)}";
        }
    }

    /// <summary>Returns how to restore the voters that cannot vote. A restart repairs no disk, and loses what is not on it.</summary>
    public static string AdviceFor(RecordsStatus records)
    {
        string[] failing = AddressesOf(static state => state is VoterStates.Failing);
        string[] absent = AddressesOf(static state => state is not (VoterStates.Failing or VoterStates.Votes or VoterStates.Behind));
        List<string> steps = [];
        if (failing.Length > 0)
        {
            steps.Add($"Free up space or repair the disk of {string.Join(", ", failing)}. " +
                "A voter then recovers by itself, and a restart before that can lose writes.");
        }

        if (absent.Length > 0)
            steps.Add($"Start or replace {string.Join(", ", absent)}.");
        if (records.Keepers.Count - absent.Length < records.Majority)
            steps.Add("If a majority has permanently lost its state, run 'grid records renew' to rebuild the metadata from what remains.");
        return string.Join(' ', steps);

        string[] AddressesOf(Func<string, bool> hasState) =>
            [.. records.Keepers.Where(voter => hasState(voter.State)).Select(static voter => voter.Address)];
    }

    private static string Names(VoterSet set) => string.Join(", ", set.Voters.Select(static voter => voter.Address));
}

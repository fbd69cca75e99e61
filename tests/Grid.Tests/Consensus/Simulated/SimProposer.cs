using System.Collections.Immutable;
using Grid.Replication.Consensus;

namespace Grid.Tests.Consensus.Simulated;

/// <summary>
/// A process's access to the registers. Like the real proposer, it discovers the voters, retries, and completes voter changes.
/// </summary>
internal sealed class SimProposer(RegisterWorld world, SimProcess process)
{
    private readonly Dictionary<string, Prepared> _promises = [];
    private readonly long _name = world.Random.NextId();
    private long _number;

    /// <summary>The current voter set, or null until one is discovered.</summary>
    public VoterSet? Set { get; private set; }

    /// <summary>Reads or writes a register, retrying until the outcome is known or the deadline passes.</summary>
    public async Task ProposeAsync(RegisterCall call, long untilMs)
    {
        for (int attempt = 0; world.NowMs < untilMs; attempt++)
        {
            VoterSet set = Set!;
            Prepared? right = call.Write is null ? null : TakeRight(call.Key, set);
            Proposal proposal = new(set, call.Key, call.Write, right?.Ballot ?? NextBallot(set), NextBallot(set), right);
            call.Rounds += await RunAsync(proposal).ConfigureAwait(false);
            if (proposal.End == ConversationEnd.Done)
            {
                if (proposal.Prepared is { } next)
                    _promises[call.Key] = next;
                world.History.End(call, proposal.Value);
                return;
            }

            if (world.Plan.Mutant == ShellMutant.UsesBallotAgain && right is not null && proposal.End == ConversationEnd.Unreachable)
            {
                _promises[call.Key] = right;
                return;
            }

            await PrepareNextAsync(set, proposal, attempt).ConfigureAwait(false);
        }
    }

    /// <summary>Replaces the current voters.</summary>
    public async Task ChangeAsync(VoterSet set, ImmutableArray<Voter> voters)
    {
        VoterChange change = new(set, voters, NextBallot(set));
        using (world.Sets.Consider(set, voters, process))
            await RunAsync(change).ConfigureAwait(false);
        if (change.End is ConversationEnd.Done or ConversationEnd.Moved)
            await TakeAsync(change.Newer ?? change.Next!.Set, waitsForAll: false).ConfigureAwait(false);
    }

    /// <summary>Switches to a set if it is newer and a quorum votes in it.</summary>
    public async Task<bool> TakeAsync(VoterSet set, bool waitsForAll)
    {
        for (VoterSet? next = set; next is not null;)
        {
            if (!waitsForAll && Set is { } known && known.Number >= next.Number)
                return true;
            VoterInstall install = new(next, waitsForAll);
            await RunAsync(install).ConfigureAwait(false);
            if (install.End == ConversationEnd.Done)
            {
                Set = Set is null || Set.Number < next.Number ? next : Set;
                return true;
            }

            next = install.End == ConversationEnd.Moved ? install.Newer : null;
        }

        return false;
    }

    private async Task PrepareNextAsync(VoterSet set, Conversation failed, int attempt)
    {
        if (failed.End == ConversationEnd.Moved && await TakeAsync(failed.Newer!, waitsForAll: false).ConfigureAwait(false))
            return;
        await process.PauseAsync(world.Random.Below(Math.Min(4 << Math.Min(attempt, 6), 200)) + 1).ConfigureAwait(false);
        if (failed.End == ConversationEnd.Halted && attempt >= 2)
            await ChangeAsync(set, set.Voters).ConfigureAwait(false);
        else if (failed.End == ConversationEnd.Behind)
            await TakeAsync(set, waitsForAll: true).ConfigureAwait(false);

        // All voters that knew of the set's successor may have lost their state since.
        if (attempt % 4 == 3 && process.Work.Newest is { } newest)
            await TakeAsync(newest, waitsForAll: false).ConfigureAwait(false);
    }

    private Prepared? TakeRight(string key, VoterSet set)
    {
        if (!_promises.TryGetValue(key, out Prepared? right))
            return null;
        _promises.Remove(key);
        if (world.Plan.Mutant == ShellMutant.KeepsPromisesAcrossChange)
            return right with { Ballot = right.Ballot with { Set = set.Number } };
        return right.Ballot.Set == set.Number ? right : null;
    }

    private Ballot NextBallot(VoterSet set) => new(set.Number, ++_number, _name);

    /// <returns>The number of rounds.</returns>
    private Task<int> RunAsync(Conversation conversation)
    {
        TaskCompletionSource<int> over = new();
        int asked = 0, rounds = 0;
        AskNext();
        return over.Task;

        void AskNext()
        {
            if (conversation.Calls is not [{ Round: int round }, ..] || round == asked)
                return;
            (asked, rounds) = (round, rounds + 1);
            foreach (VoterCall call in conversation.Calls)
                world.Ask(process, call, answer => Answer(call, answer));
        }

        void Answer(VoterCall call, VoterAnswer answer)
        {
            conversation.OnAnswer(call, answer);
            if (conversation.End == ConversationEnd.None)
            {
                AskNext();
            }
            else if (!over.Task.IsCompleted)
            {
                _number = Math.Max(_number, conversation.Promised.Number);
                over.SetResult(rounds);
            }
        }
    }
}

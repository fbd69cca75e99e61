using System.Collections.Immutable;

namespace Grid.Replication.Consensus;

/// <summary>A request addressed to one voter.</summary>
/// <param name="Round">The round that the request belongs to.</param>
/// <param name="To">The target voter.</param>
/// <param name="Set">The voter set that the request applies to.</param>
/// <param name="Request">The request.</param>
internal sealed record VoterCall(int Round, Voter To, VoterSet Set, VoterRequest Request);

/// <summary>
/// The outcome of a conversation. With any outcome other than <see cref="Done"/>, the proposal may still be accepted, now or later.
/// Retrying the same write determines the result.
/// </summary>
internal enum ConversationEnd
{
    /// <summary>The conversation is still in progress.</summary>
    None,

    /// <summary>The conversation succeeded.</summary>
    Done,

    /// <summary>Another proposer has a higher ballot. Retry with a ballot above <see cref="Conversation.Promised"/>.</summary>
    Preempted,

    /// <summary>The set has halted, and the pending <see cref="VoterChange"/> must be completed.</summary>
    Halted,

    /// <summary>
    /// A newer set exists (<see cref="Conversation.Newer"/>). It can be used only after a quorum has installed it
    /// (<see cref="VoterInstall"/>).
    /// </summary>
    Moved,

    /// <summary>There is no quorum, because some voters have not installed the set yet (<see cref="VoterInstall"/>).</summary>
    Behind,

    /// <summary>No quorum responded.</summary>
    Unreachable,
}

/// <summary>
/// A pure state machine for rounds of requests to voters. The host sends the <see cref="Calls"/> and supplies a response for each, or
/// <see cref="NoAnswer"/> on a timeout. The next round starts as soon as the current one is decided, and responses to earlier rounds are
/// ignored. Not thread-safe.
/// </summary>
internal abstract class Conversation
{
    private readonly HashSet<Guid> _asked = [];
    private int _round;
    private int _refused;

    /// <summary>The requests to send now.</summary>
    public ImmutableArray<VoterCall> Calls { get; private set; } = [];

    public ConversationEnd End { get; private set; }

    /// <summary>The newest set that a voter has reported.</summary>
    public VoterSet? Newer { get; private set; }

    /// <summary>The highest ballot promised to another proposer.</summary>
    public Ballot Promised { get; private set; }

    /// <summary>Whether the conversation continues with halted voters.</summary>
    protected virtual bool WorksWithHalted => false;

    /// <summary>The number of voters that have not responded in this round.</summary>
    protected int Missing => _asked.Count;

    /// <summary>The number of responses in this round that cannot count toward a quorum.</summary>
    protected int Lost { get; private set; }

    /// <summary>The number of voters in this round that have not installed the set.</summary>
    protected int Behind { get; private set; }

    /// <summary>Handles the response to a request.</summary>
    public void OnAnswer(VoterCall call, VoterAnswer answer)
    {
        if (End != ConversationEnd.None || call.Round != _round || !_asked.Remove(call.To.Id))
            return;
        Calls = [];
        switch (answer)
        {
            case MovedAnswer moved:
                Newer = Newer is null || Newer.Number < moved.Set.Number ? moved.Set : Newer;
                Finish(ConversationEnd.Moved);
                return;
            case HaltedAnswer when !WorksWithHalted:
                Finish(ConversationEnd.Halted);
                return;
            case RefusedAnswer refused:
                Promised = refused.Promised > Promised ? refused.Promised : Promised;
                _refused++;
                Lost++;
                break;
            case BehindAnswer:
                Behind++;
                Lost++;
                break;
            case WrongVoterAnswer or NoAnswer:
                Lost++;
                break;
            default:
                break;
        }

        Take(call.To, answer);
    }

    /// <summary>
    /// Handles a response in the current round. Failures are already counted, and terminal responses are already handled.
    /// </summary>
    protected abstract void Take(Voter voter, VoterAnswer answer);

    /// <summary>Starts a round.</summary>
    protected void Ask(VoterSet set, IEnumerable<Voter> voters, VoterRequest request)
    {
        _round++;
        (Lost, Behind, _refused) = (0, 0, 0);
        _asked.Clear();
        Calls = [.. voters.Select(voter => new VoterCall(_round, voter, set, request))];
        foreach (VoterCall call in Calls)
            _asked.Add(call.To.Id);
    }

    protected void Finish(ConversationEnd end)
    {
        Calls = [];
        _asked.Clear();
        End = end;
    }

    /// <summary>Ends the conversation if a quorum is no longer possible.</summary>
    protected void FinishWithoutMajority(VoterSet set)
    {
        if (Lost <= set.Voters.Length - set.Majority)
            return;
        Finish(_refused > 0 ? ConversationEnd.Preempted : Behind > 0 ? ConversationEnd.Behind : ConversationEnd.Unreachable);
    }
}

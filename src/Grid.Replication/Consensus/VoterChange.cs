using System.Collections.Immutable;

namespace Grid.Replication.Consensus;

/// <summary>
/// Changes the voter set. Checks that the new voters are reachable, halts the current set, has it agree on the next set and the register
/// contents, and installs these on the new voters.
/// </summary>
/// <remarks>
/// A chosen value was accepted by a quorum before the halt, so every halted quorum contains it. The next set and its contents are chosen as
/// a single value, so all new voters start alike and concurrent changes converge on the same set. If the proposer fails, nothing is
/// accepted until another one completes the change. To only complete a pending change, propose the current voters.
/// </remarks>
internal sealed class VoterChange : Conversation
{
    private readonly VoterSet _set;
    private readonly ImmutableArray<Voter> _wanted;
    private readonly Ballot _ballot;
    private readonly List<HaltedAnswer> _halted = [];
    private Phase _phase;
    private int _taken;
    private int _there;
    private int _newcomers;

    private enum Phase
    {
        OnHandshake,
        Halt,
        Succeed,
        Install,
    }

    /// <param name="set">The current set.</param>
    /// <param name="wanted">The voters of the next set, unless another set was already accepted.</param>
    /// <param name="ballot">An unused ballot of this proposer in this set.</param>
    public VoterChange(VoterSet set, ImmutableArray<Voter> wanted, Ballot ballot)
    {
        (_set, _wanted, _ballot) = (set, wanted, ballot);
        if (ballot.Set != set.Number)
            throw new ArgumentException($"Ballot {ballot} does not belong to {set}.", nameof(ballot));
        _newcomers = wanted.Count(voter => set.Find(voter.Id) is null);
        if (wanted.SequenceEqual(set.Voters))
            Halt();
        else
            Begin(Phase.OnHandshake, set, wanted, new ReadRequest(""));
    }

    /// <summary>The proposed next set. It is final if the conversation succeeds.</summary>
    public Succession? Next { get; private set; }

    /// <summary>True once a quorum has accepted <see cref="Next"/>, even if its voters cannot be reached. No other set can follow.</summary>
    public bool IsDecided => _phase == Phase.Install;

    protected override bool WorksWithHalted => true;

    protected override void Take(Voter voter, VoterAnswer answer)
    {
        if (_phase == Phase.OnHandshake)
        {
            OnHandshake(voter, answer);
            return;
        }

        if (answer is HaltedAnswer halted)
            _halted.Add(halted);
        else if (answer is TakenAnswer)
            _taken++;
        if (_phase == Phase.Halt && _halted.Count == _set.Majority)
            Propose();
        else if (_phase == Phase.Succeed && _taken == _set.Majority)
            Begin(Phase.Install, Next!.Set, Next.Set.Voters, new InstallRequest(Next));
        else if (_phase == Phase.Install && _taken == Next!.Set.Majority)
            Finish(ConversationEnd.Done);
        else
            FinishWithoutMajority(_phase == Phase.Install ? Next!.Set : _set);
    }

    /// <summary>
    /// Requires all new voters and a quorum of the next set to be reachable. A set that starts without a quorum can never be replaced.
    /// </summary>
    private void OnHandshake(Voter voter, VoterAnswer answer)
    {
        bool isThere = answer is BehindAnswer or HeldAnswer or HaltedAnswer, isNew = _set.Find(voter.Id) is null;
        _there += isThere ? 1 : 0;
        _newcomers -= isThere && isNew ? 1 : 0;
        if (_newcomers == 0 && _there > _wanted.Length / 2)
            Halt();
        else if (Missing == 0 || (isNew && !isThere))
            Finish(ConversationEnd.Unreachable);
    }

    private void Halt() => Begin(Phase.Halt, _set, _set.Voters, new HaltRequest(_ballot));

    private void Propose()
    {
        Next = _halted.MaxBy(static halted => halted.Accepted)!.Next;
        Next ??= Succession.Of(_set.Next(_wanted), _halted.SelectMany(static halted => halted.Contents));
        Begin(Phase.Succeed, _set, _set.Voters, new SucceedRequest(_ballot, Next));
    }

    private void Begin(Phase phase, VoterSet set, IEnumerable<Voter> voters, VoterRequest request)
    {
        _phase = phase;
        _taken = 0;
        Ask(set, voters, request);
    }
}

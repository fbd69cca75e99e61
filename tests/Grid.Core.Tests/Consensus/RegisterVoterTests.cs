using Grid.Replication.Consensus;
using Xunit;

namespace Grid.Core.Tests.Consensus;

/// <summary>Tests the promises, acceptances and persistent state of one voter.</summary>
public sealed class RegisterVoterTests
{
    private static readonly RegisterValue Value = new(1, Guid.NewGuid(), null);
    private readonly RegisterVoter _voter = new(Guid.NewGuid());
    private readonly VoterSet _set;

    public RegisterVoterTests()
    {
        _set = VoterSet.First(Guid.NewGuid(), new Voter(_voter.Id, "10.0.0.1:1"));
        Ask(new InstallRequest(new Succession(_set, [])));
    }

    [Fact]
    public void A_promise_rejects_lower_ballots_and_is_given_once()
    {
        Assert.Equal(new HeldAnswer(default, null), Ask(new PrepareRequest("k", At(5))));
        Assert.Equal(new RefusedAnswer(At(5)), Ask(new PrepareRequest("k", At(5))));
        Assert.Equal(new RefusedAnswer(At(5)), Ask(new AcceptRequest("k", At(4), At(6), Value)));
        Assert.Equal(new HeldAnswer(default, null), Ask(new PrepareRequest("other", At(1))));
    }

    [Fact]
    public void An_accepted_value_is_reported_and_promises_the_next_ballot()
    {
        Assert.IsType<TakenAnswer>(Ask(new AcceptRequest("k", At(5), At(6), Value)));
        Assert.Equal(new HeldAnswer(At(5), Value), Ask(new ReadRequest("k")));
        Assert.Equal(new RefusedAnswer(At(6)), Ask(new AcceptRequest("k", At(5), At(6), Value)));
        Assert.IsType<TakenAnswer>(Ask(new AcceptRequest("k", At(6), At(7), Value)));
    }

    [Fact]
    public void A_halted_voter_accepts_nothing_and_returns_its_contents()
    {
        Ask(new AcceptRequest("k", At(5), At(6), Value));
        HaltedAnswer halted = Assert.IsType<HaltedAnswer>(Ask(new HaltRequest(At(1))));
        Assert.Equal(new Register("k", At(5), At(5), Value), Assert.Single(halted.Contents));
        Assert.All<VoterRequest>([new ReadRequest("k"), new PrepareRequest("k", At(9)), new AcceptRequest("k", At(9), At(10), Value)], request => Assert.IsType<HaltedAnswer>(Ask(request)));
        Assert.Single(Assert.IsType<ContentsAnswer>(Ask(new CopyRequest())).Contents);
        Assert.Equal(new RefusedAnswer(At(1)), Ask(new HaltRequest(At(1))));
    }

    [Fact]
    public void It_votes_in_one_set_and_never_returns_to_an_older_one()
    {
        Assert.IsType<BehindAnswer>(Ask(new ReadRequest("k"), set: 2));
        VoterSet next = _set.Next(_set.Voters);
        Assert.IsType<TakenAnswer>(Ask(new InstallRequest(new Succession(next, [new Register("k", At(1), At(1), Value)]))));
        Assert.Equal(new MovedAnswer(next), Ask(new ReadRequest("k"), set: 1));
        Assert.Equal(new MovedAnswer(next), Ask(new InstallRequest(new Succession(_set, []))));
        Assert.IsType<TakenAnswer>(Ask(new InstallRequest(new Succession(next, []))));
        Assert.Equal(new HeldAnswer(At(1), Value), Ask(new ReadRequest("k"), set: 2));
    }

    [Fact]
    public void It_does_not_answer_for_another_voter()
    {
        WrongVoterAnswer foreign = new(_voter.Id);
        Assert.Equal(foreign, _voter.Handle(Guid.NewGuid(), _set.Cluster, 1, new ReadRequest("k")).Answer);
        Assert.Equal(foreign, _voter.Handle(_voter.Id, Guid.NewGuid(), 1, new ReadRequest("k")).Answer);
        VoterSet others = _set.Next([new Voter(Guid.NewGuid(), "10.0.0.2:1")]);
        Assert.Equal(foreign, Ask(new InstallRequest(new Succession(others, []))));
    }

    [Fact]
    public void It_can_be_rebuilt_from_its_entries_and_its_memory()
    {
        RegisterVoter same = new(_voter.Id);
        same.Apply(new InstallEntry(new Succession(_set, [])));
        VoterRequest[] requests = [new PrepareRequest("a", At(5)), new AcceptRequest("b", At(5), At(6), Value), new HaltRequest(At(7))];
        foreach (VoterRequest request in requests)
            same.Apply(_voter.Handle(_voter.Id, _set.Cluster, 1, request).Entry!);
        RegisterVoter again = new(_voter.Id);
        foreach (VoterEntry entry in same.Memory)
            again.Apply(entry);
        Assert.Equal(Show(_voter), Show(same));
        Assert.Equal(Show(_voter), Show(again));
        Assert.True(again.IsHalted);
    }

    private static Ballot At(long number) => new(1, number, 7);

    private static string Show(RegisterVoter voter) => string.Join(' ', voter.Memory.Select(static entry => entry is InstallEntry install ? $"{install.Next.Set}: {string.Join(' ', install.Next.Contents)}" : $"{entry}"));

    private VoterAnswer Ask(VoterRequest request, long set = 1) => _voter.Handle(_voter.Id, _set.Cluster, set, request).Answer;
}

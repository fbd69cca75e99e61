using System.Collections.Immutable;
using System.Text;
using Grid.Replication.Consensus;

namespace Grid.Core.Tests.Consensus;

/// <summary>Voters that reply synchronously, and a proposer that calls them.</summary>
internal sealed class VoterRig
{
    private readonly Dictionary<Guid, RegisterVoter> _voters = [];
    private long _number;

    /// <summary>Creates an installed set with the given number of voters.</summary>
    public VoterRig(int count)
    {
        Set = new VoterSet { Cluster = Guid.NewGuid(), Number = 1, Voters = [.. Enumerable.Range(0, count).Select(_ => Add())] };
        foreach (Voter voter in Set.Voters)
            Voting(voter).Apply(new InstallEntry(new Succession(Set, [])));
    }

    public VoterSet Set { get; set; }

    /// <summary>The voters that do not respond.</summary>
    public HashSet<Voter> Away { get; } = [];

    /// <summary>The requests of the last conversation, one per round.</summary>
    public List<string> Rounds { get; } = [];

    /// <summary>Adds a voter that is not in the set yet.</summary>
    public Voter Add(string zone = "")
    {
        Voter voter = new(Guid.NewGuid(), $"10.0.0.{_voters.Count}:1", zone);
        _voters.Add(voter.Id, new RegisterVoter(voter.Id));
        return voter;
    }

    public RegisterVoter Voting(Voter voter) => _voters[voter.Id];

    public Ballot NextBallot() => new(Set.Number, ++_number, 7);

    public static RegisterWrite NewWrite(RegisterValue? current, string? data = "data") => new(current?.Write ?? Guid.Empty, Guid.NewGuid(), data is null ? (ReadOnlyMemory<byte>?)null : Encoding.UTF8.GetBytes(data));

    public Proposal Read(string key = "k") => Run(new Proposal(Set, key, null, NextBallot(), NextBallot()));

    public Proposal Write(RegisterWrite write, Prepared? prepared = null, string key = "k") => Run(new Proposal(Set, key, write, prepared?.Ballot ?? NextBallot(), NextBallot(), prepared));

    public VoterChange Change(params ImmutableArray<Voter> wanted) => Run(new VoterChange(Set, wanted, NextBallot()));

    /// <summary>Runs a conversation to completion, or for the given number of rounds.</summary>
    public T Run<T>(T conversation, int rounds = int.MaxValue)
        where T : Conversation
    {
        Rounds.Clear();
        while (conversation.End == ConversationEnd.None && Rounds.Count < rounds)
        {
            Rounds.Add(conversation.Calls[0].Request.GetType().Name);
            foreach (VoterCall call in conversation.Calls)
                conversation.OnAnswer(call, Ask(call));
        }

        return conversation;
    }

    public VoterAnswer Ask(VoterCall call) =>
        Away.Contains(call.To) || !_voters.TryGetValue(call.To.Id, out RegisterVoter? voter) ? new NoAnswer() : voter.Handle(call.To.Id, call.Set.Cluster, call.Set.Number, call.Request).Answer;
}

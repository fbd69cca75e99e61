using System.Text.Json;
using Grid.Replication.Consensus;
using Grid.Tests.Simulation;
using Orleans.Storage;

namespace Grid.Tests.Scale;

/// <summary>The embedded metadata store: real voters on the first three silos. Their state outlives a restart, as on a disk.</summary>
internal sealed class SimVoters
{
    private const int Count = 3;
    private const long FlushUs = 1000;
    private const long TimeoutUs = 1_000_000;

    private readonly SimCluster _cluster;
    private readonly RegisterVoter[] _voters;

    public SimVoters(SimCluster cluster)
    {
        _cluster = cluster;
        _voters = [.. Enumerable.Range(0, Count).Select(_ => new RegisterVoter(cluster.World.Random.NextGuid()))];
        Set = new VoterSet { Cluster = Guid.Empty, Number = 1, Voters = [.. _voters.Select(static voter => new Voter(voter.Id, ""))] };
        foreach (RegisterVoter voter in _voters)
            voter.Apply(new InstallEntry(new Succession(Set, [])));
    }

    public VoterSet Set { get; }

    /// <summary>Sends a request to a voter. The callback gets its answer, or <see cref="NoAnswer"/> after the timeout.</summary>
    public void Ask(SimSilo from, VoterCall call, Action<VoterAnswer> answered)
    {
        World world = _cluster.World;
        int index = Array.FindIndex(_voters, voter => voter.Id == call.To.Id);
        SimSilo host = world.Silos[index];
        bool isAnswered = false;
        _cluster.Costs.CountCall(Causes.Voters, from, host);
        world.After(TimeoutUs, from, () => Answer(new NoAnswer()));
        world.Announce(from, host, () =>
        {
            VoterStep step = _voters[index].Handle(call.To.Id, Set.Cluster, Set.Number, call.Request);
            world.After(step.Entry is null ? 0 : FlushUs, host, () => world.Announce(host, from, () => Answer(step.Answer)));
        });

        void Answer(VoterAnswer answer)
        {
            if (isAnswered)
                return;
            isAnswered = true;
            answered(answer);
        }
    }
}

/// <summary>A silo's access to the registers. It runs real proposals, and retries with the backoff of the product's client.</summary>
internal sealed class SimRegisters(SimVoters voters, SimSilo silo) : IGrainStorage
{
    private const int MaxPauseMs = 200;

    private readonly long _proposer = silo.World.Random.NextId();
    private long _number;

    /// <summary>Reads or writes a register, and returns its value afterward.</summary>
    public async Task<RegisterValue?> ProposeAsync(string key, RegisterWrite? write)
    {
        for (int attempt = 0; ; attempt++)
        {
            Proposal proposal = new(voters.Set, key, write, NextBallot(), NextBallot());
            await RunAsync(proposal);
            _number = Math.Max(_number, proposal.Promised.Number);
            if (proposal.End == ConversationEnd.Done)
                return proposal.Value;
            int pauseMs = silo.World.Random.Below(Math.Min(4 << Math.Min(attempt, 6), MaxPauseMs)) + 1;
            await Task.Delay(TimeSpan.FromMilliseconds(pauseMs), silo.Scheduler);
        }
    }

    public async Task ReadStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState)
    {
        if (await ProposeAsync(stateName, null) is not { Data: { } data } value)
            return;
        grainState.State = JsonSerializer.Deserialize<T>(data.Span)!;
        grainState.ETag = value.Write.ToString();
        grainState.RecordExists = true;
    }

    public async Task WriteStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState)
    {
        Guid expected = grainState.ETag is { Length: > 0 } tag ? Guid.Parse(tag) : Guid.Empty;
        RegisterWrite write = new(expected, silo.World.Random.NextGuid(), JsonSerializer.SerializeToUtf8Bytes(grainState.State));
        if ((await ProposeAsync(stateName, write))?.Write != write.Write)
            throw new InconsistentStateException($"{stateName} has been changed by another writer.");
    }

    public Task ClearStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) => throw new NotSupportedException();

    private Ballot NextBallot() => new(voters.Set.Number, ++_number, _proposer);

    private Task RunAsync(Proposal proposal)
    {
        TaskCompletionSource over = new();
        int asked = 0;
        AskNext();
        return over.Task;

        void AskNext()
        {
            if (proposal.Calls is not [{ Round: int round }, ..] || round == asked)
                return;
            asked = round;
            foreach (VoterCall call in proposal.Calls)
                voters.Ask(silo, call, answer => OnAnswer(call, answer));
        }

        void OnAnswer(VoterCall call, VoterAnswer answer)
        {
            proposal.OnAnswer(call, answer);
            if (proposal.End == ConversationEnd.None)
                AskNext();
            else
                over.TrySetResult();
        }
    }
}

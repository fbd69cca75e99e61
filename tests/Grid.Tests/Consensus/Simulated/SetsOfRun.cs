using System.Collections.Immutable;
using Grid.Replication.Consensus;

namespace Grid.Tests.Consensus.Simulated;

/// <summary>
/// Tracks all voter sets of a run. Sets with the same number must be equal, and nothing may be lost while a quorum of each relevant set
/// keeps its state.
/// </summary>
internal sealed class SetsOfRun(RegisterWorld world)
{
    private readonly SortedDictionary<long, (VoterSet Set, string? Contents)> _begun = [];
    private readonly List<VoterSet> _proposed = [];
    private readonly List<Considered> _considered = [];
    private long _established;

    /// <summary>The number of sets that were installed.</summary>
    public int Count => _begun.Count;

    /// <summary>Records an entry that a voter stored.</summary>
    public void OnEntry(VoterEntry entry)
    {
        if (entry is not InstallEntry { Next: var next })
            return;
        Ballot first = new(next.Set.Number, 0, 0);
        bool isBeginning = next.Contents.All(register => register.Accepted == first);
        string? contents = isBeginning ? string.Join(' ', next.Contents.Select(static register => $"{register.Key}:{register.Value?.Version}:{register.Value?.Write}")) : null;
        if (!_begun.TryGetValue(next.Set.Number, out (VoterSet Set, string? Contents) known))
            _begun.Add(next.Set.Number, (next.Set, contents));
        else if (known.Set != next.Set)
            throw new SimulationException($"Two sets of one number: {known.Set} and {next.Set}");
        else if (known.Contents is null)
            _begun[next.Set.Number] = (next.Set, contents);
        else if (contents is not null && contents != known.Contents)
            throw new SimulationException($"{next.Set} begins with two contents: {known.Contents} and {contents}");
    }

    /// <summary>Records a proposed set, which voters may accept until another set is installed.</summary>
    public void OnProposed(VoterSet next)
    {
        if (!_proposed.Contains(next))
            _proposed.Add(next);
    }

    /// <summary>Records that a process is about to propose a set.</summary>
    public IDisposable Consider(VoterSet set, ImmutableArray<Voter> voters, SimProcess process)
    {
        Considered considered = new(this, set.Next(voters), process);
        _considered.Add(considered);
        return considered;
    }

    /// <summary>Returns whether every relevant set keeps a quorum with intact state if this silo loses its state.</summary>
    public bool MayForget(SimSilo silo)
    {
        foreach ((long number, (VoterSet set, _)) in _begun)
        {
            if (number > _established && set.Voters.Count(voter => world.Silos.Any(one => one.Voter.Id == voter.Id && one.VotesIn?.Number >= number)) >= set.Majority)
                _established = number;
        }

        _proposed.RemoveAll(set => set.Number <= _established);
        _considered.RemoveAll(static one => one.Process.IsDead);
        return _proposed
            .Concat(_considered.Select(static one => one.Set))
            .Where(set => set.Number > _established)
            .Append(_begun[_established].Set)
            .All(set => set.Find(silo.Voter.Id) is null || set.Voters.Count(voter => world.Silos.Any(one => one != silo && one.Voter.Id == voter.Id)) >= set.Majority);
    }

    private sealed class Considered(SetsOfRun owner, VoterSet set, SimProcess process) : IDisposable
    {
        public VoterSet Set => set;

        public SimProcess Process => process;

        public void Dispose() => owner._considered.Remove(this);
    }
}

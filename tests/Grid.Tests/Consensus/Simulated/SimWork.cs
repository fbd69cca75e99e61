using System.Collections.Immutable;
using System.Text;
using Grid.Replication.Consensus;

namespace Grid.Tests.Consensus.Simulated;

/// <summary>The workload of a process: it discovers the cluster, reads and writes, and plans the voter set.</summary>
internal sealed class SimWork(RegisterWorld world, SimProcess process)
{
    private static readonly int[] ArbitrarySetSizes = [1, 2, 3, 3, 5];

    private readonly Dictionary<string, Guid> _seen = [];
    private readonly HashSet<string> _writing = [];

    /// <summary>The newest set that any reachable process reports.</summary>
    public VoterSet? Newest => Others().Append(process)
        .SelectMany(static one => new[] { one.Proposer.Set, one.VotesIn })
        .Where(static set => set is not null)
        .MaxBy(static set => set!.Number);

    /// <summary>Runs until the calm phase begins.</summary>
    public async Task RunAsync()
    {
        while (process.Proposer.Set is null)
        {
            if (Newest is not { } received || !await process.Proposer.TakeAsync(received, waitsForAll: false).ConfigureAwait(false))
                await process.PauseAsync(20).ConfigureAwait(false);
        }

        world.Start(ThinkAsync);
        world.Start(CallAsync);
        world.Start(CallAsync);
    }

    /// <summary>Makes one call, which ends with a known outcome or a timeout.</summary>
    public async Task<RegisterCall> CallAsync(string key, bool writes, long forMs)
    {
        RegisterWrite? write = writes && _writing.Add(key) ? NextWrite(key) : null;
        RegisterCall call = world.History.Begin(key, write);
        await process.Proposer.ProposeAsync(call, world.NowMs + forMs).ConfigureAwait(false);
        if (write is not null)
            _writing.Remove(key);
        if (call.ReturnedAt is not null)
            _seen[key] = call.Value?.Write ?? Guid.Empty;
        return call;
    }

    /// <summary>Moves the voter set toward the desired one.</summary>
    /// <returns>True if there is nothing to change.</returns>
    public async Task<bool> PlanAsync()
    {
        VoterSet set = process.Proposer.Set!;
        Voter[] able = [.. Others().Append(process).Select(static one => one.Silo.Voter)];
        Guid[] expected = [.. set.Voters.Select(static voter => voter.Id).Where(id => !world.IsQuiet && able.All(voter => voter.Id != id) && world.Random.Chance(0.7))];
        if (VoterPlan.Next(set, able, expected, world.Plan.Voters) is { } next)
        {
            await process.Proposer.ChangeAsync(set, next).ConfigureAwait(false);
            return false;
        }

        return await process.Proposer.TakeAsync(set, waitsForAll: true).ConfigureAwait(false);
    }

    private async Task CallAsync()
    {
        while (!world.IsQuiet)
        {
            await process.PauseAsync(world.Random.Below(40)).ConfigureAwait(false);
            await CallAsync($"r{world.Random.Below(world.Plan.Keys)}", world.Random.Chance(0.6), world.Random.Between(100, 1500)).ConfigureAwait(false);
        }
    }

    private async Task ThinkAsync()
    {
        while (!world.IsQuiet)
        {
            await process.PauseAsync(world.Random.Below(2 * world.Plan.PlanEveryMs)).ConfigureAwait(false);
            if (world.Plan.HasArbitraryChanges)
                await process.Proposer.ChangeAsync(process.Proposer.Set!, ArbitraryVoters()).ConfigureAwait(false);
            else if (Others().All(other => string.CompareOrdinal(other.Silo.Address, process.Silo.Address) > 0))
                await PlanAsync().ConfigureAwait(false);
        }
    }

    private ImmutableArray<Voter> ArbitraryVoters()
    {
        List<Voter> left = [.. process.Proposer.Set!.Voters.Union(world.Silos.Select(static silo => silo.Voter))];
        List<Voter> chosen = [];
        for (int count = world.Random.Pick(ArbitrarySetSizes); count > 0 && left.Count > 0; count--)
        {
            chosen.Add(world.Random.Pick(left));
            left.Remove(chosen[^1]);
        }

        return [.. chosen];
    }

    /// <summary>Returns a write that usually replaces the last observed value, which may be stale by now.</summary>
    private RegisterWrite NextWrite(string key)
    {
        Guid write = world.Random.NextGuid();
        ReadOnlyMemory<byte>? data = world.Random.Chance(0.15) ? (ReadOnlyMemory<byte>?)null : Encoding.UTF8.GetBytes(write.ToString());
        return new RegisterWrite(world.Random.Chance(0.05) ? Guid.Empty : _seen.GetValueOrDefault(key), write, data);
    }

    /// <summary>Returns the other reachable processes.</summary>
    private IEnumerable<SimProcess> Others() => world.Silos
        .Where(silo => silo != process.Silo && silo.FrozenUntilMs <= world.NowMs && world.Reaches(silo, process.Silo) && world.Reaches(process.Silo, silo))
        .Select(static silo => silo.Process)
        .OfType<SimProcess>();
}

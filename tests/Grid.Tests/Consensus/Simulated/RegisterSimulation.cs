using Grid.Replication.Consensus;

namespace Grid.Tests.Consensus.Simulated;

/// <summary>Runs one seed: a chaos phase, then a calm phase, after which the cluster must be healthy.</summary>
internal static class RegisterSimulation
{
    private const int MaxQuietMs = 20_000;
    private const int RoundsMax = 60;

    /// <summary>The statistics of a run.</summary>
    internal readonly record struct Outcome(long Steps, int Calls, int Sets, int RoundsMax);

    /// <exception cref="SimulationException">An invariant did not hold.</exception>
    public static Outcome Run(ulong seed, Func<RunPlan, RunPlan>? change = null)
    {
        RegisterWorld world = new(seed, change);
        try
        {
            return Run(world);
        }
        catch (Exception wrong)
        {
            throw new SimulationException($"{wrong.Message}\n{world.Plan}, at {world.NowMs} ms{(wrong is SimulationException ? "" : $"\n{wrong}")}");
        }
    }

    private static Outcome Run(RegisterWorld world)
    {
        foreach (SimSilo silo in world.Silos)
            silo.Start();
        world.Silos[0].Process!.Found(VoterSet.First(world.Random.NextGuid(), world.Silos[0].Voter));
        world.Run(() => world.Silos[0].VotesIn is not null);
        world.Start(new Blows(world).RunAsync);
        world.Run(() => world.NowMs >= world.Plan.ChaosMs);
        world.EndFaults();

        int rounds = Finish(world, [.. world.Silos.SelectMany(silo => Keys(world).Select(key => CallAsync(silo.Process!, key)))]).Max();
        if (rounds > RoundsMax)
            throw new SimulationException($"A call took {rounds} rounds though nothing was wrong any more.");
        Finish(world, [SettleAsync(world)]);

        // Messages still in flight, however old, must not change anything.
        world.Run(static () => false);
        foreach (string key in Keys(world))
            world.History.Check(key, Finish(world, [world.Silos[0].Process!.Work.CallAsync(key, writes: false, MaxQuietMs)])[0].Value);
        return new Outcome(world.Steps, world.History.Count, world.Sets.Count, rounds);
    }

    private static IEnumerable<string> Keys(RegisterWorld world) => Enumerable.Range(0, world.Plan.Keys).Select(static i => $"r{i}");

    private static async Task<int> CallAsync(SimProcess process, string key)
    {
        while (process.Proposer.Set is null)
            await process.PauseAsync(10).ConfigureAwait(false);
        RegisterCall read = await process.Work.CallAsync(key, writes: false, MaxQuietMs).ConfigureAwait(false);
        RegisterCall write = await process.Work.CallAsync(key, writes: true, MaxQuietMs).ConfigureAwait(false);
        return read.ReturnedAt is null || write.ReturnedAt is null
            ? throw new SimulationException($"Nothing was wrong any more for {MaxQuietMs} ms, and yet there was no answer at {process.Silo.Address}: {process.Proposer.Set}; {read}; {write}")
            : Math.Max(read.Rounds, write.Rounds);
    }

    /// <summary>Waits until the desired voters are installed and all of them vote.</summary>
    private static async Task<bool> SettleAsync(RegisterWorld world)
    {
        SimProcess process = world.Silos[0].Process!;
        while (!await process.Work.PlanAsync().ConfigureAwait(false) || !process.Proposer.Set!.Voters.All(voter => world.Silos.Any(silo => silo.Voter == voter && silo.VotesIn == process.Proposer.Set)))
            await process.PauseAsync(10).ConfigureAwait(false);
        return true;
    }

    /// <summary>Advances time until all the tasks complete.</summary>
    private static T[] Finish<T>(RegisterWorld world, Task<T>[] tasks)
    {
        long endMs = world.NowMs + (3 * MaxQuietMs);
        world.Run(() => tasks.All(static task => task.IsCompleted) || world.NowMs > endMs);
        return tasks.All(static task => task.IsCompleted)
            ? [.. tasks.Select(static task => task.GetAwaiter().GetResult())]
            : throw new SimulationException($"Nothing was wrong any more for {3 * MaxQuietMs} ms, and yet it does not end. Voters: {string.Join("; ", world.Silos.Select(silo => $"{silo.Voter} works with {silo.Process?.Proposer.Set}, votes in {silo.VotesIn?.Number}"))}");
    }
}

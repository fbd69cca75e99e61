namespace Grid.Tests.Consensus.Simulated;

/// <summary>Injects faults into the silos of a run.</summary>
internal sealed class Blows(RegisterWorld world)
{
    public async Task RunAsync()
    {
        while (!world.IsQuiet)
        {
            TaskCompletionSource next = new();
            world.At(world.Random.Below(2 * world.Plan.BlowEveryMs), next.SetResult);
            await next.Task.ConfigureAwait(false);
            if (!world.IsQuiet)
                Strike();
        }
    }

    private void Strike()
    {
        SimSilo silo = world.Random.Pick(world.Silos), other = world.Random.Pick(world.Silos);
        int forMs = world.Random.Between(5, 800);
        switch (world.Random.Below(8))
        {
            case 0 or 1 or 2:
                Crash(silo, world.Random.Chance(0.2), forMs);
                break;
            case 3:
                // All silos lose power.
                foreach (SimSilo one in world.Silos.Where(static one => !one.IsDiskless))
                    Crash(one, forgets: false, world.Random.Between(1, 50));
                break;
            case 4:
                world.Cut(silo, other, forMs);
                break;
            case 5:
                foreach (SimSilo one in world.Silos.Where(one => one != silo))
                {
                    world.Cut(silo, one, forMs);
                    world.Cut(one, silo, forMs);
                }

                break;
            default:
                silo.Freeze(forMs);
                break;
        }
    }

    /// <summary>Crashes a silo, unless that would destroy the last copy of some state.</summary>
    private void Crash(SimSilo silo, bool forgets, int forMs)
    {
        if (silo.Process is null || ((forgets || silo.IsDiskless) && !world.Sets.MayForget(silo)))
            return;
        silo.Crash(forgets);
        world.At(forMs, () =>
        {
            if (silo.Process is null)
                silo.Start();
        });
    }
}

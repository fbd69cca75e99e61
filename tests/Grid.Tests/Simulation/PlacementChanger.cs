namespace Grid.Tests.Simulation;

/// <summary>
/// Simulates the placement planner by sending primaries their desired replica silos and the draining silos. During chaos it sends random
/// placements, even to deposed primaries. During the calm phase it repeats one placement until each primary has it.
/// </summary>
internal sealed class PlacementChanger(World world)
{
    private readonly SimRandom _random = world.Random;

    public void Begin() => Next();

    private void Next() => world.After(_random.Between(world.Plan.PlacementChangeMs / 2, world.Plan.PlacementChangeMs * 2) * 1000L, null, ChangePlacement);

    private void ChangePlacement()
    {
        Next();
        foreach (SimPrimary primary in world.Running.SelectMany(silo => silo.Slots).Select(slot => slot.Primary).OfType<SimPrimary>().Where(primary => !primary.Core.IsDown).ToArray())
        {
            string[] others = [.. primary.Silo.Alive.Where(silo => silo != primary.Silo.Name).Order(StringComparer.Ordinal)];
            primary.Avoid(world.Chaos ? [.. others.Where(_ => _random.Chance(0.3))] : []);
            if (world.Chaos)
                SetRandomPlacement(primary, others);
            else if (others.Take(world.Plan.Primary.Replicas).ToArray() is { } wanted && !(primary.Core.Wanted ?? []).SequenceEqual(wanted))
                primary.Want(wanted);
        }
    }

    private void SetRandomPlacement(SimPrimary primary, string[] others)
    {
        if (others.Length == 0 || !_random.Chance(0.5))
            return;
        string[] wanted = [.. Enumerable.Range(0, _random.Between(0, Math.Min(others.Length, world.Plan.Primary.Replicas + 1))).Select(_ => _random.Pick(others)).Distinct()];
        world.Count("Wish");
        world.Note($"{primary.Silo.Name} is assigned replicas on {string.Join(" ", wanted)}; in sync are {string.Join(" ", primary.Core.Record.InSync)}");
        primary.Want(wanted);
    }
}

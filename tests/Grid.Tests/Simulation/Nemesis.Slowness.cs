namespace Grid.Tests.Simulation;

/// <content>Lasting delay, packet loss and stutter, and demotions that are often wrong, late or contradictory.</content>
internal sealed partial class Nemesis
{
    private const int StutterPeriodMs = 250;

    private void Impair(SimSilo victim, Fault fault)
    {
        int ms = _random.Between(500, 2500);
        world.Note($"{victim.Name} has the fault {fault} for {ms} ms");
        world.Count($"{fault}");
        world.NoteCause(victim, "impaired");
        victim.Trouble(world.NowMs + ms);
        if (fault == Fault.Delay)
            victim.DelayMs = _random.Between(10, 60);
        else if (fault == Fault.PacketLoss)
            victim.PacketLoss = _random.Between(1, 10) / 100.0;
        else
            victim.Stutter(_random.Between(20, 120), StutterPeriodMs, ms);
        Announce(victim.Name);
        world.After(ms * 1000L, null, () =>
        {
            world.NoteCause(victim, "was impaired");
            victim.DelayMs = 0;
            victim.PacketLoss = 0;
        });
    }

    /// <summary>Each silo learns of a demotion at another time, or never.</summary>
    private void Announce(string? demoted)
    {
        world.Note($"demoted: {demoted ?? "none"}");
        foreach (SimSilo silo in world.Running.Where(_ => _random.Chance(0.9)))
            world.After(_random.Below(300_000), silo, () => silo.Demoted = world.Chaos ? demoted : null);
    }
}

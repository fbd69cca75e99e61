using Grid.Harness.Networks;

namespace Grid.Harness.Chaos.Faults;

/// <summary>Generates a deterministic sequence of faults from a seed.</summary>
internal sealed class FaultPlan(int seed, int silos, IReadOnlyList<FaultKind> kinds)
{
    private readonly Random _random = new(seed);

    /// <summary>Returns the next fault.</summary>
    public Fault Next()
    {
        FaultKind kind = kinds[_random.Next(kinds.Count)];
        int[] order = [.. Enumerable.Range(0, silos)];
        _random.Shuffle(order);
        bool withStore = _random.Next(2) == 0;
        double rng = _random.NextDouble();
        return kind switch
        {
            FaultKind.Kill => new Fault(kind, order[..1], Seconds(0.5, 4, rng), false),
            FaultKind.Restart => new Fault(kind, order[..1], TimeSpan.Zero, false),
            FaultKind.KillMost => new Fault(kind, withStore ? order : order[..((silos / 2) + 1)], TimeSpan.Zero, false),
            FaultKind.Stop => new Fault(kind, order[..1], Seconds(0, 3, rng), false),
            FaultKind.Freeze => new Fault(kind, order[..1], Seconds(0.2, 1.2, rng), false),
            FaultKind.LongFreeze => new Fault(kind, order[..1], Seconds(4, 8, rng), false),
            FaultKind.FreezeMost => new Fault(kind, order[..((silos / 2) + 1)], Seconds(0.5, 6, rng), false),
            FaultKind.Isolate => new Fault(kind, order[..1], Seconds(0.5, 6, rng), withStore),
            FaultKind.Split => new Fault(kind, order[..(silos / 2)], Seconds(0.5, 6, rng), withStore),
            FaultKind.Bridge => new Fault(kind, order[..2], Seconds(4, 10, rng), false),
            FaultKind.Rolling => new Fault(kind, order, TimeSpan.Zero, false),
            FaultKind.DatabaseRestart => new Fault(kind, [], Seconds(0, 2, rng), false),
            FaultKind.DatabaseFreeze => new Fault(kind, [], Seconds(1, 5, rng), false),
            FaultKind.PoisonEvent => new Fault(kind, [], TimeSpan.Zero, false),
            FaultKind.Delay or FaultKind.PacketLoss or FaultKind.Stutter =>
                new Fault(kind, order[..1], Seconds(5, 10, rng), false) { Impairment = NextImpairment(kind) },
            _ => new Fault(kind, order[..(withStore ? 2 : 1)], Seconds(0.5, 5, rng), false),
        };
    }

    /// <summary>Returns the delay before the next overlapping fault.</summary>
    public TimeSpan NextPause() => Seconds(0.3, 3, _random.NextDouble());

    private LinkImpairment? NextImpairment(FaultKind kind) => kind switch
    {
        FaultKind.Delay => new LinkImpairment(RoundTripMs: _random.Next(60, 400), LossPercent: 0),
        FaultKind.PacketLoss => new LinkImpairment(RoundTripMs: 0, LossPercent: _random.Next(2, 20)),
        _ => null,
    };

    private static TimeSpan Seconds(double least, double most, double rng) => TimeSpan.FromSeconds(least + ((most - least) * rng));
}

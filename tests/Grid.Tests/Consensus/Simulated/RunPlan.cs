namespace Grid.Tests.Consensus.Simulated;

/// <summary>
/// A deliberate bug in the runtime around the voters. Mutants of the voters themselves are in
/// tests/Grid.Mutants.Tests/Mutants/registers.txt.
/// </summary>
internal enum ShellMutant
{
    None,

    /// <summary>A promise is sent before it is flushed.</summary>
    PromisesBeforeFlush,

    /// <summary>An acceptance is sent before it is flushed.</summary>
    AcceptsBeforeFlush,

    /// <summary>A write that got no quorum is abandoned, and the next write reuses its ballot.</summary>
    UsesBallotAgain,

    /// <summary>The right to the next ballot survives a change of the voter set.</summary>
    KeepsPromisesAcrossChange,
}

/// <summary>The parameters of one run, derived from its seed.</summary>
internal sealed record RunPlan
{
    public required int Silos { get; init; }

    public required int Keys { get; init; }

    /// <summary>The desired number of voters.</summary>
    public required int Voters { get; init; }

    /// <summary>The number of silos without a data directory.</summary>
    public required int DisklessSilos { get; init; }

    /// <summary>Whether any silo may propose an arbitrary voter set at any time, instead of following the planner.</summary>
    public required bool HasArbitraryChanges { get; init; }

    /// <summary>Whether all messages and persistent state are round-tripped through their encoding.</summary>
    public required bool Encodes { get; init; }

    /// <summary>The duration of fault injection.</summary>
    public required long ChaosMs { get; init; }

    public required double Loss { get; init; }

    public required double Doubles { get; init; }

    /// <summary>The fraction of messages that are delayed by seconds or minutes.</summary>
    public required double Late { get; init; }

    /// <summary>The maximum duration of a flush.</summary>
    public required int DiskMsMax { get; init; }

    /// <summary>The mean time between crashes, partitions or freezes.</summary>
    public required int BlowEveryMs { get; init; }

    /// <summary>The mean time between a silo's reviews of the voter set.</summary>
    public required int PlanEveryMs { get; init; }

    public ShellMutant Mutant { get; init; }

    /// <summary>Returns this plan, adjusted so that the given bug is detected quickly.</summary>
    public RunPlan For(ShellMutant mutant) => mutant switch
    {
        ShellMutant.PromisesBeforeFlush or ShellMutant.AcceptsBeforeFlush => this with { BlowEveryMs = 50, DiskMsMax = 25, DisklessSilos = 0, Loss = 0.05 },
        ShellMutant.UsesBallotAgain => this with { BlowEveryMs = 1000, Loss = 0.4, PlanEveryMs = 500 },
        _ => this,
    };

    public static RunPlan Draw(SimRandom random)
    {
        int silos = random.Pick([1, 2, 3, 3, 3, 4, 5, 6]);
        return new RunPlan
        {
            Silos = silos,
            Keys = random.Between(1, 3),
            Voters = random.Pick([3, 3, 5]),
            DisklessSilos = random.Chance(0.5) ? 0 : random.Between(0, silos),
            HasArbitraryChanges = random.Chance(0.4),
            Encodes = random.Chance(0.05),
            ChaosMs = random.Between(500, 3000),
            Loss = random.Pick([0, 0, 0.01, 0.05, 0.2]),
            Doubles = random.Pick([0, 0.02, 0.1]),
            Late = random.Pick([0, 0.005, 0.03]),
            DiskMsMax = random.Pick([2, 2, 10, 25]),
            BlowEveryMs = random.Pick([100, 200, 400, 1000]),
            PlanEveryMs = random.Pick([50, 150, 500]),
        };
    }
}

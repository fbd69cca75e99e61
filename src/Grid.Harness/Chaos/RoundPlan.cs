using System.Globalization;
using Grid.Client;
using Grid.Harness.Chaos.Faults;
using Grid.Server;

namespace Grid.Harness.Chaos;

/// <summary>The settings of one chaos round.</summary>
internal sealed record RoundPlan
{
    private const double SecondsMax = 86_400;

    /// <summary>The random seed.</summary>
    public int Seed { get; init; } = 1;

    /// <summary>The duration of fault injection.</summary>
    public TimeSpan Time { get; init; } = TimeSpan.FromSeconds(60);

    /// <summary>The number of faults after which the round ends early, or 0 for no limit.</summary>
    public int FaultsMax { get; init; }

    /// <summary>
    /// The faults to choose from. Default: all that must not lose acknowledged writes at this durability, except for
    /// <see cref="FaultKind.Bridge"/>, <see cref="FaultKind.Rolling"/>, <see cref="FaultKind.PoisonEvent"/> and those that slow a silo
    /// down, which last much longer.
    /// </summary>
    public IReadOnlyList<FaultKind> Faults
    {
        get => field ?? [.. Enum.GetValues<FaultKind>().Where(IsDefault)];
        init;
    }

    /// <summary>Whether the run has a database, which the faults then include.</summary>
    public bool HasDatabase { get; init; }

    /// <summary>Whether the run sends events and jobs.</summary>
    public bool HasMessages { get; init; }

    /// <summary>Whether faults overlap.</summary>
    public bool Overlap { get; init; }

    /// <summary>The durability of writes.</summary>
    public Durability Durability { get; init; } = Durability.Replicated;

    /// <summary>The durability of transactions across shards, which need at least replication.</summary>
    public Durability CrossShardDurability => Durability == Durability.Primary ? Durability.Replicated : Durability;

    /// <summary>Whether the round must lose acknowledged writes, to prove that the checker detects the loss.</summary>
    public bool MustLose { get; init; }

    /// <summary>Converts seconds to a duration. An out-of-range value becomes one that <see cref="Checked"/> rejects.</summary>
    public static TimeSpan TimeOf(double seconds) => Math.Abs(seconds) <= SecondsMax ? TimeSpan.FromSeconds(seconds) : TimeSpan.MaxValue;

    /// <summary>Validates the plan and returns it.</summary>
    /// <param name="place">The source of the plan, for the error message.</param>
    /// <exception cref="CommandException">The plan is invalid.</exception>
    public RoundPlan Checked(string place) => this switch
    {
        { Time.TotalSeconds: not (> 0 and <= SecondsMax) } => throw new CommandException(
            ExitCode.Usage, string.Create(CultureInfo.InvariantCulture, $"{place}: seconds is {Time.TotalSeconds}; it must be more than 0 and at most {SecondsMax}.")),
        { FaultsMax: < 0 } => throw new CommandException(ExitCode.Usage, string.Create(CultureInfo.InvariantCulture, $"{place}: count is {FaultsMax}; it must be positive, or 0 for no limit.")),
        { Overlap: true } when Faults.Contains(FaultKind.KillMost) => throw new CommandException(ExitCode.Usage, $"{place}: {FaultKind.KillMost} cannot overlap with other faults."),
        { Overlap: true } when Faults.Contains(FaultKind.Rolling) =>
            throw new CommandException(ExitCode.Usage, $"{place}: {FaultKind.Rolling} cannot overlap with other faults."),
        { Overlap: true } or { HasMessages: false } when Faults.Contains(FaultKind.PoisonEvent) =>
            throw new CommandException(ExitCode.Usage, $"{place}: {FaultKind.PoisonEvent} needs --messages, and cannot overlap."),
        { HasDatabase: false } when Faults.Any(NeedsDatabase) =>
            throw new CommandException(ExitCode.Usage, $"{place}: {Faults.First(NeedsDatabase)} needs --database."),
        { Faults.Count: 0 } => throw new CommandException(ExitCode.Usage, $"{place}: faults is empty; specify any of {string.Join(", ", Enum.GetNames<FaultKind>())}, or omit it to use the default ones."),
        _ => this,
    };

    private static bool NeedsDatabase(FaultKind kind) => kind is FaultKind.DatabaseRestart or FaultKind.DatabaseFreeze;

    private bool IsDefault(FaultKind kind) => kind switch
    {
        FaultKind.KillMost => Durability == Durability.Persisted && !Overlap,
        FaultKind.Bridge or FaultKind.Rolling or FaultKind.PoisonEvent => false,
        FaultKind.Delay or FaultKind.PacketLoss or FaultKind.Stutter => false,
        _ => HasDatabase || !NeedsDatabase(kind),
    };
}

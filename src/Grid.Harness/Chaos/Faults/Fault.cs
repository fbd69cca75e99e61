using System.Globalization;
using Grid.Harness.Networks;

namespace Grid.Harness.Chaos.Faults;

/// <summary>One fault to inject.</summary>
/// <param name="Kind">The kind of fault.</param>
/// <param name="Silos">The affected silos. In a one-way partition, the first is the sender whose packets are dropped.</param>
/// <param name="Time">The duration.</param>
/// <param name="WithStore">Whether a partition also cuts off the Redis metadata store and the database.</param>
internal sealed record Fault(FaultKind Kind, IReadOnlyList<int> Silos, TimeSpan Time, bool WithStore)
{
    /// <summary>The effect of <see cref="FaultKind.Delay"/> or <see cref="FaultKind.PacketLoss"/>; otherwise, null.</summary>
    public LinkImpairment? Impairment { get; init; }

    /// <summary>Whether the fault terminates the silos' processes, which are restarted afterwards.</summary>
    public bool EndsProcesses => Kind is FaultKind.Kill or FaultKind.Restart or FaultKind.KillMost or FaultKind.Stop or FaultKind.Rolling;

    /// <inheritdoc/>
    public override string ToString() => string.Create(CultureInfo.InvariantCulture,
        $"{Kind}{(Silos.Count > 0 ? " " : "")}{string.Join(",", Silos)}{(WithStore ? " and the store" : "")} for {Time.TotalSeconds:0.0} s")
        + (Impairment is null ? "" : $" ({Impairment})");
}

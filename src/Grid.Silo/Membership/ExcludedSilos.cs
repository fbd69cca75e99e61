using System.Collections.Immutable;

namespace Grid.Silo.Membership;

/// <summary>The silos that run without Grid. <see cref="SiloMembership"/> changes them, and the membership table reads them.</summary>
/// <remarks>Thread-safe. This is a service of its own, because the view depends on the table.</remarks>
internal sealed class ExcludedSilos
{
    public ImmutableHashSet<SiloAddress> Silos { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); } = [];

    /// <summary>While this silo joins, the silos that may run without Grid, because they neither respond nor hold copies.</summary>
    public ImmutableHashSet<SiloAddress> Unknown { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); } = [];
}

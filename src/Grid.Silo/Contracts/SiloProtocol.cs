namespace Grid.Silo.Contracts;

/// <summary>The versions of the calls between silos. A silo states its own in <see cref="SiloFacts.Protocol"/>.</summary>
/// <remarks>A release that adds a call raises <see cref="Current"/>, and makes the call only to silos that state that version.</remarks>
internal static class SiloProtocol
{
    /// <summary>Added <see cref="Services.IGridSiloService.PrepareTakeoverAsync"/> and the call that follows it, in release 0.8.0.</summary>
    public const int PreparedTakeovers = 1;

    public const int Current = PreparedTakeovers;
}

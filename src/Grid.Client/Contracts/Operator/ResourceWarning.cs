namespace Grid.Client.Contracts.Operator;

/// <summary>A warning about a certificate that expires, a resource that fills up, or another condition of a silo.</summary>
/// <param name="Check">The name of the check in <c>grid doctor</c>.</param>
/// <param name="IsError">Whether clients fail already.</param>
/// <param name="Problem">A sentence that describes the problem.</param>
/// <param name="Remedy">A sentence that describes the fix.</param>
[GenerateSerializer, Immutable, Alias("Grid.ResourceWarning")]
internal sealed record ResourceWarning(
    [property: Id(0)] string Check, [property: Id(1)] bool IsError, [property: Id(2)] string Problem, [property: Id(3)] string Remedy)
{
    /// <summary>Whether it needs no action.</summary>
    [Id(4)] public bool IsNote { get; init; }
}

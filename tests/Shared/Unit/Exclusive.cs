using Xunit;

namespace Grid;

/// <summary>Tests that run alone, because their measurements depend on process-wide pools and listeners.</summary>
[CollectionDefinition(Name, DisableParallelization = true)]
public sealed class Exclusive
{
    /// <summary>The name of the collection.</summary>
    public const string Name = "Undisturbed";
}

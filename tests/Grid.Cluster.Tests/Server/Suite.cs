namespace Grid.Cluster.Tests.Server;

/// <summary>The trait of tests that only <c>tests/run --all</c> runs.</summary>
internal static class Suite
{
    /// <summary>The name of the trait.</summary>
    public const string Name = "Suite";

    /// <summary>Long tests of the benchmark tools, and of scenarios that the Kubernetes tests also cover.</summary>
    public const string Extended = "Extended";
}

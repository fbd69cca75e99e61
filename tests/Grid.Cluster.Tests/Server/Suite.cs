namespace Grid.Cluster.Tests.Server;

/// <summary>The trait of tests that only <c>tests/run --all</c> runs.</summary>
internal static class Suite
{
    /// <summary>The name of the trait.</summary>
    public const string Name = "Suite";

    /// <summary>The tests of the benchmark tools, and the longest multi-process scenarios.</summary>
    public const string Extended = "Extended";

    /// <summary>Whether <c>tests/run --all</c> started the tests. Some of the other tests then do work that doesn't fit into CI.</summary>
    public static bool IsFullRun { get; } = Environment.GetEnvironmentVariable("GRID_FULL_RUN") == "1";
}

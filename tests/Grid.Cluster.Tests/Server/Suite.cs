namespace Grid.Cluster.Tests.Server;

/// <summary>The trait that selects the script of a test. <c>.ci/run</c> runs the tests without it.</summary>
internal static class Suite
{
    /// <summary>The name of the trait.</summary>
    public const string Name = "Suite";

    /// <summary>The tests that the README's command runs. They need nothing but the SDK.</summary>
    public const string Smoke = "Smoke";

    /// <summary>The tests of the benchmark tools and the longest multi-process scenarios, for <c>.ci/run --all</c>.</summary>
    public const string Extended = "Extended";

    /// <summary>Whether <c>.ci/run --all</c> started the tests. Some of the other tests then do work that doesn't fit into CI.</summary>
    public static bool IsFullRun { get; } = Environment.GetEnvironmentVariable("GRID_FULL_RUN") == "1";
}

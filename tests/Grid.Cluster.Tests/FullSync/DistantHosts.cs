using Grid.Cluster.Tests.Deploy;
using Grid.Cluster.Tests.Server;
using Grid.Harness.Networks;
using Xunit;

namespace Grid.Cluster.Tests.FullSync;

/// <summary>Runs a test in a network whose silos are a round trip of about 15 ms apart.</summary>
/// <remarks>A running process cannot change its network namespace, so the test starts itself again in that of the clients.</remarks>
internal static class DistantHosts
{
    private const string NetworkVariable = "GRID_TEST_NETWORK";
    private const string Passed = "The test has passed in its network.";

    /// <summary>The link of each silo to the bridge. A call between silos crosses two.</summary>
    private static readonly LinkImpairment Link = new(RoundTripMs: 8, LossPercent: 0);

    private static readonly TimeSpan TestTimeout = TimeSpan.FromMinutes(9);

    public static Task RunAsync(Func<ChaosNetwork, Task> test) =>
        Environment.GetEnvironmentVariable(NetworkVariable) is { } name ? RunInsideAsync(ChaosNetwork.Attach(name), test) : RestartAsync();

    private static async Task RestartAsync()
    {
        if (await NetworkNamespace.FindProblemAsync() is { } problem)
            Assert.Skip(problem);
        await using ChaosNetwork network = await ChaosNetwork.CreateAsync(SecureCluster.SiloCount);
        ITestContext context = TestContext.Current;
        string program = Path.ChangeExtension(typeof(DistantHosts).Assembly.Location, null);
        string method = $"{context.TestClass!.TestClassName}.{context.TestMethod!.MethodName}";
        string[] command = [.. network.WithinClients, program, "-method", method, "-showLiveOutput"];

        // Building the image's binary needs a package registry, which the namespace cannot reach.
        Dictionary<string, string> environment = new()
        {
            [NetworkVariable] = network.Name,
            ["GRID_TEST_IMAGE"] = "0",
            [GridBinary.PathVariable] = GridBinary.Path,
        };
        await using ChildProcess child = ChildProcess.Start(command[0], command[1..], AppContext.BaseDirectory, environment);
        int exitCode = await child.ExitAsync(TestTimeout);
        context.TestOutputHelper!.WriteLine(child.Output + child.Errors);
        Assert.True(exitCode == 0 && child.Output.Contains(Passed, StringComparison.Ordinal), "The test has failed; see its output.");
    }

    private static async Task RunInsideAsync(ChaosNetwork network, Func<ChaosNetwork, Task> test)
    {
        using CancellationTokenSource ended = new();
        Task[] relays = [.. Enumerable.Range(0, network.Silos).Select(silo => network.ImpairAsync(silo, Link, TestTimeout, ended.Token))];
        try
        {
            await test(network);
            Assert.All(relays, static relay => Assert.False(relay.IsCompleted, $"A link had no delay: {relay.Exception}"));
            TestContext.Current.TestOutputHelper!.WriteLine(Passed);
        }
        finally
        {
            await ended.CancelAsync();
            await Task.WhenAll(relays).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }
}

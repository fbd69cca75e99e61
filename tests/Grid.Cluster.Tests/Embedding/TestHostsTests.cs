using Grid.Silo.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Orleans.TestingHost;
using Xunit;

namespace Grid.Cluster.Tests.Embedding;

public sealed class TestHostsTests
{
    [Fact]
    public async Task A_host_that_is_built_in_a_continuation_of_a_test_cluster_is_not_one_of_its_silos()
    {
        TaskCompletionSource signal = new();
        Task<bool> continuation = signal.Task.ContinueWith(
            static _ => IsSiloOfTestCluster(),
            TestContext.Current.CancellationToken,
            TaskContinuationOptions.ExecuteSynchronously,
            TaskScheduler.Default);
        bool direct = false;
        InProcessTestClusterBuilder builder = new(initialSilosCount: 1);
        builder.ConfigureSilo((_, _) =>
        {
            direct = IsSiloOfTestCluster();
            signal.TrySetResult();
        });

        await using InProcessTestCluster cluster = builder.Build();
        await cluster.DeployAsync(TestContext.Current.CancellationToken);

        Assert.True(direct);
        Assert.False(await continuation);
    }

    private static bool IsSiloOfTestCluster()
    {
        ServiceCollection services = [];
        TestHosts.AddTo(services);
        return services.Any(static service => service.ServiceType == typeof(IMembershipTable));
    }
}

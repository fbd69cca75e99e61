using Grid.Kubernetes.Tests.Scenarios;
using Xunit;

namespace Grid.Kubernetes.Tests.Kubelet;

/// <summary>The base of tests that run under the real kubelet. Each starts with an empty namespace.</summary>
[Collection<KubeletInstallation>]
public abstract class KubeletScenario(KubeletInstallation kubelet) : IAsyncLifetime
{
    private protected const string Namespace = Installation.Namespace;

    private protected KubeletInstallation Kubelet => kubelet;

    private protected Installation Installation => kubelet.Installation;

    private protected TestCluster Cluster => Installation.Cluster;

    private protected OperatorShell Shell => Installation.Shell;

    public async ValueTask InitializeAsync()
    {
        Cluster.Log.Write($"=== {TestContext.Current.Test?.TestDisplayName}");
        await kubelet.ResetAsync();
    }

    public async ValueTask DisposeAsync()
    {
        GC.SuppressFinalize(this);
        await Shell.TryRunAsync("kubectl -n grid get nodes,pods,pvc -o wide; kubectl -n grid events --types=Warning");
        string[] problems = Cluster.Log.TakeProblems();
        Assert.True(problems.Length == 0, string.Join('\n', problems));
    }

    /// <summary>Waits until a condition holds, for as long as the emulation can need.</summary>
    private protected static Task UntilAsync(string goal, Func<bool> condition) =>
        Wait.UntilAsync(goal, () => Task.FromResult(condition() ? null : ""), GuestNode.Timeout);
}

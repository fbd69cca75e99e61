using Grid.Harness.Processes;
using Grid.Kubernetes.Tests.Agent;

namespace Grid.Kubernetes.Tests.ControlPlane;

/// <summary>Runs CoreDNS, which serves the names of services and their pods. No other name exists.</summary>
internal sealed class CoreDns : IAsyncDisposable
{
    private LoggedProcess? _process;

    /// <summary>Starts the server unless it is running.</summary>
    public void Start()
    {
        string configuration = Path.Combine(Sandbox.Work("dns"), "Corefile");
        File.WriteAllText(configuration, $$"""
            cluster.local {
                bind {{PodNetwork.BridgeAddress}}
                errors
                kubernetes cluster.local {
                    kubeconfig {{Sandbox.Kubeconfig}} test
                }
            }
            . {
                bind {{PodNetwork.BridgeAddress}}
                template ANY ANY {
                    rcode NXDOMAIN
                }
            }
            """);
        _process ??= LoggedProcess.Start(
            ["coredns", "-conf", configuration], new StreamWriter(Sandbox.Log("coredns.log"), append: true) { AutoFlush = true });
    }

    /// <summary>Kills the server. It can be started again.</summary>
    public async ValueTask DisposeAsync()
    {
        await (_process?.DisposeAsync() ?? ValueTask.CompletedTask);
        _process = null;
    }
}

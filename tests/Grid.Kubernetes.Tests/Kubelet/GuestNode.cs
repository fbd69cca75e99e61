using Grid.Harness.Processes;
using Grid.Kubernetes.Tests.ControlPlane;
using k8s.Models;

namespace Grid.Kubernetes.Tests.Kubelet;

/// <summary>A node with the real kubelet, containerd and runc, in an emulated virtual machine.</summary>
internal sealed class GuestNode : IAsyncDisposable
{
    /// <summary>The timeout for anything that the emulated CPU does.</summary>
    public static readonly TimeSpan Timeout = TimeSpan.FromMinutes(15);

    private const string Name = "guest";

    /// <summary>The number of claims that all tests make together. A volume is never used again.</summary>
    private const int Volumes = 8;

    private LoggedProcess? _machine;

    /// <summary>Builds the images, boots the machine, and waits until it can run pods.</summary>
    public async Task StartAsync(ApiClient api)
    {
        string folder = Sandbox.Work("guest"), script = Repository.PathOf("tests/Grid.Kubernetes.Tests/Kubelet/boot-guest");
        await new ImageArchive(Sandbox.Work("guest", "images")).WriteAsync();
        StreamWriter log = new(Sandbox.Log("guest.log")) { AutoFlush = true };
        LoggedProcess machine = _machine = LoggedProcess.Start(["bash", script, Sandbox.GuestPart("root")], log, folder, talks: true);
        await Wait.UntilAsync("the node is ready", FindObstacleAsync, Timeout);
        for (int volume = 0; volume < Volumes; volume++)
            await AddVolumeAsync(api, $"{Name}-{volume}");

        async Task<string?> FindObstacleAsync()
        {
            if (machine.HasExited)
                throw new InvalidOperationException($"The virtual machine stopped:\n{machine.LastLines}");
            CommandResult result = await Command.TryRunAsync(
                "kubectl", "wait", $"node/{Name}", "--for=create", "--for=condition=Ready", "--timeout=10s");
            return result.ExitCode == 0 ? null : machine.LastLines;
        }
    }

    /// <summary>Sends SIGKILL to a container's process, as the out-of-memory killer does. Does not wait for the exit.</summary>
    public Task KillAsync(V1ContainerStatus container) =>
        SendAsync($"ctr --namespace k8s.io tasks kill --signal KILL {container.ContainerID.Split("://")[1]}");

    public ValueTask DisposeAsync() => _machine?.DisposeAsync() ?? ValueTask.CompletedTask;

    /// <summary>Adds a local volume, which the kubelet mounts and gives to the pod's <c>fsGroup</c>.</summary>
    private async Task AddVolumeAsync(ApiClient api, string name)
    {
        await SendAsync($"mkdir -p /volumes/{name}");
        V1NodeSelectorRequirement onNode = new() { Key = "kubernetes.io/hostname", OperatorProperty = "In", Values = [Name] };
        await api.CreateAsync("/api/v1/persistentvolumes", new V1PersistentVolume
        {
            Metadata = new() { Name = name },
            Spec = new()
            {
                AccessModes = ["ReadWriteOnce"],
                Capacity = new Dictionary<string, ResourceQuantity> { ["storage"] = new("2Gi") },
                StorageClassName = Name,
                Local = new() { Path = $"/volumes/{name}" },
                NodeAffinity = new() { Required = new() { NodeSelectorTerms = [new() { MatchExpressions = [onNode] }] } },
            },
        });
    }

    private Task SendAsync(string command) => _machine!.Input.WriteLineAsync(command);
}

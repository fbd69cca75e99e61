using Grid.Kubernetes.Tests.ControlPlane;
using k8s;
using k8s.Models;

namespace Grid.Kubernetes.Tests.Agent;

/// <summary>Reports the status of one pod when it changes.</summary>
internal sealed class PodStatusWriter(V1Pod pod, AgentContext context)
{
    private static readonly string[] ReadinessConditions = ["Ready", "ContainersReady"];

    private readonly DateTime _startTime = pod.Status.StartTime ?? DateTime.UtcNow;
    private (bool IsReady, DateTime Since) _readiness = (false, DateTime.UtcNow);
    private string? _written;

    /// <summary>The number of times that the container was restarted. A node that comes back restarts its containers.</summary>
    public int Restarts { get; set; } = pod.Status.ContainerStatuses is [{ State.Waiting: null } earlier] ? earlier.RestartCount + 1 : 0;

    public Task WriteWaitingAsync(string phase, PodLink link, string reason) =>
        WriteAsync(phase, link.Address.ToString(), new() { Waiting = new() { Reason = reason } }, isStarted: false, isReady: false);

    public Task WriteRunningAsync(Container container, ContainerProbes probes) =>
        WriteAsync(
            "Running", container.Address, new() { Running = new() { StartedAt = container.StartedAt } }, probes.IsStarted, probes.IsReady);

    public Task WriteEndedAsync(string phase, Container container, int exitCode) => WriteAsync(
        phase,
        container.Address,
        new() { Terminated = new() { ExitCode = exitCode, StartedAt = container.StartedAt, FinishedAt = DateTime.UtcNow } },
        isStarted: false,
        isReady: false);

    private async Task WriteAsync(string phase, string address, V1ContainerState state, bool isStarted, bool isReady)
    {
        if (isReady != _readiness.IsReady)
        {
            _readiness = (isReady, DateTime.UtcNow);
            context.Log.Write($"{pod.Namespace()}/{pod.Name()} is {(isReady ? "ready" : "not ready")}");
        }

        V1Container spec = pod.Spec.Containers[0];
        V1PodStatus status = new()
        {
            Phase = phase,
            StartTime = _startTime,
            PodIP = address,
            Conditions = [.. ReadinessConditions.Select(type =>
                new V1PodCondition { Type = type, Status = isReady ? "True" : "False", LastTransitionTime = _readiness.Since })],
            ContainerStatuses =
            [
                new()
                {
                    Name = spec.Name,
                    Image = spec.Image,
                    ImageID = "",
                    State = state,
                    Started = isStarted,
                    Ready = isReady,
                    RestartCount = Restarts,
                },
            ],
        };

        // The node controller also marks pods as not ready, so compare with the stored pod too.
        string text = KubernetesJson.Serialize(status);
        if (text == _written && context.State.Pods.Find(pod.Namespace(), pod.Name())?.IsReady() == isReady)
            return;
        _written = text;
        await context.Api.PatchAsync($"{pod.ApiPath()}/status", new { metadata = new { uid = pod.Uid() }, status });
    }
}

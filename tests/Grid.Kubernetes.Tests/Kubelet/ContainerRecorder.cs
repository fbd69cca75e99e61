using System.Collections.Concurrent;
using Grid.Harness.Processes;
using Grid.Kubernetes.Tests.ControlPlane;
using k8s.Models;

namespace Grid.Kubernetes.Tests.Kubelet;

/// <summary>
/// Writes what the kubelet reports about containers to the timeline, and keeps their logs. As with the agent, it is a problem if a
/// long-running container exits on its own or with an error.
/// </summary>
internal sealed class ContainerRecorder : IAsyncDisposable
{
    private readonly EventLog _log;
    private readonly BackgroundTasks _tasks;
    private readonly Dictionary<string, string> _descriptions = [];
    private readonly HashSet<string> _followed = [];
    private readonly HashSet<string> _exited = [];
    private readonly ConcurrentDictionary<string, bool> _killed = [];

    public ContainerRecorder(ApiClient api, EventLog log)
    {
        _log = log;
        _tasks = new BackgroundTasks(log.AddProblem);
        _tasks.Start(async stop =>
        {
            await foreach ((_, V1Pod pod) in api.WatchAsync<V1Pod>("/api/v1/pods", stop))
            {
                if (pod.Status.ContainerStatuses is [{ } container])
                    Record(pod, container);
            }
        });
    }

    /// <summary>Declares that a test kills a pod's current container, so that its exit is not a problem.</summary>
    public void ExpectKill(V1Pod pod) => _killed[RunOf(pod, pod.Status.ContainerStatuses?[0].RestartCount ?? 0)] = true;

    public ValueTask DisposeAsync() => _tasks.DisposeAsync();

    private static string RunOf(V1Pod pod, int restarts) => $"{pod.Uid()} {restarts}";

    private static string Describe(V1Pod pod, V1ContainerStatus container)
    {
        string state = container.State switch
        {
            { Waiting: { } waiting } => $"waiting ({waiting.Reason})",
            { Terminated: { } exit } => $"exited with code {exit.ExitCode} ({exit.Reason})",
            _ => container.Started == true ? "running" : "starting",
        };
        return $"{pod.Status.Phase}{(pod.IsTerminating() ? " and terminating" : "")} at {pod.Status.PodIP}, {state}, "
            + $"{(pod.IsReady() ? "ready" : "not ready")}, {container.RestartCount} restarts, from {container.Image}";
    }

    private void Record(V1Pod pod, V1ContainerStatus container)
    {
        string name = $"{pod.Namespace()}/{pod.Name()}", description = Describe(pod, container);
        if (_descriptions.GetValueOrDefault(name) != description)
            _log.Write($"{name} is {description}");
        _descriptions[name] = description;

        if (container.State.Waiting is null && container.ContainerID is { } id && _followed.Add(id))
            _tasks.Start(stop => FollowAsync(pod, stop));
        if (pod.Spec.RestartPolicy != "Always")
            return;
        if (container.State.Terminated is { } exit && (exit.ExitCode != 0 || !pod.IsTerminating()))
            ReportExit(pod, container.RestartCount, exit);

        // The kubelet can restart a container before it reports the exit.
        if (container is { State.Running: not null, LastState.Terminated: { } earlier })
            ReportExit(pod, container.RestartCount - 1, earlier);
    }

    private void ReportExit(V1Pod pod, int restarts, V1ContainerStateTerminated exit)
    {
        string run = RunOf(pod, restarts);
        if (!_killed.ContainsKey(run) && _exited.Add(run))
            _log.AddProblem($"{pod.Namespace()}/{pod.Name()} exited with code {exit.ExitCode} ({exit.Reason}).");
    }

    private static async Task FollowAsync(V1Pod pod, CancellationToken stop)
    {
        StreamWriter file = new(Sandbox.Log($"{pod.Namespace()}.{pod.Name()}.{DateTime.UtcNow:HHmmss}.log")) { AutoFlush = true };
        await using LoggedProcess logs = LoggedProcess.Start(["kubectl", "-n", pod.Namespace(), "logs", pod.Name(), "--follow"], file);

        // No text signals readiness, so this waits for the exit.
        await logs.UntilReadyAsync(Timeout.InfiniteTimeSpan, stop);
    }
}

using System.Diagnostics;
using Grid.Harness.Processes;
using Grid.Kubernetes.Tests.ControlPlane;
using k8s.Models;

namespace Grid.Kubernetes.Tests.Agent;

/// <summary>Runs one pod, from its binding to a node until it is deleted or the node loses power.</summary>
internal sealed class PodWorker(V1Pod pod, AgentContext context)
{
    private static readonly TimeSpan Period = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan FirstBackoff = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan MaxBackoff = TimeSpan.FromMinutes(5);

    /// <summary>The time that a container gets after SIGTERM even if its grace period is over.</summary>
    private static readonly TimeSpan MinGracePeriod = TimeSpan.FromSeconds(2);

    private readonly PodVolumes _volumes = new(pod, context.State, context.Tokens);
    private readonly PodStatusWriter _status = new(pod, context);
    private readonly string _name = $"{pod.Namespace()}/{pod.Name()}";
    private Container? _container;

    /// <summary>The stored pod, or null after a forced deletion.</summary>
    private V1Pod? Current =>
        context.State.Pods.Find(pod.Namespace(), pod.Name()) is { } current && current.Uid() == pod.Uid() ? current : null;

    private bool IsDeleted => Current?.IsTerminating() != false;

    public async Task RunAsync(CancellationToken powerLoss)
    {
        if (pod.Spec is not { Containers: [{ EnvFrom: null }], InitContainers: null, RestartPolicy: "Always" or "Never" })
            throw new NotSupportedException($"The agent does not support pod {_name}. See tests/Grid.Kubernetes.Tests/README.md.");
        if (pod.Status.Phase is not ("Succeeded" or "Failed"))
        {
            PodLink link = await context.Network.ConnectAsync();
            try
            {
                await RunContainersAsync(link, powerLoss);
            }
            finally
            {
                // A machine that loses power does not close its connections, so remove the link first.
                await link.RemoveAsync();
                _container?.Crash();
                await (_container?.Exit ?? Task.CompletedTask);
            }
        }

        while (!IsDeleted)
            await Task.Delay(Period, powerLoss);
        await context.Api.DeleteAsync(pod.ApiPath(), pod.Uid());
    }

    private async Task RunContainersAsync(PodLink link, CancellationToken powerLoss)
    {
        // As with the kubelet, the first restart is immediate.
        TimeSpan backoff = TimeSpan.Zero;
        while (await PrepareAsync(link, powerLoss) is { } variables)
        {
            Container container = _container = new Container(pod, link, _volumes, variables);
            context.Containers[(pod.Namespace(), pod.Name())] = container;
            context.Log.Write($"{_name} started on {pod.Spec.NodeName} at {link.Address} from {pod.Spec.Containers[0].Image}");
            int exitCode = await SuperviseAsync(container, powerLoss);
            context.Log.Write($"{_name} exited with code {exitCode}");
            if (pod.Spec.RestartPolicy == "Always" && !container.IsCrashed && (exitCode != 0 || !IsDeleted))
                context.Log.AddProblem($"{_name} exited with code {exitCode}. See {container.LogFile}.");
            if (IsDeleted || pod.Spec.RestartPolicy == "Never")
            {
                await _status.WriteEndedAsync(exitCode == 0 ? "Succeeded" : "Failed", container, exitCode);
                return;
            }

            await _status.WriteEndedAsync("Running", container, exitCode);
            if (backoff > TimeSpan.Zero)
                await _status.WriteWaitingAsync("Running", link, "CrashLoopBackOff");
            for (Stopwatch waited = Stopwatch.StartNew(); waited.Elapsed < backoff && !IsDeleted;)
                await Task.Delay(Period, powerLoss);
            backoff = TimeSpan.FromTicks(Math.Clamp(2 * backoff.Ticks, FirstBackoff.Ticks, MaxBackoff.Ticks));
            _status.Restarts++;
        }
    }

    /// <summary>Waits for the sources of volumes and variables.</summary>
    /// <returns>The container's variables, or null if the pod was deleted.</returns>
    private async Task<Dictionary<string, string>?> PrepareAsync(PodLink link, CancellationToken powerLoss)
    {
        while (!IsDeleted)
        {
            bool isMounted = _volumes.Sync() is null;
            if (isMounted && ContainerEnvironment.Resolve(pod, link, context.State) is { } variables)
            {
                await _volumes.SetOwnershipAsync();
                return variables;
            }

            await _status.WriteWaitingAsync(
                _container is null ? "Pending" : "Running", link, isMounted ? "CreateContainerConfigError" : "ContainerCreating");
            await Task.Delay(Period, powerLoss);
        }

        return null;
    }

    private async Task<int> SuperviseAsync(Container container, CancellationToken powerLoss)
    {
        await using ContainerProbes probes = new(pod.Spec.Containers[0], container.Address, context.Log);
        Task? stopping = null;
        while (!container.Exit.IsCompleted)
        {
            if (stopping is null && (IsDeleted || probes.Failure is not null))
            {
                if (probes.Failure is { } probe)
                    context.Log.AddProblem($"{_name} failed its {probe} probe.");
                stopping = StopAsync(container);
            }

            _volumes.Sync();
            await _status.WriteRunningAsync(container, probes);
            await Task.WhenAny(container.Exit, Task.Delay(Period, powerLoss));
            powerLoss.ThrowIfCancellationRequested();
        }

        await (stopping ?? Task.CompletedTask);
        return await container.Exit;
    }

    /// <summary>Runs the preStop hook, sends SIGTERM, and sends SIGKILL when the grace period, which includes the hook, is over.</summary>
    private async Task StopAsync(Container container)
    {
        V1Pod? current = Current;
        TimeSpan grace =
            TimeSpan.FromSeconds(current?.Metadata.DeletionGracePeriodSeconds ?? current?.Spec.TerminationGracePeriodSeconds ?? 0);
        long sleep = pod.Spec.Containers[0].Lifecycle?.PreStop switch
        {
            null => 0,
            { Sleep: { } action } => action.Seconds,
            _ => throw new NotSupportedException("The agent supports only the preStop action 'sleep'."),
        };
        TimeSpan hook = TimeSpan.FromSeconds(Math.Min(sleep, grace.TotalSeconds));
        context.Log.Write($"{_name} is stopping: preStop {hook.TotalSeconds} s, grace period {grace.TotalSeconds} s");
        await Task.WhenAny(container.Exit, Task.Delay(hook));
        container.Signal(ProcessSignal.Terminate);
        await Task.WhenAny(container.Exit, Task.Delay(grace - hook > MinGracePeriod ? grace - hook : MinGracePeriod));
        container.Signal(ProcessSignal.Kill);
    }
}

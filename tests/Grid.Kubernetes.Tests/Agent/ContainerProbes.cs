using k8s.Models;

namespace Grid.Kubernetes.Tests.Agent;

/// <summary>Runs the HTTP probes of one container until it is disposed.</summary>
/// <remarks>
/// A startup or readiness probe that has not passed runs every second instead of once per period. Pods become ready sooner, so rolling
/// updates leave Grid less time to recover than the manifests allow.
/// </remarks>
internal sealed class ContainerProbes : IAsyncDisposable
{
    private static readonly TimeSpan ShortPeriod = TimeSpan.FromSeconds(1);

#pragma warning disable CA5359 // Like the kubelet's probes, these do not verify the pod's certificate.
    private static readonly HttpClient Http = new(new SocketsHttpHandler
    {
        SslOptions = { RemoteCertificateValidationCallback = static (_, _, _, _) => true },
        PooledConnectionLifetime = TimeSpan.Zero,
    });
#pragma warning restore CA5359

    private readonly V1Container _spec;
    private readonly string _address;
    private readonly BackgroundTasks _tasks;
    private volatile bool _isStarted;
    private volatile bool _isReady;
    private volatile string? _failure;

    public ContainerProbes(V1Container spec, string address, EventLog log)
    {
        (_spec, _address, _tasks) = (spec, address, new BackgroundTasks(log.AddProblem));
        _tasks.Start(RunAsync);
    }

    public bool IsStarted => _isStarted;

    public bool IsReady => _isReady;

    /// <summary>The probe whose failure requires a restart, or null.</summary>
    public string? Failure => _failure;

    public ValueTask DisposeAsync() => _tasks.DisposeAsync();

    private async Task RunAsync(CancellationToken stop)
    {
        if (_spec.StartupProbe is { } startup && !await StartsAsync(startup, stop))
        {
            _failure = "startup";
            return;
        }

        _isStarted = true;
        _tasks.Start(WatchReadinessAsync);
        if (_spec.LivenessProbe is { } liveness)
        {
            await UntilAsync(liveness, passes: false, PeriodOf(liveness), stop);
            _failure = "liveness";
        }
    }

    private async Task<bool> StartsAsync(V1Probe startup, CancellationToken stop)
    {
        Task passed = UntilAsync(startup, passes: true, ShortPeriod, stop);
        return await Task.WhenAny(passed, Task.Delay(PeriodOf(startup) * startup.FailureThreshold!.Value, stop)) == passed;
    }

    private async Task WatchReadinessAsync(CancellationToken stop)
    {
        while (_spec.ReadinessProbe is { } readiness)
        {
            await UntilAsync(readiness, passes: !_isReady, _isReady ? PeriodOf(readiness) : ShortPeriod, stop);
            _isReady = !_isReady;
        }

        _isReady = true;
    }

    /// <summary>Repeats a probe until it has had the same result as often in a row as its threshold requires.</summary>
    private async Task UntilAsync(V1Probe probe, bool passes, TimeSpan period, CancellationToken stop)
    {
        int threshold = (passes ? probe.SuccessThreshold : probe.FailureThreshold)!.Value, count = 0;
        while ((count = await PassesAsync(probe, stop) == passes ? count + 1 : 0) < threshold)
            await Task.Delay(period, stop);
    }

    private async Task<bool> PassesAsync(V1Probe probe, CancellationToken stop)
    {
        V1HTTPGetAction get = probe.HttpGet ?? throw new NotSupportedException("The agent supports only HTTP probes.");
        string port = _spec.Ports.FirstOrDefault(named => named.Name == get.Port.Value)?.ContainerPort.ToString() ?? get.Port.Value;
        using CancellationTokenSource timeout = CancellationTokenSource.CreateLinkedTokenSource(stop);
        timeout.CancelAfter(TimeSpan.FromSeconds(probe.TimeoutSeconds!.Value));
        try
        {
            using HttpResponseMessage response = await Http.GetAsync($"{get.Scheme}://{_address}:{port}{get.Path}", timeout.Token);
            return response.IsSuccessStatusCode;
        }
        catch (Exception failure) when (failure is HttpRequestException or OperationCanceledException && !stop.IsCancellationRequested)
        {
            return false;
        }
    }

    private static TimeSpan PeriodOf(V1Probe probe) => TimeSpan.FromSeconds(probe.PeriodSeconds!.Value);
}

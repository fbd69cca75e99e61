namespace Grid.Client.Pipelines;

/// <summary>Knows whether the calling code belongs to the hosted service that the host is waiting for. Thread-safe.</summary>
/// <remarks>
/// The host starts each service in an asynchronous method, which discards the service's changes to the execution context. The runtime
/// reports that in the host's own context, where a value reaches the next service and all work that this service starts.
/// </remarks>
internal sealed class StartupSteps
{
    private readonly AsyncLocal<object?> _announced;
    private readonly AsyncLocal<object?> _inherited = new();
    private volatile object? _current;
    private object? _unclaimed;

    public StartupSteps() => _announced = new(OnChanged);

    /// <summary>Whether the caller belongs to the current step. Before the first step, every caller does.</summary>
    public bool IsCallerCurrent => (_announced.Value ?? _inherited.Value) == _current;

    /// <summary>Begins the step of the next service. Call this synchronously in <c>StartAsync</c> of the service before it.</summary>
    public void BeginNext() => _announced.Value = _current = _unclaimed = new object();

    private void OnChanged(AsyncLocalValueChangedArgs<object?> change)
    {
        if (change is not { ThreadContextChanged: true, PreviousValue: { } step })
            return;
        if (Interlocked.CompareExchange(ref _unclaimed, null, step) == step)
            _inherited.Value = step;
    }
}

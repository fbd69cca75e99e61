namespace Grid.Client.Hosting;

/// <summary>Signals that a gateway connection was lost. Orleans does not otherwise report the calls that were lost with it.</summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class GatewayLossSignal
{
    private TaskCompletionSource _next = Make();

    /// <summary>Completes when the next gateway connection is lost.</summary>
    public Task NextLoss => Volatile.Read(ref _next).Task;

    /// <summary>Handles the Orleans event for a change in the number of connected gateways.</summary>
    public void OnCountChanged(object? sender, GatewayCountChangedEventArgs change)
    {
        if (change.NumberOfConnectedGateways < change.PreviousNumberOfConnectedGateways)
            Interlocked.Exchange(ref _next, Make()).TrySetResult();
    }

    private static TaskCompletionSource Make() => new(TaskCreationOptions.RunContinuationsAsynchronously);
}

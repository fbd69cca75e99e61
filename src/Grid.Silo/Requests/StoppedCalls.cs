using Grid.Client.Routes;
using Grid.Silo.Membership;

namespace Grid.Silo.Requests;

/// <summary>Keeps the client of a stopping silo from making grain calls that no silo can receive. Thread-safe.</summary>
/// <remarks>
/// The client lives until the application's services are disposed, and its watches keep polling. Orleans would log an error for each call.
/// </remarks>
internal sealed class StoppedCalls(ISiloStatusOracle status, SiloMembership membership) : ILifecycleParticipant<ISiloLifecycle>
{
    private volatile bool _isLeaving;

    /// <summary>While it shuts down, the silo can still call the others, which its grains need to save their state.</summary>
    private bool IsStopped => status.CurrentStatus == SiloStatus.Dead
        || (_isLeaving && membership.Current.Data.Active.All(silo => silo == membership.Local));

    /// <summary>The silo announces its shutdown in this stage. Its primaries can react before Orleans reports the status.</summary>
    public void Participate(ISiloLifecycle observer) =>
        observer.Subscribe(nameof(StoppedCalls), ServiceLifecycleStage.BecomeActive, static _ => Task.CompletedTask, _ =>
        {
            _isLeaving = true;
            return Task.CompletedTask;
        });

    /// <summary>Returns a watch that fails the calls after the stop.</summary>
    public ICallWatch Guard(ICallWatch watch) => new Watch(this, watch);

    private sealed class Watch(StoppedCalls owner, ICallWatch inner) : ICallWatch
    {
        public ValueTask<T> CallAsync<T>(Func<ValueTask<T>> call, TimeSpan holdTime = default) => owner.IsStopped
            ? ValueTask.FromException<T>(new SiloUnavailableException("The silo of this application has stopped."))
            : inner.CallAsync(call, holdTime);
    }
}

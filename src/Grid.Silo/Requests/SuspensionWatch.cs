using Grid.Client.Routes;
using Grid.Silo.Membership;

namespace Grid.Silo.Requests;

/// <summary>
/// Fails grain calls that are in flight when a silo is suspended, as Orleans does when a silo is declared dead. The target of a call is not
/// always known, so calls to healthy silos fail too. That is harmless: clients resend a batch under the same number.
/// </summary>
/// <param name="membership">The silo's view of the cluster.</param>
/// <param name="target">The silo that all calls go to, if it is known. They fail at once while it is suspended.</param>
internal sealed class SuspensionWatch(SiloMembership membership, string? target = null) : ICallWatch
{
    public ValueTask<T> CallAsync<T>(Func<ValueTask<T>> call, TimeSpan holdTime = default)
    {
        CancellationToken suspension = membership.NextSuspension;
        return target is not null && membership.Current.Suspensions.Contains(target)
            ? ValueTask.FromException<T>(new SiloUnavailableException($"Silo {target} is suspended."))
            : WaitAsync(call().AsTask(), suspension);
    }

    private static async ValueTask<T> WaitAsync<T>(Task<T> call, CancellationToken suspension)
    {
        try
        {
            return await call.WaitAsync(suspension).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (suspension.IsCancellationRequested)
        {
            call.Ignore();
            throw new SiloUnavailableException("A silo was suspended while the call was in flight.");
        }
    }
}

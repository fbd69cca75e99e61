using Grid.Silo.Contracts;
using Grid.Silo.Membership;
using Grid.Silo.Metadata.Migration;
using Grid.Silo.Services;

namespace Grid.Silo.Metadata;

/// <summary>A cluster-wide setting. Silos apply its versions in order, and a change returns when the other silos have reloaded it.</summary>
/// <param name="store">The store for the value.</param>
/// <param name="membership">The cluster membership.</param>
/// <param name="silos">The client for calls to other silos.</param>
/// <param name="time">The clock.</param>
internal abstract class VersionedValue<T>(SharedValue<T> store, SiloMembership membership, IGridSiloServiceClient silos, TimeProvider time)
    : ClusterValue<T>(store, time)
    where T : class, IVersioned, new()
{
    private readonly Lock _lock = new();
    private T _known = new();
    private bool _isKnown;

    /// <inheritdoc/>
    protected sealed override T Known => Volatile.Read(ref _known);

    /// <summary>How long another silo has to reload the value after it is notified.</summary>
    protected abstract TimeSpan AnswerTime { get; }

    /// <summary>Migrates the value to the next store.</summary>
    public Task MoveAsync() => Store.MoveAsync(new T { Version = 1 });

    /// <inheritdoc/>
    protected sealed override Task<string[]> NotifyOthersAsync() =>
        silos.NotifyAllAsync(membership.Current.Alive.Where(silo => silo != membership.Local), Announce, AnswerTime, OnNotifyFailed);

    /// <inheritdoc/>
    protected sealed override void Learn(T state)
    {
        lock (_lock)
        {
            if (!_isKnown || state.Version > _known.Version)
            {
                // Record the value only after it is applied, so that the next poll retries a failure.
                Apply(state);
                _isKnown = true;
                Volatile.Write(ref _known, state);
            }
        }

        OnPolled(state);
    }

    /// <summary>Applies a newer value. Called under a lock in version order, starting with the value stored when the silo starts.</summary>
    protected abstract void Apply(T state);

    /// <summary>Called after every read, even if the value is unchanged.</summary>
    protected abstract void OnPolled(T state);

    /// <summary>Asks another silo to reload the value. Each value has its own method, which version 0.8.0 calls and expects.</summary>
    protected abstract ValueTask Announce(IGridSiloService there);

    /// <summary>Called when a silo could not be notified.</summary>
    protected abstract void OnNotifyFailed(string silo, string reason);
}

using Grid.Node.Time;
using Grid.Silo.Contracts;
using Grid.Silo.Membership;
using Grid.Silo.Metadata.Migration;
using Grid.Silo.Services;
using Grid.Silo.Time;
using Orleans.Storage;

namespace Grid.Silo.Metadata;

/// <summary>
/// Keeps this silo in sync with a value in the metadata store. A silo that changes the value notifies all others, and every silo also polls
/// it. If the store loses the value or recent changes, any silo that knows them restores them.
/// </summary>
/// <param name="store">The store for the value.</param>
/// <param name="membership">The cluster membership.</param>
/// <param name="silos">The client for calls to other silos.</param>
/// <param name="time">The clock.</param>
internal abstract class ClusterValue<T>(SharedValue<T> store, SiloMembership membership, IGridSiloServiceClient silos, TimeProvider time) : SiloLoop
    where T : class, IVersioned, new()
{
    /// <summary>The limit on compare-and-set conflicts. One of the concurrent writers succeeds in every round.</summary>
    private const int AttemptsMax = 100;

    private static readonly TimeSpan PollPeriod = TimeSpan.FromSeconds(10);

    private readonly Lock _lock = new();
    private T _known = new();
    private bool _isKnown;

    /// <summary>The value as known to this silo.</summary>
    protected T Known => Volatile.Read(ref _known);

    /// <summary>How long another silo has to reload the value after it is notified.</summary>
    protected abstract TimeSpan AnswerTime { get; }

    /// <summary>Reads the value, repairs the store if it is out of date, and applies the value.</summary>
    /// <returns>The stored value.</returns>
    /// <exception cref="InconsistentStateException">Every attempt conflicted with another writer.</exception>
    public async Task<StoredValue<T>> InspectAsync()
    {
        bool isChanged = false;
        for (int attempt = 0; attempt < AttemptsMax; attempt++)
        {
            // Read the known value first, so that the store can be older only if it lost data.
            T known = Known;
            StoredValue<T> read = await store.ReadAsync();
            if (Correct(read, known) is not { } correction)
            {
                Learn(read.State);
                if (isChanged)
                    await NotifyOthersAsync();
                return read;
            }

            if (!await TryWriteAsync(read, correction.Next))
                continue;
            correction.OnWritten();
            isChanged |= correction.IsChange;
        }

        throw TooManyConflicts();
    }

    /// <summary>Migrates the value to the next store.</summary>
    public Task MoveAsync() => store.MoveAsync(new T { Version = 1 });

    /// <summary>Updates the value.</summary>
    /// <param name="change">Computes the new value, or returns null for no change. It is called again with the current value after a
    /// conflict.</param>
    /// <returns>The silos that could not be notified.</returns>
    /// <exception cref="InconsistentStateException">Every attempt conflicted with another writer.</exception>
    protected async Task<string[]> ChangeAsync(Func<T, Task<T?>> change)
    {
        for (int attempt = 0; attempt < AttemptsMax; attempt++)
        {
            StoredValue<T> read = await InspectAsync();
            if (await change(read.State) is not { } next)
                return [];
            if (!await TryWriteAsync(read, next))
                continue;
            Learn(next);
            return await NotifyOthersAsync();
        }

        throw TooManyConflicts();
    }

    /// <summary>Asks all other silos to reload the value.</summary>
    /// <returns>The silos that did not.</returns>
    protected Task<string[]> NotifyOthersAsync() => silos.NotifyAllAsync(membership.Current.Alive.Where(silo => silo != membership.Local), Announce, AnswerTime, OnNotifyFailed);

    /// <summary>Polls the store.</summary>
    protected override async Task RunAsync(CancellationToken stopping)
    {
        using PeriodicTimer timer = new(PollPeriod, AlignedTime.Of(time));
        while (await timer.WaitForNextTickAsync(stopping))
        {
            try
            {
                await InspectAsync();
            }
            catch (Exception failure) when (!stopping.IsCancellationRequested)
            {
                OnPollFailed(failure);
            }
        }
    }

    /// <summary>Returns the correction that the store needs.</summary>
    /// <param name="read">The stored value.</param>
    /// <param name="known">The value known to this silo.</param>
    /// <returns>Null if the store is up to date.</returns>
    protected abstract Correction<T>? Correct(StoredValue<T> read, T known);

    /// <summary>Applies a newer value. Called under a lock in version order, starting with the value stored when the silo starts.</summary>
    protected abstract void GoBy(T state);

    /// <summary>Called after every read, even if the value is unchanged.</summary>
    protected virtual void OnPolled(T state)
    {
    }

    /// <summary>Asks another silo to reload the value.</summary>
    protected abstract ValueTask Announce(IGridSiloService there);

    /// <summary>Called when a silo could not be notified.</summary>
    protected abstract void OnNotifyFailed(string silo, string reason);

    /// <summary>Called when a poll fails. The next poll retries.</summary>
    protected abstract void OnPollFailed(Exception failure);

    private static InconsistentStateException TooManyConflicts() => new($"The value in the metadata store was changed concurrently {AttemptsMax} times in a row. Try again.");

    /// <returns>False if another writer changed the value first.</returns>
    private async Task<bool> TryWriteAsync(StoredValue<T> read, T next)
    {
        try
        {
            await store.WriteAsync(read, next);
            return true;
        }
        catch (InconsistentStateException)
        {
            return false;
        }
    }

    private void Learn(T state)
    {
        lock (_lock)
        {
            if (!_isKnown || state.Version > _known.Version)
            {
                // Record the value only after it is applied, so that the next poll retries a failure.
                GoBy(state);
                _isKnown = true;
                Volatile.Write(ref _known, state);
            }
        }

        OnPolled(state);
    }
}

/// <summary>A value that should replace the stored one.</summary>
/// <param name="Next">The new value.</param>
/// <param name="IsChange">Whether the value is new to all silos.</param>
/// <param name="OnWritten">Called after the value is written.</param>
internal sealed record Correction<T>(T Next, bool IsChange, Action OnWritten);

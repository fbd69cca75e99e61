namespace Grid.Client.Operations;

/// <summary>A get-or-add factory call in progress. One caller runs the factory for a missing key while the others wait.</summary>
/// <remarks>
/// <para>The factory runs in the <see cref="CallbackContext"/>. Its token is cancelled when no caller is waiting for the value.</para>
/// <para>The lock of <see cref="PendingFactoryCalls"/> guards all state except the task.</para>
/// </remarks>
internal sealed class PendingFactoryCall(PendingFactoryCall? outer, CancellationTokenSource abandoned, CancellationToken maker)
{
    /// <summary>Completes when the value is stored or the factory throws. Continuations run asynchronously.</summary>
    public TaskCompletionSource Over { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>The source of the factory's cancellation token.</summary>
    public CancellationTokenSource Abandoned { get; } = abandoned;

    /// <summary>The enclosing factory call, if this one was started from inside a factory.</summary>
    public PendingFactoryCall? Outer { get; } = outer;

    /// <summary>The number of waiting callers, including the one that runs the factory.</summary>
    public int Callers { get; set; } = 1;

    /// <summary>
    /// Whether the caller that runs the factory was cancelled. Its resources may then be disposed, so a factory failure does not apply to
    /// the other callers. This reads the caller's token, because the factory can fail before the caller observes cancellation.
    /// </summary>
    public bool IsOwnerCancelled => maker.IsCancellationRequested;
}

/// <summary>Coalesces concurrent get-or-add factory calls for the same key within one client.</summary>
internal sealed class PendingFactoryCalls
{
    private static readonly AsyncLocal<PendingFactoryCall?> Current = new();

    private readonly Lock _lock = new();
    private readonly Dictionary<(string Keyspace, string Key), PendingFactoryCall> _factoryCalls = [];

    /// <summary>Returns the value of a key that was missing, and runs the factory unless another caller is already running one.</summary>
    /// <param name="place">The keyspace, and the key's bytes as a Latin-1 string.</param>
    /// <param name="read">Performs a linearizable read of the entry.</param>
    /// <param name="make">Runs the factory and adds its value if the key is still missing.</param>
    /// <param name="cancellationToken">Cancels this caller's wait only.</param>
    public async ValueTask<GetOrAddResult<T>> GetOrMakeAsync<T>(
        (string Keyspace, string Key) place,
        Func<CancellationToken, ValueTask<GridEntry<T>>> read,
        Func<CancellationToken, ValueTask<GetOrAddResult<T>>> make,
        CancellationToken cancellationToken)
    {
        while (true)
        {
            (PendingFactoryCall making, bool isMaker) = Join(place, cancellationToken);
            if (isMaker)
                return await WaitForOwnAsync(place, making, MakeAsync(place, making, read, make), cancellationToken).ConfigureAwait(true);

            // A factory that requests its own key would deadlock.
            if (IsWithin(making))
            {
                Leave(place, making);
                return await make(cancellationToken).ConfigureAwait(true);
            }

            if (!await WaitAsync(place, making, cancellationToken).ConfigureAwait(true))
                continue;

            // Read again so that each caller gets its own instance of the value.
            GridEntry<T> there = await read(cancellationToken).ConfigureAwait(true);
            if (there.Found)
                return new(there.Value!, false, there.Version);
        }
    }

    private static bool IsWithin(PendingFactoryCall making)
    {
        for (PendingFactoryCall? current = Current.Value; current is not null; current = current.Outer)
        {
            if (current == making)
                return true;
        }

        return false;
    }

    private async Task<GetOrAddResult<T>> MakeAsync<T>(
        (string Keyspace, string Key) place,
        PendingFactoryCall making,
        Func<CancellationToken, ValueTask<GridEntry<T>>> read,
        Func<CancellationToken, ValueTask<GetOrAddResult<T>>> make)
    {
        Current.Value = making;
        try
        {
            // Another caller may have added the value since this caller's first read.
            GridEntry<T> there = await read(making.Abandoned.Token).ConfigureAwait(true);
            GetOrAddResult<T> result = there.Found ? new(there.Value!, false, there.Version) : await make(making.Abandoned.Token)
                .ConfigureAwait(true);
            End(place, making);
            making.Over.SetResult();
            return result;
        }
        catch (Exception failure)
        {
            End(place, making);
            making.Over.SetException(failure);
            _ = making.Over.Task.Exception;
            throw;
        }
    }

    private async ValueTask<GetOrAddResult<T>> WaitForOwnAsync<T>(
        (string Keyspace, string Key) place, PendingFactoryCall making, Task<GetOrAddResult<T>> own, CancellationToken cancellationToken)
    {
        try
        {
            return await own.WaitAsync(cancellationToken).ConfigureAwait(true);
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            if (Leave(place, making))
                return await UntilEndedAsync(own, cancellationToken).ConfigureAwait(true);

            // The waiting callers receive any failure. Observe it here so that it is not reported as unobserved.
            _ = own.ContinueWith(static made => made.Exception, CancellationToken.None, TaskContinuationOptions.OnlyOnFaulted, TaskScheduler.Default);
            throw;
        }
    }

    /// <summary>Waits for a cancelled factory that has no other callers, because it may still use the caller's resources.</summary>
    private static async ValueTask<GetOrAddResult<T>> UntilEndedAsync<T>(Task<GetOrAddResult<T>> own, CancellationToken cancellationToken)
    {
        try
        {
            return await own.ConfigureAwait(true);
        }
        catch (OperationCanceledException cancelled)
        {
            throw new OperationCanceledException(cancelled.Message, cancelled, cancellationToken);
        }
    }

    /// <returns>False if the factory must be run again.</returns>
    private async ValueTask<bool> WaitAsync((string Keyspace, string Key) place, PendingFactoryCall making, CancellationToken cancellationToken)
    {
        try
        {
            await making.Over.Task.WaitAsync(cancellationToken).ConfigureAwait(true);
            return true;
        }
        catch (Exception) when (making.Over.Task.IsCompleted && !cancellationToken.IsCancellationRequested && making.IsOwnerCancelled)
        {
            return false;
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested && !making.Over.Task.IsCompleted)
        {
            Leave(place, making);
            throw;
        }
    }

    private (PendingFactoryCall Making, bool IsMaker) Join((string Keyspace, string Key) place, CancellationToken cancellationToken)
    {
        lock (_lock)
        {
            if (_factoryCalls.TryGetValue(place, out PendingFactoryCall? making))
            {
                making.Callers++;
                return (making, false);
            }

            _factoryCalls.Add(place, making = new(Current.Value, new CancellationTokenSource(), cancellationToken));
            return (making, true);
        }
    }

    /// <summary>Removes a caller. Returns true if it was the last one and the factory was cancelled.</summary>
    private bool Leave((string Keyspace, string Key) place, PendingFactoryCall making)
    {
        lock (_lock)
        {
            if (--making.Callers > 0)
                return false;
            Forget(place, making);
        }

        making.Abandoned.Cancel();
        return true;
    }

    private void End((string Keyspace, string Key) place, PendingFactoryCall making)
    {
        lock (_lock)
            Forget(place, making);
    }

    private void Forget((string Keyspace, string Key) place, PendingFactoryCall making)
    {
        if (_factoryCalls.TryGetValue(place, out PendingFactoryCall? there) && there == making)
            _factoryCalls.Remove(place);
    }
}

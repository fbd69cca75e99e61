namespace Grid.Client.Operations;

/// <summary>Decides where the application's delegates run: on the caller's task scheduler, without its synchronization context.</summary>
/// <remarks>
/// A grain's delegate must stay on the grain's scheduler, so the awaits that lead to a delegate use <c>ConfigureAwait(true)</c>. They must
/// not post to a UI thread, which may be blocked on the call. Neither must the delegate's own awaits, or those of the operators of
/// <see cref="AsyncEnumerable"/>, which capture the context.
/// </remarks>
internal static class CallbackContext
{
    /// <summary>Removes the synchronization context. Call this first in an async method, which restores it for its caller.</summary>
    public static void Enter()
    {
        if (SynchronizationContext.Current is not null)
            SynchronizationContext.SetSynchronizationContext(null);
    }

    /// <summary>Starts an operation without the synchronization context, from a method that is not async.</summary>
    public static ValueTask<T> Start<T>(Func<ValueTask<T>> operation)
    {
        SynchronizationContext? context = SynchronizationContext.Current;
        Enter();
        try
        {
            return operation();
        }
        finally
        {
            SynchronizationContext.SetSynchronizationContext(context);
        }
    }
}

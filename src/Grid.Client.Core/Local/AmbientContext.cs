namespace Grid.Client.Local;

/// <summary>Lets the silo's code run on an application's thread as it would on a pool thread.</summary>
/// <remarks>
/// Otherwise the timers, messages and continuations that it starts would inherit the caller's trace, request context and logging scopes,
/// and could be scheduled on the caller's grain or UI thread.
/// </remarks>
internal static class AmbientContext
{
    private static readonly ExecutionContext Empty = CaptureEmpty();

    /// <summary>Whether the current thread has no async-local values, synchronization context or task scheduler.</summary>
    public static bool IsEmpty =>
        ExecutionContext.Capture() == Empty && SynchronizationContext.Current is null && TaskScheduler.Current == TaskScheduler.Default;

    /// <summary>Calls an action on the current thread, with an empty context.</summary>
    public static void RunWithout(Action action) => RunWithout(() =>
    {
        action();
        return true;
    });

    /// <summary>Calls a function on the current thread, with an empty context.</summary>
    public static T RunWithout<T>(Func<T> function)
    {
        // Only a task can replace the current scheduler. ExecutionContext.Run restores the synchronization context too.
        Task<T>? task = null;
        ExecutionContext.Run(
            Empty,
            _ =>
            {
                SynchronizationContext.SetSynchronizationContext(null);
                (task = new Task<T>(function)).RunSynchronously(TaskScheduler.Default);
            },
            null);
        return task!.GetAwaiter().GetResult();
    }

    /// <summary>The runtime exposes the empty context only to a thread that has no other.</summary>
    private static ExecutionContext CaptureEmpty()
    {
        EmptyContextProbe probe = new();
        Thread thread = new(probe.Capture);
        thread.UnsafeStart();
        thread.Join();
        return probe.Context!;
    }

    /// <summary>A type of its own, because the new thread cannot call into one whose static constructor is waiting for it.</summary>
    private sealed class EmptyContextProbe
    {
        public ExecutionContext? Context { get; private set; }

        public void Capture() => Context = ExecutionContext.Capture();
    }
}

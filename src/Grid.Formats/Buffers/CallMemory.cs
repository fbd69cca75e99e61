namespace Grid.Formats.Buffers;

/// <summary>Reports the allocations of the call that runs on this thread to a <see cref="CallMemoryPool"/>.</summary>
/// <remarks>A call that allocates less than 1 MiB never uses the pool. Reusable and not thread-safe.</remarks>
internal sealed class CallMemory
{
    [ThreadStatic]
    private static CallMemory? _current;

    private CallMemoryPool? _pool;
    private long _allocatedBefore;
    private MemoryUse _reported;
    private bool _hasEntered;

    /// <summary>Checks the memory of this thread's call, if there is one. Long work calls this regularly.</summary>
    /// <param name="plannedBytes">The size of an allocation that is about to follow.</param>
    /// <exception cref="CallMemoryException">The call must fail.</exception>
    public static void Check(long plannedBytes = 0) => _current?.Report(plannedBytes);

    /// <summary>Ends the checks on this thread until the result is disposed, for work that is not part of the call.</summary>
    public static Scope Pause() => Switch(call: null);

    /// <summary>Makes this the thread's call until the result is disposed.</summary>
    /// <param name="pool">The pool, or null for no limit.</param>
    public Scope Begin(CallMemoryPool? pool)
    {
        _pool = pool;
        _allocatedBefore = GC.GetAllocatedBytesForCurrentThread();
        return Switch(pool is null ? null : this);
    }

    private static Scope Switch(CallMemory? call)
    {
        Scope scope = new(call, _current);
        _current = call;
        return scope;
    }

    private void Report(long plannedBytes)
    {
        MemoryUse use = new(GC.GetAllocatedBytesForCurrentThread() - _allocatedBefore, plannedBytes);
        if (_reported.PlannedBytes == 0 && use.AllocatedBytes + plannedBytes - _reported.AllocatedBytes < CallMemoryPool.MinCheckedBytes)
            return;
        if (!_hasEntered)
            _pool!.Enter();
        _hasEntered = true;
        _pool!.Demand(_reported, use);
        _reported = use;
    }

    private void End()
    {
        if (!_hasEntered)
            return;
        _pool!.Exit(_reported);
        _reported = default;
        _hasEntered = false;
    }

    /// <summary>Ends a call or a pause.</summary>
    internal readonly struct Scope(CallMemory? call, CallMemory? outer) : IDisposable
    {
        public void Dispose()
        {
            _current = outer;
            call?.End();
        }
    }
}

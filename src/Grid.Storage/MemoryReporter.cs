using System.Runtime.CompilerServices;

namespace Grid.Storage;

/// <summary>
/// Corrects the <see cref="MemoryBudget"/> for one keyspace. The pool counts whole pages, so this subtracts the free slots and adds the
/// tables that record the use of keys.
/// </summary>
/// <remarks>A mutable struct, which saves each write a cache miss. Do not copy it.</remarks>
internal struct MemoryReporter
{
    /// <summary>The change in bytes at which the process-wide counter is updated, to avoid contention on every write.</summary>
    private const long MaxUnreportedBytes = 16 << 10;

    private long _freeBytes;
    private long _activityBytes;

    /// <summary>Returns whether the free slots have changed enough for a write to <see cref="Report"/> them.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public readonly bool IsDue(long freeBytes) => Math.Abs(freeBytes - _freeBytes) > MaxUnreportedBytes;

    /// <summary>Applies the change since the last report to the budget.</summary>
    public void Report(MemoryBudget budget, long freeBytes, long activityBytes)
    {
        if (freeBytes == _freeBytes && activityBytes == _activityBytes)
            return;
        budget.Take(activityBytes - _activityBytes - freeBytes + _freeBytes);
        _freeBytes = freeBytes;
        _activityBytes = activityBytes;
    }
}

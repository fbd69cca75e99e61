using System.Runtime.InteropServices;

namespace Grid.Transport;

/// <summary>Collects work in one batch while a single consumer processes the other. Each round exchanges the two.</summary>
/// <remarks>
/// Callers hold <see cref="Lock"/>, so that they can check their own conditions in the same step. Only <see cref="Running"/> needs no lock.
/// This is a mutable struct to save a cache miss, so keep it in a field that is not read-only.
/// </remarks>
/// <typeparam name="TBatch">The collection that holds the work of one round.</typeparam>
public struct RoundQueue<TBatch>()
    where TBatch : class, new()
{
    public Lock Lock { get; } = new();

    /// <summary>The batch to which producers add.</summary>
    public TBatch Waiting { get; private set; } = new();

    /// <summary>The batch of the current round. The consumer must empty it before the next round.</summary>
    public TBatch Running { get; private set; } = new();

    /// <summary>Whether the consumer is queued or running, and will therefore see new work.</summary>
    public bool IsScheduled { get; private set; }

    /// <summary>Marks the consumer as scheduled.</summary>
    /// <returns>Whether it was idle, in which case the caller must run or queue it.</returns>
    public bool TrySchedule()
    {
        if (IsScheduled)
            return false;
        IsScheduled = true;
        return true;
    }

    /// <summary>Makes the waiting batch the running one.</summary>
    public void Advance() => (Running, Waiting) = (Waiting, Running);

    /// <summary>Keeps the consumer scheduled if it has work, and otherwise marks it as idle.</summary>
    /// <returns><paramref name="hasWork"/>.</returns>
    public bool ContinueIf(bool hasWork) => IsScheduled = hasWork;
}

/// <summary>The steps of a <see cref="RoundQueue{TBatch}"/> of plain lists. They take the lock themselves.</summary>
public static class RoundQueueExtensions
{
    /// <returns>Whether the caller must schedule a round.</returns>
    public static bool Add<T>(this ref RoundQueue<List<T>> queue, params ReadOnlySpan<T> items)
    {
        lock (queue.Lock)
        {
            foreach (T item in items)
                queue.Waiting.Add(item);
            return !items.IsEmpty && queue.TrySchedule();
        }
    }

    /// <summary>Takes the waiting items, which are valid until <see cref="EndRound"/>.</summary>
    public static ReadOnlySpan<T> BeginRound<T>(this ref RoundQueue<List<T>> queue)
    {
        lock (queue.Lock)
            queue.Advance();
        return CollectionsMarshal.AsSpan(queue.Running);
    }

    /// <returns>Whether the caller must schedule another round.</returns>
    public static bool EndRound<T>(this ref RoundQueue<List<T>> queue)
    {
        queue.Running.Clear();
        lock (queue.Lock)
            return queue.ContinueIf(queue.Waiting.Count > 0);
    }
}

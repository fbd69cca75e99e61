namespace Grid.Storage.Retention;

/// <summary>Divides the memory for one kind of state among its holders, such as shards or clients.</summary>
/// <remarks>
/// Thread-safe. Any holder can grow until half of the budget is used. From then on, a holder with more than an equal share of that half
/// must shrink. The other half covers the holders that are still below their share, so no holder waits for another to free memory.
/// </remarks>
/// <param name="kind">The name in metrics.</param>
/// <param name="maxBytes">The budget.</param>
internal sealed class RetentionBudget(string kind, long maxBytes)
{
    private long _bytes;
    private int _holders;

    public string Kind => kind;

    public long MaxBytes => maxBytes;

    /// <summary>The estimated size of all holders.</summary>
    public long Bytes => Volatile.Read(ref _bytes);

    /// <summary>Returns whether a holder of this size must shrink.</summary>
    public bool IsExceededBy(long holderBytes) => Bytes > maxBytes / 2 && holderBytes * Volatile.Read(ref _holders) > maxBytes / 2;

    /// <summary>Records a change in the size of one holder, which must start and end at 0.</summary>
    public void Resize(long oldBytes, long newBytes)
    {
        if (oldBytes == newBytes)
            return;
        Interlocked.Add(ref _bytes, newBytes - oldBytes);
        if (oldBytes == 0)
            Interlocked.Increment(ref _holders);
        else if (newBytes == 0)
            Interlocked.Decrement(ref _holders);
    }
}

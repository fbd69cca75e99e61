namespace Grid.Client.Commands;

/// <summary>The writes that a bulk load has in flight. They are completed in the order in which they began. Not thread-safe.</summary>
/// <typeparam name="TWrite">A write that has begun.</typeparam>
/// <param name="complete">Waits for a write, and throws if it has failed.</param>
internal sealed class LoadWindow<TWrite>(Func<TWrite, ValueTask> complete)
{
    private readonly Queue<(TWrite Write, int Bytes)> _writes = new();
    private long _bytes;

    public void Add(TWrite write, int bytes)
    {
        _writes.Enqueue((write, bytes));
        _bytes += bytes;
    }

    /// <summary>Completes the oldest writes until the others are within the limits.</summary>
    public async ValueTask DrainAsync(long maxBytes, int maxWrites = int.MaxValue)
    {
        while (_writes.Count > maxWrites || _bytes > maxBytes)
            await complete(Take()).ConfigureAwait(false);
    }

    /// <summary>Completes all writes.</summary>
    public ValueTask FlushAsync() => DrainAsync(maxBytes: 0, maxWrites: 0);

    /// <summary>Removes the writes one at a time, without completing them.</summary>
    public IEnumerable<TWrite> Abandon()
    {
        while (_writes.Count > 0)
            yield return Take();
    }

    private TWrite Take()
    {
        (TWrite write, int bytes) = _writes.Dequeue();
        _bytes -= bytes;
        return write;
    }
}

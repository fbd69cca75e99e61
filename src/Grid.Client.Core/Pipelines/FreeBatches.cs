namespace Grid.Client.Pipelines;

/// <summary>The unused batches of one client and lane. Thread-safe.</summary>
/// <remarks>
/// Its pipelines share them, and the latest is reused first. A caller's next operation usually goes to another shard, and so gets the batch
/// of its last one, which is still in the CPU's cache.
/// </remarks>
internal sealed class FreeBatches
{
    private const int MaxCount = 512;

    private readonly Lock _lock = new();
    private readonly Stack<Batch> _batches = new();

    /// <summary>Returns a closed batch.</summary>
    public Batch Take()
    {
        lock (_lock)
        {
            if (_batches.TryPop(out Batch? batch))
                return batch;
        }

        return new Batch();
    }

    /// <summary>Keeps a closed batch, unless there are enough.</summary>
    public void Return(Batch batch)
    {
        lock (_lock)
        {
            if (_batches.Count < MaxCount)
                _batches.Push(batch);
        }
    }
}

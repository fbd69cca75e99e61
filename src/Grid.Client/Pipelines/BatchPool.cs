using Grid.Client.Operations;
using Grid.Formats.Operations;

namespace Grid.Client.Pipelines;

/// <summary>Creates and recycles the batches of one pipeline. The pipeline's lock guards it.</summary>
internal sealed class BatchPool(BatchAddress address, ClientCalls calls, int maxBatchBytes)
{
    private const int MaxPooled = 8;
    private const int MinCapacity = 256;

    private readonly Stack<Batch> _free = new();
    private volatile Batch? _spare;
    private int _expectedBytes = MinCapacity;

    /// <summary>The address written to new batches.</summary>
    public BatchAddress Address { get; set; } = address;

    /// <summary>Returns an empty batch whose buffer fits a batch like the previous one.</summary>
    public Batch Rent(in CallSettings settings) => Rent(settings, _expectedBytes);

    /// <summary>Returns an empty batch for a few operations.</summary>
    public Batch RentSmall(in CallSettings settings) => Rent(settings, MinCapacity);

    /// <summary>Copies a large operation to a batch of its own. This needs no lock.</summary>
    public Batch CreateSingle(PendingOperation operation, int index, in Operation data)
    {
        Batch batch = new();
        batch.Open(Address, operation.Settings, RequestHeader.Length + Batch.SizeOf(data) + MinCapacity, calls.AbandonedStamp);
        batch.Add(operation, index, data);
        batch.IsSealed = true;
        return batch;
    }

    /// <summary>Releases one reference to a batch. The last release returns it to the pool.</summary>
    public void Release(Batch batch)
    {
        if (--batch.Users > 0)
            return;
        Close(batch);
        if (_free.Count < MaxPooled)
            _free.Push(batch);
    }

    /// <summary>Releases the only reference to a batch, without the lock. Returns false if the caller must use <see cref="Release"/>.</summary>
    public bool TryReleaseLast(Batch batch)
    {
        if (_spare is not null)
            return false;
        Close(batch);

        // In a race with another write, a batch is left to the garbage collector. None is rented twice, because renting takes the lock.
        _spare = batch;
        return true;
    }

    private void Close(Batch batch)
    {
        _expectedBytes = Math.Clamp(batch.Request.Length + (batch.Request.Length / 4), MinCapacity, maxBatchBytes);
        batch.Close();
    }

    private Batch Rent(in CallSettings settings, int capacity)
    {
        if (_spare is { } batch)
            _spare = null;
        else
            batch = _free.TryPop(out Batch? free) ? free : new();
        batch.Open(Address, settings, capacity, calls.AbandonedStamp);
        return batch;
    }
}

using Grid.Client.Operations;
using Grid.Formats.Operations;

namespace Grid.Client.Pipelines;

/// <summary>Creates and recycles the batches of one pipeline. The pipeline's lock guards it.</summary>
internal sealed class BatchPool(BatchAddress address, ClientCalls calls, FreeBatches free, int maxBatchBytes)
{
    private const int MinCapacity = 256;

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
        if (--batch.Users == 0)
            ReleaseLast(batch);
    }

    /// <summary>Releases the only reference to a batch. This needs no lock.</summary>
    public void ReleaseLast(Batch batch)
    {
        _expectedBytes = Math.Clamp(batch.Request.Length + (batch.Request.Length / 4), MinCapacity, maxBatchBytes);
        batch.Close();
        free.Return(batch);
    }

    private Batch Rent(in CallSettings settings, int capacity)
    {
        Batch batch = free.Take();
        batch.Open(Address, settings, capacity, calls.AbandonedStamp);
        return batch;
    }
}

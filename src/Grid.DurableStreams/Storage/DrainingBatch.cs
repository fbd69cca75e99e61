using Grid.Client;

namespace Grid.DurableStreams.Storage;

/// <summary>Creates the batches that delivery needs even when the keyspace or a silo is full, because only delivery frees space.</summary>
internal static class DrainingBatch
{
    /// <summary>Starts a batch with a trim that removes nothing. A batch whose first write is a removal can exceed a memory limit.</summary>
    /// <param name="stream">A stream in the shard of the batch's other keys.</param>
    public static GridBatch Start(GridStream<byte[]> stream)
    {
        GridBatch batch = new();
        batch.Add(stream, static entries => entries.TrimBeforeAsync(default));
        return batch;
    }
}

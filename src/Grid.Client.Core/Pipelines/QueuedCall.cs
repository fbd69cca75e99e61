using Grid.Client.Operations;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Transport;

namespace Grid.Client.Pipelines;

/// <summary>A call, or one operation of it, that waits outside the pipelines.</summary>
/// <param name="Operation">The call.</param>
/// <param name="Request">The encoded operations. This value owns the buffer.</param>
/// <param name="Count">The number of operations.</param>
/// <param name="Bytes">Their total <see cref="Batch.SizeOf(in Operation)"/>.</param>
internal readonly record struct QueuedCall(PendingOperation Operation, PooledBuffer Request, int Count, long Bytes)
{
    /// <summary>The index of the first operation within its call.</summary>
    public int FirstIndex { get; init; }

    /// <summary>The pipeline that the caller chose, if any.</summary>
    public ShardPipeline? Shard { get; init; }

    /// <summary>Resizes a call on all shards when it is admitted. Null for other calls.</summary>
    public Action<int>? SetShardCount { get; init; }

    /// <summary>Copies one operation.</summary>
    public static QueuedCall Of(PendingOperation operation, in Operation data) =>
        new(operation, Batch.Encode(operation.Keyspace, data), 1, Batch.SizeOf(data));

    /// <summary>Copies the operations of a multi-key call.</summary>
    public static QueuedCall Of(PendingOperation operation, in KeyOperations keys)
    {
        PooledBuffer request = Batch.NewRequest(keys.Bytes);
        OperationWriter writer = new(request);
        Operation data = keys.Template;
        for (int i = 0; i < keys.Count; i++)
        {
            data.Key = keys.KeyAt(i);
            data.Value = keys.ValueAt(i);
            writer.Write(operation.Keyspace, data);
        }

        return new QueuedCall(operation, request, keys.Count, keys.Bytes);
    }

    /// <summary>Fails the operations and releases the buffer. The caller resumes on the work queue.</summary>
    public void Fail(GridException error, IWorkQueue work)
    {
        Request.Release();
        CompletionRun failed = CompletionRun.Rent(work);
        int parts = SetShardCount is null ? Count : Operation.OperationCount;
        for (int i = 0; i < parts; i++)
        {
            if (Operation.Fail(FirstIndex + i, error))
                failed.Add(Operation);
        }

        failed.StartElsewhere();
    }
}

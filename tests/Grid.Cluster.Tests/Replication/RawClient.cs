using System.Text;
using Grid.Client.Contracts;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;

namespace Grid.Cluster.Tests.Replication;

/// <summary>Calls shard grains as the client's pipelines do, with one unordered batch at a time.</summary>
internal sealed class RawClient(IGrainFactory grains, int shards, TimeSpan? timeout = null)
{
    public const string Keyspace = "test";

    /// <summary>The timeout for writers that retry while silos are being killed.</summary>
    public static readonly TimeSpan ShortWait = TimeSpan.FromSeconds(2);

    private readonly TimeSpan _timeout = timeout ?? Until.Limit;

    public static int ShardOf(int key, int shards) => key % shards;

    /// <summary>Writes a value and returns the status of the batch and of the operation.</summary>
    public Task<(BatchStatus Batch, OperationStatus Operation)> SetAsync(int key, string value) =>
        CallAsync(ShardOf(key, shards), (ref OperationWriter writer) => writer.Write(Keyspace, new Operation
        {
            Kind = OperationKind.Set,
            Key = Encoding.UTF8.GetBytes($"key:{key}"),
            Value = Encoding.UTF8.GetBytes(value),
        }), static (in OperationResult result) => result.Status);

    /// <summary>Reads a key, retrying while its shard is moving or without a lease, or while the silo behind the gateway is dead.</summary>
    public async Task<string?> GetAsync(int key)
    {
        string? value = null;
        string answer = "";
        await Until.AnswersAsync(
            $"key {key} is read",
            async () =>
            {
                try
                {
                    (BatchStatus batch, value) = await TryGetAsync(key);
                    answer = $"{batch}";
                    return batch == BatchStatus.Ok;
                }
                catch (Exception silence) when (silence is OrleansException or TimeoutException)
                {
                    answer = silence.Message;
                    return false;
                }
            },
            () => answer);
        return value;
    }

    /// <summary>Reads a key once. The value is set only if the batch status is Ok.</summary>
    public Task<(BatchStatus Batch, string? Value)> TryGetAsync(int key) =>
        CallAsync(ShardOf(key, shards), (ref OperationWriter writer) => writer.Write(Keyspace, new Operation
        {
            Kind = OperationKind.Get,
            Key = Encoding.UTF8.GetBytes($"key:{key}"),
        }), static (in OperationResult result) => result.HasValue ? Encoding.UTF8.GetString(result.Value) : null);

    private async Task<(BatchStatus Batch, T? Result)> CallAsync<T>(int shard, WriteOperations write, ReadResult<T> read)
    {
        PooledBuffer request = PooledBuffer.Rent(256);
        new RequestHeader(shard, 1, 0, 0, 0, 5000, WriteDurability.Replicated, false).Write(request);
        OperationWriter writer = new(request);
        write(ref writer);
        RequestHeader.PatchCount(request, writer.Count);

        // A client is not notified when a silo behind its gateway dies, so without this limit it would wait for the Orleans timeout of 30
        // s.
        PooledBuffer reply = await grains.GetGrain<IShardGrain>(shard).ExecuteAsync(request).AsTask().WaitAsync(_timeout);
        request.Release();
        try
        {
            return Read(reply, read);
        }
        finally
        {
            reply.ReleaseReceived();
        }
    }

    private static (BatchStatus Batch, T? Result) Read<T>(PooledBuffer reply, ReadResult<T> read)
    {
        ReplyHeader header = ReplyHeader.Read(reply.Span);
        if (header.Status != BatchStatus.Ok)
            return (header.Status, default);
        SpanReader reader = new(reply.Span[ReplyHeader.Length..]);
        return (BatchStatus.Ok, read(OperationResult.Read(ref reader)));
    }

    private delegate void WriteOperations(ref OperationWriter writer);

    private delegate T ReadResult<T>(in OperationResult result);
}

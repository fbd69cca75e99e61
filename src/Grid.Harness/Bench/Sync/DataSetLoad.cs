using System.Buffers;
using Grid.Client;

namespace Grid.Harness.Bench.Sync;

/// <summary>Loads a data set as fast as the server accepts it.</summary>
internal static class DataSetLoad
{
    private const int Tasks = 8;
    private const int ManyBytes = 64 << 10;
    private const int CommandsAtOnce = 500;
    private const int BatchesAhead = 8;

    /// <summary>Loads Grid with concurrent set-many calls.</summary>
    /// <returns>The total bytes of keys and values.</returns>
    public static async Task<long> IntoAsync(IKeyspace keyspace, DataSet data, long records, CancellationToken cancellation)
    {
        int many = ManyBytes / (DataSet.KeyBytes + data.ValueBytes);
        long next = 0;
        long bytes = 0;
        await Task.WhenAll(Enumerable.Range(0, Tasks).Select(_ => Task.Run(LoadSomeAsync, cancellation)));
        return bytes;

        async Task LoadSomeAsync()
        {
            byte[] room = new byte[many * (DataSet.KeyBytes + DataSet.ValueBytesMax)];
            byte[] value = new byte[DataSet.ValueBytesMax];
            KeyValuePair<ReadOnlyMemory<byte>, ReadOnlyMemory<byte>>[] entries = new KeyValuePair<ReadOnlyMemory<byte>, ReadOnlyMemory<byte>>[many];
            long first;
            while ((first = Interlocked.Add(ref next, many) - many) < records)
            {
                cancellation.ThrowIfCancellationRequested();
                int count = (int)Math.Min(many, records - first);
                int used = 0;
                for (int i = 0; i < count; i++)
                {
                    Memory<byte> key = room.AsMemory(used, DataSet.KeyBytes);
                    data.WriteKey(first + i, key.Span);
                    int length = data.WriteValue(first + i, value);
                    Memory<byte> copy = room.AsMemory(used + DataSet.KeyBytes, length);
                    value.AsSpan(0, length).CopyTo(copy.Span);
                    entries[i] = new(key, copy);
                    used += DataSet.KeyBytes + length;
                }

                await keyspace.SetManyAsync(entries.AsMemory(0, count).Span, cancellationToken: cancellation);
                Interlocked.Add(ref bytes, used);
            }
        }
    }

    /// <summary>Loads redis-server with pipelined SET commands.</summary>
    public static async Task IntoAsync(RedisConnection connection, DataSet data, long records, CancellationToken cancellation)
    {
        byte[] key = new byte[DataSet.KeyBytes];
        byte[] value = new byte[DataSet.ValueBytesMax];
        Queue<Task> inFlight = new();
        for (long first = 0; first < records; first += CommandsAtOnce)
        {
            cancellation.ThrowIfCancellationRequested();
            int count = (int)Math.Min(CommandsAtOnce, records - first);
            ArrayBufferWriter<byte> commands = new(count * 400);
            for (int i = 0; i < count; i++)
            {
                data.WriteKey(first + i, key);
                int length = data.WriteValue(first + i, value);
                RedisConnection.Write(commands, "SET"u8.ToArray(), key, value.AsMemory(0, length));
            }

            while (inFlight.Count >= BatchesAhead)
                await inFlight.Dequeue();
            inFlight.Enqueue(connection.SendAsync(commands.WrittenMemory, count));
        }

        await Task.WhenAll(inFlight);
    }
}

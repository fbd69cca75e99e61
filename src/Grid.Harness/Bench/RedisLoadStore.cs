using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using StackExchange.Redis;

namespace Grid.Harness.Bench;

/// <summary>Calls a RESP server through StackExchange.Redis, as a .NET application does.</summary>
/// <param name="server">The connection.</param>
/// <param name="awaitedReplicas">The number of replicas that must have a write before it completes (<c>WAIT</c>).</param>
internal sealed class RedisLoadStore(IDatabase server, int awaitedReplicas) : ILoadStore
{
    /// <summary>The timeout of WAIT, which is shorter than the call timeout.</summary>
    private const int WaitMs = 20_000;

    public ValueTask<LoadOutcome> CallAsync(LoadOperation operation, LoadCaller caller) => operation switch
    {
        LoadOperation.Get => GetAsync(caller),
        LoadOperation.Set => SetAsync(caller),
        LoadOperation.GetMany => GetManyAsync(caller),
        LoadOperation.SetMany => SetManyAsync(caller),
        _ => throw new NotSupportedException($"{operation} can be measured only on Grid."),
    };

    public async ValueTask FillAsync(LoadCaller caller, int first, int count, CancellationToken cancellation) =>
        await server.StringSetAsync(Entries(caller.Entries(first, count))).WaitAsync(cancellation);

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<LoadOutcome> GetAsync(LoadCaller caller)
    {
        RedisValue value = await server.StringGetAsync(caller.RandomKey());
        return new(1, value.IsNull ? 1 : 0, 0);
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<LoadOutcome> GetManyAsync(LoadCaller caller)
    {
        RedisValue[] values = await server.StringGetAsync(Keys(caller.RandomKeys()));
        int misses = 0;
        foreach (RedisValue value in values)
            misses += value.IsNull ? 1 : 0;
        return new(values.Length, misses, 0);
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<LoadOutcome> SetAsync(LoadCaller caller)
    {
        Task<bool> write = server.StringSetAsync(caller.RandomKey(), caller.RandomValue(), caller.Lifetime, When.Always);
        if (awaitedReplicas > 0)
            await WaitForReplicasAsync();
        await write;
        return new(1, 0, 0);
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<LoadOutcome> SetManyAsync(LoadCaller caller)
    {
        KeyValuePair<RedisKey, RedisValue>[] entries = Entries(caller.RandomEntries());
        Task<bool> write = server.StringSetAsync(entries);
        if (awaitedReplicas > 0)
            await WaitForReplicasAsync();
        await write;
        return new(entries.Length, 0, 0);
    }

    /// <summary>Sends WAIT, which covers all earlier writes on the connection and shares the write's round trip.</summary>
    private async Task WaitForReplicasAsync()
    {
        if ((int)await server.ExecuteAsync("WAIT", awaitedReplicas, WaitMs) < awaitedReplicas)
            throw new TimeoutException("Too few replicas have the write.");
    }

    private static RedisKey[] Keys(ReadOnlySpan<ReadOnlyMemory<byte>> keys)
    {
        RedisKey[] all = new RedisKey[keys.Length];
        for (int i = 0; i < all.Length; i++)
            all[i] = Key(keys[i]);
        return all;
    }

    private static KeyValuePair<RedisKey, RedisValue>[] Entries(ReadOnlySpan<KeyValuePair<ReadOnlyMemory<byte>, ReadOnlyMemory<byte>>> entries)
    {
        KeyValuePair<RedisKey, RedisValue>[] all = new KeyValuePair<RedisKey, RedisValue>[entries.Length];
        for (int i = 0; i < all.Length; i++)
            all[i] = new(Key(entries[i].Key), entries[i].Value);
        return all;
    }

    /// <summary>Converts a key without copying it. Each key of a caller is a whole array.</summary>
    private static RedisKey Key(ReadOnlyMemory<byte> key) => MemoryMarshal.TryGetArray(key, out ArraySegment<byte> whole) ? whole.Array : key.ToArray();
}

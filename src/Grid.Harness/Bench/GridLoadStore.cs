using System.Runtime.CompilerServices;
using Grid.Client;

namespace Grid.Harness.Bench;

/// <summary>Calls a Grid keyspace.</summary>
internal sealed class GridLoadStore(IKeyspace keyspace) : ILoadStore
{
    public ValueTask<LoadOutcome> CallAsync(LoadOperation operation, LoadCaller caller) => operation switch
    {
        LoadOperation.Get => GetAsync(caller),
        LoadOperation.Set => SetAsync(caller),
        LoadOperation.CompareAndSet => CompareAndSetAsync(caller),
        LoadOperation.Increment => IncrementAsync(caller),
        LoadOperation.Delete => DeleteAsync(caller),
        LoadOperation.GetMany => GetManyAsync(caller),
        LoadOperation.SetMany => SetManyAsync(caller),
        _ => throw new ArgumentOutOfRangeException(nameof(operation)),
    };

    public async ValueTask FillAsync(LoadCaller caller, int first, int count, CancellationToken cancellation) =>
        await keyspace.SetManyAsync(caller.Entries(first, count), cancellationToken: cancellation);

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<LoadOutcome> GetAsync(LoadCaller caller) =>
        new(1, await keyspace.GetAsync(caller.RandomKey()) is null ? 1 : 0, 0);

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<LoadOutcome> SetAsync(LoadCaller caller)
    {
        SetOptions options = caller.Lifetime is { } lifetime ? SetOptions.ExpireAfter(lifetime) : default;
        await keyspace.SetAsync(caller.RandomKey(), caller.RandomValue().Span, options);
        return new(1, 0, 0);
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<LoadOutcome> CompareAndSetAsync(LoadCaller caller)
    {
        byte[] key = caller.RandomKey();
        GridEntry<byte[]> entry = await keyspace.GetEntryAsync(key);
        SetResult result = await keyspace.SetAsync(key, caller.RandomValue().Span, entry.Found ? SetOptions.IfVersion(entry.Version) : SetOptions.IfAbsent);
        return new(2, entry.Found ? 0 : 1, result.Applied ? 0 : 1);
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<LoadOutcome> IncrementAsync(LoadCaller caller)
    {
        await keyspace.IncrementAsync(caller.RandomCounter());
        return new(1, 0, 0);
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<LoadOutcome> DeleteAsync(LoadCaller caller)
    {
        await keyspace.DeleteAsync(caller.RandomKey());
        return new(1, 0, 0);
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<LoadOutcome> GetManyAsync(LoadCaller caller)
    {
        byte[]?[] values = await keyspace.GetManyAsync(caller.RandomKeys());
        int misses = 0;
        foreach (byte[]? value in values)
            misses += value is null ? 1 : 0;
        return new(values.Length, misses, 0);
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<LoadOutcome> SetManyAsync(LoadCaller caller)
    {
        ulong[] versions = await keyspace.SetManyAsync(caller.RandomEntries());
        return new(versions.Length, 0, 0);
    }
}

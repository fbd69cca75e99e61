using System.Collections.Concurrent;
using System.Text;
using Grid.Client;
using Grid.Client.Keyspaces;
using Grid.Cluster.Tests.Embedding;
using Grid.DurableStreams.Producers;
using Grid.WorkQueues;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Serialization;

namespace Grid.Cluster.Tests.TypeChanges;

/// <summary>A write and the read of its result. A cache's miss and a job that waits throw <see cref="KeyNotFoundException"/>.</summary>
internal sealed record Trip<T>(string Place, Func<Task> Write, Func<Task<T>> Read);

/// <summary>All places that store a value.</summary>
/// <param name="host">A grid with the services of <see cref="StateStore.AddTo"/>.</param>
internal sealed class Places(ObservedGrid host)
{
    public const string Cache = "cache";
    public const string Event = "event";
    public const string GrainState = "grain state";
    public const string Job = "job";
    public const string Member = "member";

    /// <summary>The local cache would return an immutable value itself.</summary>
    private static readonly HybridCacheEntryOptions Shared = new() { Flags = HybridCacheEntryFlags.DisableLocalCache };

    private readonly StateStore _states = new(host);
    private readonly IKeyspace _keys = host.Grid.GetKeyspace("values", new() { MemberEncoding = KeyEncoding.Serialized });
    private readonly EventSerializer _events =
        new(host.Services.GetRequiredService<Serializer>(), Keyspace.GuardOf(host.As<int>().Bytes), "events");

    private int _count;

    /// <summary>Returns a trip through each place. The types may be those of two releases, in the namespaces Old and New.</summary>
    /// <param name="value">The value.</param>
    /// <param name="hasCodec">Whether it can be an event.</param>
    public IEnumerable<Trip<TRead>> Of<TWritten, TRead>(TWritten value, bool hasCodec)
    {
        string key = $"key{++_count}";
        IKeyspace<string, TWritten> entries = host.As<TWritten>();
        HybridCache cache = host.Services.GetRequiredService<HybridCache>();
        yield return new("set", async () => await entries.SetAsync(key, value), () => host.GetAsync<TRead>(key));
        yield return new("many", async () => await entries.SetManyAsync([new(key, value)]), () => host.GetAsync<TRead>(key));
        yield return new("update", async () => await entries.UpdateAsync($"{key}:u", _ => value), () => host.GetAsync<TRead>($"{key}:u"));
        yield return new("transaction", async () => await host.Grid.RunTransactionAsync(SetAsync), () => host.GetAsync<TRead>(key));
        yield return new("hash", async () => await _keys.GetHash<int, TWritten>($"{key}:h").SetAsync(1, value),
            async () => (await _keys.GetHash<int, TRead>($"{key}:h").GetAsync(1)).Value!);
        yield return new("list", async () => await _keys.GetList<TWritten>($"{key}:l").PushAsync(value),
            async () => (await _keys.GetList<TRead>($"{key}:l").PopAsync()).Value!);
        yield return new(Member, async () => await _keys.GetSet<Plain.Struct<TWritten>>($"{key}:s").AddAsync(new(value)),
            async () => (await _keys.GetSet<Plain.Struct<TRead>>($"{key}:s").GetAllAsync())[0].Value);
        yield return new("stream", async () => await _keys.GetStream<TWritten>($"{key}:x").AppendAsync(value),
            async () => (await _keys.GetStream<TRead>($"{key}:x").RangeAsync())[0].Value!);
        yield return new(Job, async () => await host.Grid.GetWorkQueue<TWritten>(key).EnqueueAsync(value), () => ReceiveAsync<TRead>(key));
        yield return new(Cache, async () => await cache.SetAsync(key, value, Shared),
            async () => await cache.GetOrCreateAsync<TRead>(key, static _ => throw new KeyNotFoundException("A miss."), Shared));

        ReadOnlyMemory<byte> stored = default;
        yield return new(GrainState, () => Task.FromResult(stored = _states.Serializer.Serialize(value)),
            () => Task.FromResult(_states.Serializer.Deserialize<TRead>(new BinaryData(Deploy()))!));
        if (hasCodec)
        {
            yield return new(Event, () => Task.FromResult(stored = _events.Serialize(new Coded.Record<TWritten>(value, 0))),
                () => Task.FromResult(_events.Deserialize<Coded.Record<TRead>>(Deploy()).Value));
        }

        ITopicSubscription<TRead>? subscription = null;
        yield return new("topic", PublishAsync, ReceiveMessageAsync);

        // One process cannot have two types with one name, so the stored names are replaced with those of the reader.
        byte[] Deploy() => Encoding.Latin1.GetBytes(Encoding.Latin1.GetString(stored.Span)
            .Replace($"{ReleaseOf<TWritten>()}.", $"{ReleaseOf<TRead>()}.", StringComparison.Ordinal));

        Task SetAsync(IGridTransaction transaction)
        {
            transaction.Set(entries, key, value);
            return Task.CompletedTask;
        }

        async Task PublishAsync()
        {
            subscription = await host.Grid.GetTopic<TRead>(key).SubscribeAsync();
            await host.Grid.GetTopic<TWritten>(key).PublishAsync(value);
        }

        async Task<TRead> ReceiveMessageAsync()
        {
            await using (subscription)
                return (await subscription!.FirstAsync()).Value;
        }
    }

    private static string ReleaseOf<T>() => $"{typeof(T)}".Contains("New.", StringComparison.Ordinal) ? "New" : "Old";

    private async Task<T> ReceiveAsync<T>(string queue)
    {
        TaskCompletionSource<T> received = new(TaskCreationOptions.RunContinuationsAsynchronously);
        using CancellationTokenSource stop = new();
        ConcurrentQueue<string> lines = new();
        using LineLog log = new(lines);
        Task worker = host.Grid.GetWorkQueue<T>(queue)
            .RunWorkerAsync((job, _) => Task.FromResult(received.TrySetResult(job.Value)), logger: log, stoppingToken: stop.Token);
        try
        {
            await Task.WhenAny(received.Task, Until.TrueAsync("the job has run or waits", () => received.Task.IsCompleted || IsWaiting()));
            return IsWaiting() ? throw new KeyNotFoundException("The job waits.") : await received.Task.WaitAsync(TimeSpan.Zero);
        }
        finally
        {
            await stop.CancelAsync();
            await worker;
        }

        bool IsWaiting() => lines.Any(static line => line.Contains("postponed", StringComparison.OrdinalIgnoreCase));
    }
}

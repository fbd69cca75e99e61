using Grid.Client;
using Grid.Client.Keyspaces;
using Grid.DurableStreams.Producers;
using Grid.WorkQueues;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Serialization;
using Xunit;

namespace Grid.Cluster.Tests.TypeChanges;

/// <summary>Stores values of generated types in every place. Each comes back equal, or Grid has warned or refused.</summary>
public sealed class RoundTripPropertyTests
{
    private const int Types = 60;
    private const int ValuesPerType = 4;

    private static readonly int FirstSeed = Types * (int.TryParse(Environment.GetEnvironmentVariable("GRID_SAMPLES"), out int n) ? n : 0);

    [Theory]
    [InlineData(false, false)]
    [InlineData(false, true)]
    [InlineData(true, false)]
    [InlineData(true, true)]
    public async Task A_value_comes_back_equal_unless_Grid_has_warned_or_refused(bool hasCodec, bool isStrict)
    {
        await using ObservedGrid host = new(isStrict, StateStore.AddTo);
        Trips trips = new(host, hasCodec, isStrict);
        for (int seed = FirstSeed; seed < FirstSeed + Types; seed++)
        {
            trips.Seed = (2 * seed) + (isStrict ? 1 : 0);
            await Shape.Generate(new Random(trips.Seed), hasCodec).AcceptAsync(trips);
        }

        Assert.True(trips.Failures.Count == 0, string.Join('\n', trips.Failures.Values));
        Assert.InRange(trips.Reported, 1, trips.Equal);
    }

    private sealed class Trips(ObservedGrid host, bool hasCodec, bool isStrict) : IShapeVisitor
    {
        private readonly StateStore _states = new(host);
        private readonly IKeyspace _keys = host.As<int>().Bytes;
        private readonly EventSerializer _events =
            new(host.Services.GetRequiredService<Serializer>(), Keyspace.GuardOf(host.As<int>().Bytes), "events");

        private int _count;

        public int Seed { get; set; }

        public int Equal { get; private set; }

        public int Reported { get; private set; }

        /// <summary>The first failure of each seed.</summary>
        public Dictionary<int, string> Failures { get; } = [];

        public async Task VisitAsync<T>(Shape<T> shape)
        {
            Random random = new(Seed);
            for (int i = 0; i < ValuesPerType; i++)
            {
                T value = shape.Create(random);
                foreach ((string place, Func<Task> write, Func<Task<T>> read) in PlacesOf(value, $"key{++_count}"))
                {
                    if (await TryAsync(shape, value, write, read) is { } failure)
                        Failures.TryAdd(Seed, $"Seed {Seed}, {place}: {failure}; wrote {shape.Show(value)} as {typeof(T)}");
                }
            }
        }

        private async Task<string?> TryAsync<T>(Shape<T> shape, T value, Func<Task> write, Func<Task<T>> read)
        {
            host.Outcomes.Clear();
            Exception? refusal = await Record.ExceptionAsync(write);
            if (refusal is not (null or GridSerializationException))
                return $"the write threw {refusal}";
            if (refusal is not null || !host.Outcomes.IsEmpty)
            {
                Reported++;
                return !shape.IsLossy ? $"a false report: {refusal?.Message ?? host.Warnings.Last()}"
                    : !host.Outcomes.IsEmpty && isStrict != refusal is not null ? $"the outcome of the other mode: {refusal?.Message}"
                    : null;
            }

            string? shown = null;
            Exception? failure = await Record.ExceptionAsync(async () => shown = shape.Show(await read()));
            Equal++;
            return shown == shape.Show(value) ? null : $"silently read as {shown ?? failure!.Message}";
        }

        private IEnumerable<(string Place, Func<Task> Write, Func<Task<T>> Read)> PlacesOf<T>(T value, string key)
        {
            IKeyspace<string, T> entries = host.As<T>();
            GridHash<int, T> hash = _keys.GetHash<int, T>($"{key}:hash");
            GridList<T> list = _keys.GetList<T>($"{key}:list");
            GridSet<Plain.Struct<T>> set = _keys.GetSet<Plain.Struct<T>>($"{key}:set");
            GridStream<T> stream = _keys.GetStream<T>($"{key}:stream");
            HybridCache cache = host.Services.GetRequiredService<HybridCache>();
            WorkQueue<T> queue = host.Grid.GetWorkQueue<T>(key);
            yield return ("set", async () => await entries.SetAsync(key, value), () => host.GetAsync<T>(key));
            yield return ("many", async () => await entries.SetManyAsync([new(key, value)]), () => host.GetAsync<T>(key));
            yield return ("update", async () => await entries.UpdateAsync($"{key}:u", _ => value), () => host.GetAsync<T>($"{key}:u"));
            yield return ("transaction", async () => await host.Grid.RunTransactionAsync(SetAsync), () => host.GetAsync<T>(key));
            yield return ("hash", async () => await hash.SetAsync(1, value), async () => (await hash.GetAsync(1)).Value!);
            yield return ("list", async () => await list.PushAsync(value), async () => (await list.PopAsync()).Value!);
            yield return ("member", async () => await set.AddAsync(new(value)), async () => (await set.GetAllAsync())[0].Value);
            yield return ("stream", async () => await stream.AppendAsync(value), async () => (await stream.RangeAsync())[0].Value!);
            yield return ("job", async () => await queue.EnqueueAsync(value), () => ReceiveAsync(queue));
            yield return ("cache", async () => await cache.SetAsync(key, value), async () => await cache.GetOrCreateAsync<T>(key, Miss));
            yield return ("grain state", () => _states.WriteAsync(key, value), () => _states.ReadAsync<T>(key));

            ITopic<T> topic = host.Grid.GetTopic<T>(key);
            T received = default!;
            yield return ("topic", PublishAsync, () => Task.FromResult(received));

            // An event's own class needs a codec.
            ReadOnlyMemory<byte> payload = default;
            if (hasCodec)
            {
                yield return ("event", () => Task.FromResult(payload = _events.Serialize(new Coded.Record<T>(value, 0))),
                    () => Task.FromResult(_events.Deserialize<Coded.Record<T>>(payload).Value));
            }

            static ValueTask<T> Miss(CancellationToken _) => throw new InvalidOperationException("The entry is a miss.");

            Task SetAsync(IGridTransaction transaction)
            {
                transaction.Set(entries, key, value);
                return Task.CompletedTask;
            }

            async Task PublishAsync()
            {
                await using ITopicSubscription<T> subscription = await topic.SubscribeAsync();
                await topic.PublishAsync(value);
                if (host.Outcomes.IsEmpty)
                    received = (await subscription.FirstAsync()).Value!;
            }
        }

        private static async Task<T> ReceiveAsync<T>(WorkQueue<T> queue)
        {
            TaskCompletionSource<T> received = new(TaskCreationOptions.RunContinuationsAsynchronously);
            using CancellationTokenSource stop = new();
            Task worker = queue.RunWorkerAsync((job, _) => Task.FromResult(received.TrySetResult(job.Value)), stoppingToken: stop.Token);
            try
            {
                return await received.Task.WaitAsync(Until.Limit);
            }
            finally
            {
                await stop.CancelAsync();
                await worker;
            }
        }
    }
}

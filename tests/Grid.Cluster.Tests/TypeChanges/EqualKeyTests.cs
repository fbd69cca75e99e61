using System.Text;
using CsCheck;
using Grid.Client;
using Grid.Client.Keyspaces;
using Grid.Client.Routing;
using Grid.Formats.Operations;
using Grid.Silo;
using Grid.Testing;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace Grid.Cluster.Tests.TypeChanges;

/// <summary>Tests that equal keys address one entry in a keyspace with normalized keys.</summary>
public sealed class EqualKeyTests : IAsyncDisposable
{
    private static readonly KeyspaceOptions Normalized = new() { KeyEncoding = KeyEncoding.Normalized };
    private static readonly DateTime Day = new(2027, 1, 2, 0, 0, 0, DateTimeKind.Unspecified);
    private static readonly DateTime LocalDay = DateTime.SpecifyKind(Day, DateTimeKind.Local);

    private readonly ObservedGrid _observed = new(isStrict: false);

    private IGrid Grid => _observed.Grid;

    public ValueTask DisposeAsync() => _observed.DisposeAsync();

    [Fact]
    public void Keys_have_equal_bytes_exactly_if_they_are_equal()
    {
        Gen<string> texts = Gen.Select(OneOf("", "a", "b"), Gen.Bool, static (text, isCopy) => isCopy ? new string(text) : text);
        Gen<DateTime> days = Gen.Select(
            Gen.Int[0, 1], Gen.Enum<DateTimeKind>(), static (ticks, kind) => DateTime.SpecifyKind(Day.AddTicks(ticks), kind));
        Gen<DateTimeOffset> times = Gen.Select(
            Gen.Int[0, 1], Gen.Int[-1, 1], static (hours, zone) => new DateTimeOffset(Day.AddHours(hours), TimeSpan.FromHours(zone)));
        Gen<decimal> prices = OneOf(0m, 0.00m, decimal.Negate(0.0m), 1m, 1.0m, 1.000m, 10m, 10.0m, 0.1m, 0.10m, -1.0m, -1m);
        Gen<double> doubles = OneOf(0.0, -0.0, double.NaN, BitConverter.Int64BitsToDouble(0x7FF8000000000001), 1.5, double.Epsilon);
        Gen<Sku> skus = Gen.Select(texts, Gen.Int[0, 1], static (store, product) => new Sku(store, product));

        Check(Gen.Select(texts, texts, texts));
        Check(Gen.Select(texts, texts, Tuple.Create));
        Check(Gen.Select(texts, Gen.Select(texts, days), static (text, pair) => (text, pair)));
        Check(days);
        Check(times);
        Check(prices);
        Check(doubles);
        Check(doubles.Select(static number => (float)number));
        Check(Gen.Select(skus, doubles));
        Check(Gen.Select(skus, days, prices.Nullable(), static (sku, day, price) => new Booking(sku, day, price)));
        Check(Gen.Select(texts, texts, times, static (from, to, at) => new Route(from, to, at)));
        Check(Gen.Select(texts, texts, static (issuer, holder) => new Ticket(issuer, holder)));
        Check(times.Select(static at => new ExactTime(at)));
        Check(Gen.Select(texts, OneOf(null, "", "red"), Gen.Int[0, 1], static (at, color, size) => new ColoredSku(at, 7, color, size)));
        Gen<Route?> routes = OneOf<Route?>(null, new("a", "b", default));
        Check(Gen.Select(OneOf(null, "", "new"), routes, static (state, way) => new Parcel { State = state, Way = way }));
    }

    [Fact]
    public async Task Every_kind_of_call_uses_the_same_entry()
    {
        IKeyspace<(DateTime, decimal), decimal> sums = Open<(DateTime, decimal), decimal>("sums");
        (DateTime, decimal) key = (Day, 1.50m), other = (LocalDay, 1.500m);
        GridBatch batch = new();
        batch.Set(sums, key, 1m);
        await batch.ExecuteAsync();
        await Grid.RunTransactionAsync(async tx => tx.Set(sums, key, (await tx.GetAsync(sums, other)).Value + 1));
        await sums.UpdateAsync(other, static old => old.Value + 1);
        Assert.Equal(4m, await sums.IncrementAsync(other, 1m));
        Assert.False((await sums.SetAsync(other, 0m, SetOptions.IfAbsent)).Applied);
        Assert.All(await sums.GetManyAsync([key, other]), static sum => Assert.Equal(4m, sum.Value));
        Assert.All(await sums.GetManyAtomicAsync([key, other]), static sum => Assert.Equal(4m, sum.Value));
        Assert.Equal(key, (await sums.ScanAsync().SingleAsync()).Key);
    }

    [Fact]
    public async Task A_harmless_change_of_the_type_finds_the_entry()
    {
        await Open<Sku, int>("stock").SetAsync(new("north", 7), 12);

        await ExpectAsync(new LabeledSku("north", 7));
        await ExpectAsync(new GeneratedSku("north", 7));
        await ExpectAsync(new ReorderedSku(7, "north"));
        await ExpectAsync(new RenamedSku("north", 7));
        await ExpectAsync(new ColoredSku("north", 7));

        async Task ExpectAsync<TKey>(TKey key)
            where TKey : notnull
        {
            IKeyspace<TKey, int> stock = Open<TKey, int>("stock");
            Assert.Equal(12, (await stock.GetAsync(key)).Value);
            Assert.Equal(key, (await stock.ScanAsync().SingleAsync()).Key);
        }
    }

    /// <summary>These bytes must never change.</summary>
    [Fact]
    public void The_bytes_have_only_the_members_that_identify_a_key()
    {
        Assert.Equal("""{}{"product":7,"store":"north"}""", TextOf(new LabeledSku("north", 7)));
        Assert.Equal("""{}{"color":"red","product":7,"size":0,"store":"north"}""", TextOf(new ColoredSku("north", 7, "red", Size: 0)));
        Assert.Equal("""{}{"item1":{"product":7,"store":"north"},"item2":1}""", TextOf((new GeneratedSku("north", 7), 1)));
        Assert.Equal(
            """{}{"day":"2027-01-02T00:00:00Z","item":{"product":7,"store":"a"},"price":1.5}""",
            TextOf(new Booking(new("a", 7), Day, 1.50m)));
        Assert.Equal("2041076164614107616461E0", Convert.ToHexString(Open<(string, string), int>("keys").EncodeKey(("ada", "ada")).Span));

        string TextOf<TKey>(TKey key)
            where TKey : notnull => Encoding.UTF8.GetString(Open<TKey, int>("keys").EncodeKey(key).Span);
    }

    [Fact]
    public void Keys_that_share_a_nested_object_are_spread_over_the_shards()
    {
        IKeyspace<(Sku, int), int> bins = Open<(Sku, int), int>("bins");
        IEnumerable<GridKey> keys = Enumerable.Range(0, 100).Select(bin => bins.EncodeKey((new("north", 7), bin)));

        Assert.Equal(4, keys.DistinctBy(static key => KeyspaceRouting.Initial.ShardOf("bins", key.Span, shardCount: 4)).Count());
    }

    [Fact]
    public async Task A_query_returns_the_keys()
    {
        IKeyspace<GeneratedSku, Sku> stock = Open<GeneratedSku, Sku>("stock");
        await stock.SetAsync(new("north", 7), new("south", 8));

        Assert.Equal([new("north", 7)], await stock.Query().WithKeys().Select(static entry => entry.Key).ToListAsync());
    }

    [Fact]
    public void Another_serializer_is_refused() => Assert.Throws<ArgumentException>(
        () => Grid.GetKeyspace<Sku, int>("stock", Normalized with { Serializer = GridJsonSerializer.Instance }));

    [Fact]
    public async Task A_keyspace_with_a_backing_store_refuses_normalized_keys()
    {
        await using ServiceProvider services = new ServiceCollection()
            .AddGridBackingStore<GeneratedSku, int, Products>("stock", static options => options.Mode = BackingStoreMode.ReadOnly)
            .AddInProcessGrid()
            .BuildServiceProvider();
        IKeyspace<GeneratedSku, int> stock = services.GetRequiredService<IGrid>().GetKeyspace<GeneratedSku, int>("stock", Normalized);

        await Assert.ThrowsAsync<NotSupportedException>(() => stock.MigrateKeysAsync().AsTask());
        await Assert.ThrowsAsync<GridSerializationException>(() => stock.GetAsync(new("north", 7)).AsTask());
    }

    private static Gen<T> OneOf<T>(params T[] values) => Gen.Int[0, values.Length - 1].Select(index => values[index]);

    private IKeyspace<TKey, TValue> Open<TKey, TValue>(string name)
        where TKey : notnull => Grid.GetKeyspace<TKey, TValue>(name, Normalized);

    private void Check<TKey>(Gen<TKey> keys)
        where TKey : notnull
    {
        IKeyspace<TKey, int> keyspace = Open<TKey, int>("keys");
        Gen<(TKey, TKey)> pairs = Gen.Select(keys, keys);
        PCG random = new(1, 111);
        int equal = 0;
        for (int i = 0; i < 5000; i++)
        {
            (TKey one, TKey other) = pairs.Generate(random, null, out _);
            bool isSame = keyspace.EncodeKey(one).Equals(keyspace.EncodeKey(other));
            Assert.True(one.Equals(other) == isSame, $"{typeof(TKey)}: {one} and {other}");
            Assert.Equal(one, Keyspace.Of(keyspace.Bytes).KeyFormOf<TKey>().Read(keyspace.EncodeKey(one).Span));
            equal += isSame ? 1 : 0;
        }

        Assert.InRange(equal, 10, 4000);
    }

    private sealed class Products : IBackingStore<GeneratedSku, int>
    {
        public Task<IReadOnlyDictionary<GeneratedSku, int>> LoadAsync(
            IReadOnlyList<GeneratedSku> keys, CancellationToken cancellationToken) =>
            Task.FromResult<IReadOnlyDictionary<GeneratedSku, int>>(keys.ToDictionary(static key => key, static key => key.Product));
    }
}

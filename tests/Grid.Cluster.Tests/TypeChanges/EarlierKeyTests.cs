using Grid.Client;
using Xunit;

namespace Grid.Cluster.Tests.TypeChanges;

/// <summary>Tests keyspaces that have the keys of version 0.6.0.</summary>
public sealed class EarlierKeyTests : IAsyncDisposable
{
    private static readonly KeyspaceOptions Earlier = new() { KeyEncoding = KeyEncoding.Serialized };
    private static readonly KeyspaceOptions Normalized = new() { KeyEncoding = KeyEncoding.Normalized };
    private static readonly DateTime Day = new(2027, 1, 2, 0, 0, 0, DateTimeKind.Unspecified);

    private readonly ObservedGrid _observed = new(isStrict: false);

    private IGrid Grid => _observed.Grid;

    public ValueTask DisposeAsync() => _observed.DisposeAsync();

    /// <summary>The bytes were recorded with the encoder of version 0.6.0, and must never change.</summary>
    [Fact]
    public async Task Each_kind_of_key_keeps_its_bytes_or_needs_a_declaration()
    {
        await ExpectAsync("ada", "616461");
        await ExpectAsync(-7, "2D37");
        await ExpectAsync(7L, "37");
        await ExpectAsync(
            new Guid("01234567-89ab-cdef-0123-456789abcdef"),
            "30313233343536372D383961622D636465662D303132332D343536373839616263646566");
        await ExpectAsync(new byte[] { 1, 2 }, "0102");
        await ExpectAsync(true, "0003");
        await ExpectAsync(DayOfWeek.Friday, "0015");
        await ExpectAsync(7UL, "000F");
        await ExpectAsync(new DateOnly(2027, 1, 2), "608E4A0B00");
        await ExpectAsync(TimeSpan.FromHours(1), "800068C46108000000");
        await ExpectAsync(DateTime.SpecifyKind(Day, DateTimeKind.Utc), "80008028586368DF48", isRefused: true);
        await ExpectAsync(new DateTimeOffset(Day, TimeSpan.Zero), "2080008028586368DF08810000000000000000E0", isRefused: true);
        await ExpectAsync(1.5m, "402100000100000000000F00000000000000", isRefused: true);
        await ExpectAsync(1.5, "80000000000000F83F", isRefused: true);
        await ExpectAsync(("ada", 7), "204107616461011DE0");
        await ExpectAsync(("ada", "bob"), "2041076164614107626F62E0", isRefused: true);
        await ExpectAsync(new Sku("north", 7), "7B2273746F7265223A226E6F727468222C2270726F64756374223A377D");
        await ExpectAsync(
            (new Sku("north", 7), 1),
            "7B226974656D31223A7B2273746F7265223A226E6F727468222C2270726F64756374223A377D2C226974656D32223A317D");
        await ExpectAsync(new Ticket("ada", "bob"), "2040076164614107626F62E0", isRefused: true);
        await ExpectAsync(Day, "80008028586368DF08", isRefused: true);
        await ExpectAsync(new DateTimeOffset(Day, TimeSpan.FromHours(2)), "2080008028586368DF088100D088C310000000E0", isRefused: true);
        await ExpectAsync(1.50m, "402100000200000000009600000000000000", isRefused: true);
        await ExpectAsync(-0.0, "800000000000000080", isRefused: true);
        await ExpectAsync(("ada", "ada"), "204107616461C105E0", isRefused: true);
        await ExpectAsync(new Ticket("ada", "ada"), "204007616461C105E0", isRefused: true);
        await ExpectAsync(
            new LabeledSku("north", 7),
            "7B2273746F7265223A226E6F727468222C2270726F64756374223A372C226C6162656C223A226E6F7274682F37227D",
            isRefused: true);
        await ExpectAsync(new GeneratedSku("north", 7), "20400B6E6F727468011DE8E0");
        await ExpectAsync(
            new Route("ada", "ada", new DateTimeOffset(Day, TimeSpan.Zero)),
            "204007616461C1052180008028586368DF08810000000000000000E0E8E0",
            isRefused: true);
        await ExpectAsync(
            new Booking(new("north", 7), Day, 1.50m),
            "7B226974656D223A7B2273746F7265223A226E6F727468222C2270726F64756374223A377D2C22646179223A22323032372D30312D3032" +
                "5430303A30303A3030222C227072696365223A312E35307D",
            isRefused: true);
    }

    [Fact]
    public void A_key_is_judged_by_its_runtime_type_and_its_serializer()
    {
        KeyspaceOptions json = new() { Serializer = GridJsonSerializer.Instance };
        Assert.NotEqual(Encode<object>("ada"), Encode<object>(7));
        Assert.Equal(Encode(("ada", "ada"), json), Encode(("ada", new string("ada")), json));

        Refuse<object>(1.5m, "trailing zeros");
        Refuse(Day, "Kind", json);
        Refuse<string[]>(["ada"], "one instance");
        Refuse<HashSet<int>>([1], "order");
        Refuse(new KeyPartTests.Owner(new("rex")), "derived type");
        Refuse(new KeyPartTests.TenantKey("north", 7), "Tenant is compared but not stored");

        GridKey Encode<TKey>(TKey key, KeyspaceOptions? options = null)
            where TKey : notnull => Grid.GetKeyspace<TKey, int>("keys", options).EncodeKey(key);

        void Refuse<TKey>(TKey key, string reason, KeyspaceOptions? options = null)
            where TKey : notnull =>
            Assert.Contains(reason, Assert.Throws<GridSerializationException>(() => Encode(key, options)).Message);
    }

    [Fact]
    public async Task A_migration_keeps_expiries_and_never_overwrites_an_entry()
    {
        IKeyspace<decimal, int> earlier = Grid.GetKeyspace<decimal, int>("prices", Earlier);
        await earlier.SetManyAsync([new(1.5m, 1), new(1.50m, 2), new(3m, 3)]);
        await earlier.SetAsync(2.50m, 4, TimeSpan.FromHours(1));
        await Grid.GetKeyspace<string, int>("prices").SetAsync("0.10", 5);
        IKeyspace<decimal, int> prices = Grid.GetKeyspace<decimal, int>("prices", Normalized);

        KeyMigrationResult first = await prices.MigrateKeysAsync();
        Assert.Equal((1, 1), (first.Moved, first.Unrecognized));
        Assert.Equal(2, (await earlier.GetAsync(1.50m)).Value);
        Assert.True(await prices.Bytes.DeleteAsync(Assert.Single(first.Duplicates).Span));
        Assert.Empty((await prices.MigrateKeysAsync()).Duplicates);

        Assert.Equal([1, 4, 3], (await prices.GetManyAsync([1.500m, 2.500m, 3.0m])).Select(static price => price.Value));
        Assert.NotNull((await prices.GetEntryAsync(2.5m)).ExpiresAt);
        Assert.True(await Grid.GetKeyspace<string, int>("prices").ExistsAsync("0.10"));
    }

    [Fact]
    public async Task An_interrupted_migration_of_the_format_can_be_repeated()
    {
        await Grid.GetKeyspace<GeneratedSku, int>("stock", Earlier)
            .SetManyAsync([.. Enumerable.Range(0, 500).Select(static i => KeyValuePair.Create(new GeneratedSku("north", i), i))]);
        await Grid.GetKeyspace<Sku, int>("stock", Normalized)
            .SetManyAsync([.. Enumerable.Range(500, 500).Select(static i => KeyValuePair.Create(new Sku("north", i), i))]);

        Assert.Equal(500, (await Grid.GetKeyspace<GeneratedSku, int>("stock", Normalized).MigrateKeysAsync()).Moved);

        Sku[] keys = [.. Enumerable.Range(0, 1000).Select(static i => new Sku("north", i))];
        GridValue<int>[] values = await Grid.GetKeyspace<Sku, int>("stock", Normalized).GetManyAsync(keys);
        Assert.Equal(Enumerable.Range(0, 1000), values.Select(static value => value.OrElse(-1)));
    }

    private async Task ExpectAsync<TKey>(TKey key, string recorded, bool isRefused = false)
        where TKey : notnull
    {
        string name = $"keys-{Guid.NewGuid()}";
        IKeyspace<byte[], int> stored = Grid.GetKeyspace<byte[], int>(name);
        IKeyspace<TKey, int> typed = Grid.GetKeyspace<TKey, int>(name);
        await stored.SetAsync(Convert.FromHexString(recorded), 1);

        if (isRefused)
        {
            Exception refusal = await Assert.ThrowsAsync<GridSerializationException>(() => typed.GetAsync(key).AsTask());
            Assert.Contains("KeyEncoding.Normalized", refusal.Message, StringComparison.Ordinal);
        }

        IKeyspace<TKey, int> writer = isRefused ? Grid.GetKeyspace<TKey, int>(name, Earlier) : typed;
        Assert.True((await writer.SetAsync(key, 2, SetOptions.IfPresent)).Applied, $"{key} was not found.");
        Assert.Equal(2, (await stored.GetAsync(Convert.FromHexString(recorded))).Value);
        Assert.Equal(2, (await Grid.GetKeyspace<TKey, int>(name, Earlier).GetAsync(key)).Value);
        Assert.Equal(key, (await typed.ScanAsync().SingleAsync()).Key);

        IKeyspace<TKey, int> normalized = Grid.GetKeyspace<TKey, int>(name, Normalized);
        Assert.Equal(0, (await normalized.MigrateKeysAsync()).Unrecognized);
        Assert.Equal(2, (await normalized.GetAsync(key)).Value);
    }
}

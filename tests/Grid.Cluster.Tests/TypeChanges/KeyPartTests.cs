using System.Collections.Immutable;
using System.Text.Json.Serialization;
using Grid.Client;
using Xunit;

namespace Grid.Cluster.Tests.TypeChanges;

/// <summary>Tests that each part of a normalized key is either stored in its normal form or refused.</summary>
public sealed class KeyPartTests : IAsyncDisposable
{
    private static readonly KeyspaceOptions Normalized = new() { KeyEncoding = KeyEncoding.Normalized };

    private readonly ObservedGrid _observed = new(isStrict: false);

    public ValueTask DisposeAsync() => _observed.DisposeAsync();

    [Fact]
    public void The_elements_of_lists_are_normalized()
    {
        Assert.Equal(Encode(new Sequence<decimal[]>([1.5m])), Encode(new Sequence<decimal[]>([1.50m])));
        Assert.Equal(Encode(new Sequence<List<decimal>>([1.5m])), Encode(new Sequence<List<decimal>>([1.50m])));
        Assert.Equal(Encode(new Sequence<ImmutableArray<decimal>>([1.5m])), Encode(new Sequence<ImmutableArray<decimal>>([1.50m])));
        Assert.NotEqual(Encode(new Sequence<decimal[]>([1.50m, 2m])), Encode(new Sequence<decimal[]>([2m, 1.50m])));
        Assert.Equal(Encode<Sku[]>([new("north", 7)]), Encode<LabeledSku[]>([new("north", 7)]));
    }

    [Fact]
    public void The_equality_of_one_member_does_not_affect_the_others()
    {
        ExactTime time = new(new DateTimeOffset(2027, 1, 2, 0, 0, 0, TimeSpan.FromHours(2)));
        Price shared = new() { Amount = 1m };

        Assert.Equal(Encode((time, 1.5m)), Encode((time, 1.50m)));
        Assert.NotEqual(Encode((time, 1.50m)), Encode((new ExactTime(time.At.ToUniversalTime()), 1.50m)));
        Assert.Equal(Encode((shared, 1.5m)), Encode((shared, 1.50m)));
        Assert.Equal(Encode(shared), Encode(new Price { Amount = 1.0m }));
    }

    [Fact]
    public void A_cached_property_does_not_change_the_bytes() =>
        Assert.Equal(Encode(new Sku("north", 7)), Encode(new CachingSku("north", 7)));

    [Fact]
    public void A_key_whose_bytes_would_not_identify_it_is_refused()
    {
        Refuse(new Sequence<HashSet<decimal>>([1m, 2m]), "sort it");
        Refuse(new Owner(new Dog("rex", 1)), "JsonDerivedType");
        Refuse<Pet>(new Dog("rex", 1), "share an entry");
        Refuse(new TenantKey("north", 7), "not stored");
        Refuse(new InitializedSku("north", 7), "not stored");
        Refuse(new Sku("\ud83d", 7), "surrogate");
        Refuse(("a\ude00", 7), "surrogate");
        Assert.NotEqual(Encode(new Sku("\ud83d\ude00", 7)), Encode(new Sku("\ud83d\ude01", 7)));

        void Refuse<TKey>(TKey key, string reason)
            where TKey : notnull =>
            Assert.Contains(reason, Assert.Throws<GridSerializationException>(() => Encode(key)).Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_refused_key_does_not_change_the_next_key()
    {
        GridKey before = Encode(new Sku("north", 7));

        Assert.Throws<GridSerializationException>(() => Encode(new Owner(new Dog("rex", 1))));

        Assert.Equal(before, Encode(new Sku("north", 7)));
    }

    [Fact]
    public void A_null_key_is_refused() => Assert.Throws<ArgumentNullException>(() => Encode<Sku>(null!));

    [Fact]
    public async Task A_migration_moves_nothing_if_a_key_is_refused()
    {
        IKeyspace<Owner, int> earlier = _observed.Grid.GetKeyspace<Owner, int>("owners", new() { KeyEncoding = KeyEncoding.Serialized });
        Owner[] owners = [.. Enumerable.Range(0, 200).Select(static i => new Owner(i == 100 ? new Dog("rex", 1) : new Pet($"pet{i}")))];
        await earlier.SetManyAsync([.. owners.Select(static owner => KeyValuePair.Create(owner, 1))]);

        await Assert.ThrowsAsync<GridSerializationException>(
            () => _observed.Grid.GetKeyspace<Owner, int>("owners", Normalized).MigrateKeysAsync().AsTask());

        Assert.All(await earlier.GetManyAsync(owners), static value => Assert.True(value.Found));
    }

    private GridKey Encode<TKey>(TKey key)
        where TKey : notnull => _observed.Grid.GetKeyspace<TKey, int>("keys", Normalized).EncodeKey(key);

    internal sealed record Sequence<T>(T Items)
        where T : IEnumerable<decimal>
    {
        public bool Equals(Sequence<T>? other) => other is not null && Items.SequenceEqual(other.Items);

        public override int GetHashCode() => Items.Count();
    }

    internal sealed class Price
    {
        public decimal Amount { get; init; }
    }

    internal sealed record CachingSku(string Store, int Product)
    {
        [JsonIgnore]
        private readonly string _label = $"{Store}/{Product}";

        public string Label => _label;
    }

#pragma warning disable ORLEANS0004 // The missing [Id] is the mistake under test.
    [GenerateSerializer]
    internal sealed record InitializedSku(string Store, int Product)
    {
        public string Label { get; } = $"{Store}/{Product}";
    }
#pragma warning restore ORLEANS0004

    internal sealed record TenantKey([property: JsonIgnore] string Tenant, int Number);

    [GenerateSerializer]
    internal record Pet(string Name);

    [GenerateSerializer]
    internal sealed record Dog(string Name, int Chip) : Pet(Name);

    [GenerateSerializer]
    internal sealed record Owner(Pet Pet);
}

using System.Text.Json;
using System.Text.Json.Serialization;
using Grid.Client;
using Grid.Testing;
using Xunit;

namespace Grid.Cluster.Tests.Queries;

[Flags]
internal enum Extras
{
    None = 0,
    Wrapped = 1,
    Insured = 2,
}

internal readonly record struct CustomerId(int Value);

[JsonConverter(typeof(Converter))]
internal readonly record struct Sku(string Value)
{
    private sealed class Converter : JsonConverter<Sku>
    {
        public override Sku Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) => new(reader.GetString()!);

        public override void Write(Utf8JsonWriter writer, Sku value, JsonSerializerOptions options) => writer.WriteStringValue(value.Value);
    }
}

internal sealed record Line(string Product, int Quantity, decimal Price, string[] Labels);

[JsonDerivedType(typeof(Card), "card"), JsonDerivedType(typeof(Invoice), "invoice")]
internal abstract record Payment(decimal Fee);

internal sealed record Card(decimal Fee, string Brand) : Payment(Fee);

internal sealed record Invoice(decimal Fee, int Days) : Payment(Fee);

/// <summary>An order of a small shop, with the kinds of members that applications have.</summary>
internal sealed record Sale(int Id, string Customer, string? Note, decimal Total, decimal? Discount, int Quantity, float Rating, bool IsGift)
{
    public required OrderState State { get; init; }

    public Extras Extras { get; init; }

    public bool? IsVerified { get; init; }

    public DateTime Placed { get; init; }

    public DateTime? Shipped { get; init; }

    public DateTimeOffset Due { get; init; }

    public DateOnly Day { get; init; }

    public TimeSpan Wait { get; init; }

    public Address Address { get; init; } = new("Oslo", 1);

    public CustomerId Buyer { get; init; }

    public Sku Sku { get; init; }

    public Payment Payment { get; init; } = new Invoice(0, 30);

    public List<Line> Lines { get; init; } = [];

    public string[] Tags { get; init; } = [];

    public Dictionary<string, int> Stock { get; init; } = [];

    public Uri? Link { get; init; }

    public bool IsLarge => Total > 100;
}

/// <summary>The same sales in a keyspace without indexes and in one with them.</summary>
public sealed class Shop : IAsyncLifetime
{
    internal static readonly DateTime Start = new(2026, 1, 25, 0, 0, 0, DateTimeKind.Utc);

    private readonly InProcessGrid _grid = new(
        configure: static options => options.ShardCount = 2, configureClient: static client => client.Timeout = Until.Limit);

    internal List<Sale> Sales { get; } = [];

    internal IKeyspace<int, Sale> Plain => _grid.GetKeyspace<int, Sale>("plain");

    internal IKeyspace<int, Sale> Indexed => _grid.GetKeyspace<int, Sale>("indexed");

    public async ValueTask InitializeAsync()
    {
        Orders random = new(seed: 5);
        Sales.AddRange(Enumerable.Range(0, 200).Select(id => Next(random, id)));
        await Indexed.CreateIndexAsync(s => s.Lines.Select(line => line.Product));
        await Indexed.CreateIndexAsync(s => new { s.State, Quantities = s.Lines.Select(line => line.Quantity) });
        foreach (IKeyspace<int, Sale> keyspace in (IKeyspace<int, Sale>[])[Plain, Indexed])
            await keyspace.SetManyAsync([.. Sales.Select(static sale => KeyValuePair.Create(sale.Id, sale))]);
        await Indexed.CreateIndexAsync(s => s.Lines.SelectMany(line => line.Labels));
        await Indexed.CreateIndexAsync(s => s.Customer.ToUpperInvariant());
        await Indexed.CreateIndexAsync(s => new { s.Customer, s.Placed });
        await Indexed.CreateIndexAsync(s => s.Placed.Date);
        await Indexed.CreateIndexAsync(s => s.Id);
        await Indexed.CreateIndexAsync(s => s.IsGift);
        await Indexed.CreateIndexAsync(s => s.Buyer);
        await Indexed.CreateIndexAsync(s => s.Sku);
        await Indexed.CreateIndexAsync(s => s.Stock.Keys);
    }

    public ValueTask DisposeAsync() => _grid.DisposeAsync();

    private static T[] Some<T>(Orders random, Func<T> next) => [.. Enumerable.Range(0, random.Random.Next(4)).Select(_ => next())];

    private static Sale Next(Orders random, int id) => new(
        id,
        random.Pick("ada", "Ada", "adam", "bob", "Émile", "\U0001F600da"),
        random.Pick(null, "", " \t", " rush "),
        random.Pick(0.25m, 10.5m, 11.5m, 60m, 250m, -3.75m),
        random.Pick<decimal?>(null, 0, 20),
        random.Random.Next(-2, 9),
        random.Pick(0.1f, 4.7f, 5f),
        random.Pick(true, true, false))
    {
        State = random.Pick(Enum.GetValues<OrderState>()),
        Extras = (Extras)random.Random.Next(4),
        IsVerified = random.Pick<bool?>(null, true, false),
        Placed = Start.AddMinutes(random.Random.Next(20_000)),
        Shipped = random.Pick<DateTime?>(null, Start.AddDays(3), Start.AddDays(9)),
        Due = new DateTimeOffset(Start.AddHours(random.Random.Next(48))).ToOffset(TimeSpan.FromHours(random.Pick(-5, 0, 9))),
        Day = DateOnly.FromDateTime(Start).AddDays(random.Random.Next(14)),
        Wait = TimeSpan.FromMinutes(random.Pick(-90, 0, 61, 4000)),
        Address = new Address(random.Pick("Oslo", "Bergen", null), random.Pick(1, 2)),
        Buyer = new CustomerId(random.Random.Next(5)),
        Sku = new Sku(random.Pick("s1", "S1", "s2")),
        Payment = random.Pick<Payment>(new Card(1, "visa"), new Card(2, "amex"), new Invoice(0, 14)),
        Lines = [.. Some(random, () => new Line(random.Pick("tea", "cup", "pot", "jam"), random.Random.Next(
            1, 20), random.Pick(2.5m, 4m), Some(random, () => random.Pick("new", "eco", "sale"))))],
        Tags = Some(random, () => random.Pick("gift", "GIFT", "bulk")),
        Stock = random.Pick<Dictionary<string, int>>([], new() { ["m"] = 1, ["M"] = 50 }, new() { ["M"] = 7, ["m"] = 2, ["L\""] = 1 }),
    };
}

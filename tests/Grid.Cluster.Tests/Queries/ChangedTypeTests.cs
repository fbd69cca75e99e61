using System.Linq.Expressions;
using System.Text.Json.Serialization;
using Grid.Client;
using Grid.OrleansProviders;
using Grid.Testing;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Providers;
using Orleans.Serialization;
using Orleans.Serialization.Serializers;
using Orleans.Storage;
using Xunit;

namespace Grid.Cluster.Tests.Queries;

/// <summary>Tests queries on entries that another version of a type, another time zone or another serializer wrote.</summary>
public sealed class ChangedTypeTests : IDisposable
{
    private readonly InProcessGrid _grid = new(
        configure: static options => options.ShardCount = 1, configureClient: static client => client.Timeout = Until.Limit);

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public void Dispose() => _grid.Dispose();

    [Fact]
    public async Task A_constructor_default_applies_to_old_entries_and_an_outdated_index_is_used_only_where_it_is_right()
    {
        IKeyspace<int, User> users = await StoreAsync("""{"name":"old"}""", """{"name":"new","currency":"NOK"}""");
        await _grid.GetKeyspace<int, OldUser>("users").CreateIndexAsync(u => u.Currency, cancellationToken: Token);
        await ExpectAsync("EUR", "old", index: null);
        await ExpectAsync("NOK", "new", "currency");
        await users.CreateIndexAsync(u => u.Currency, cancellationToken: Token);
        await ExpectAsync("EUR", "old", "currency");

        await _grid.GetKeyspace<int, OldUser>("users").CreateIndexAsync(u => u.Currency, cancellationToken: Token);
        await users.SetAsync(0, new User("rewritten"), cancellationToken: Token);
        await ExpectAsync("EUR", "rewritten", "currency");

        async Task ExpectAsync(string currency, string name, string? index)
        {
            GridQuery<int, User> query = users.Query().Where(u => u.Currency == currency);
            Assert.Equal((name, index), ((await query.SingleAsync(Token)).Name, (await query.ExplainAsync(Token)).Index));
        }
    }

    [Fact]
    public async Task A_default_that_is_not_constant_fails_a_query_only_while_an_entry_needs_it()
    {
        IKeyspace<int, User> users = await StoreAsync("""{"name":"old","town":"Oslo"}""");
        await users.CreateIndexAsync(u => u.Joined, cancellationToken: Token);
        Expression<Func<User, bool>>[] predicates = [u => u.Joined > DateTime.UnixEpoch, u => u.Display == "OLD", u => u.City == "Oslo"];
        foreach (Expression<Func<User, bool>> predicate in predicates)
            Assert.Contains("key '0': it lacks",
                (await Assert.ThrowsAsync<GridCommandException>(async () => await users.Query().CountAsync(predicate, Token))).Message);
        Assert.Equal("OLD", await users.Query().Select(u => u.Display).SingleAsync(Token));

        await users.SetAsync(0, await users.Query().SingleAsync(Token), cancellationToken: Token);
        foreach (Expression<Func<User, bool>> predicate in predicates)
            Assert.Equal(1, await users.Query().CountAsync(predicate, Token));
    }

    [Fact]
    public async Task Local_times_of_several_zones_sort_as_they_are_read()
    {
        IKeyspace<int, User> users = await StoreAsync(
            """{"name":"second","joined":"2026-01-01T09:00:00+00:00"}""", """{"name":"first","joined":"2026-01-01T10:00:00+02:00"}""");
        Assert.Equal(["first", "second"], await users.Query().OrderBy(u => u.Joined).Select(u => u.Name).ToListAsync(Token));
    }

    [Fact]
    public async Task Grain_state_is_queried_by_the_rules_of_its_serializer()
    {
        ServiceCollection services = new();
        services.AddSerializer().AddSingleton<IGrid>(_grid).AddSingleton<OrleansJsonSerializer>();
        services.AddKeyedSingleton<IGrainStorage>(ProviderConstants.DEFAULT_STORAGE_PROVIDER_NAME, (provider, _) => new GridGrainStorage(
            _grid,
            _grid.GetKeyspace<byte[], byte[]>("grains"),
            new JsonGrainStorageSerializer(provider.GetRequiredService<OrleansJsonSerializer>()),
            provider.GetRequiredService<IActivatorProvider>()));
        await using ServiceProvider provider = services.BuildServiceProvider();
        Line shared = new("tea", 2, 4, ["eco"]);
        Cart cart = new() { Renamed = 1, NotRenamed = 1, Level = Level.High, Favorite = shared, Lines = { shared }, Stock = { ["k"] = 1 } };
        await provider.GetRequiredKeyedService<IGrainStorage>(ProviderConstants.DEFAULT_STORAGE_PROVIDER_NAME)
            .WriteStateAsync("cart", GrainId.Create("cart", "1"), new GrainState<Cart>(cart));
        GrainStates<Cart> carts = new(provider, "cart");
        Assert.Equal("lines[].product", (await carts.CreateIndexAsync(c => c.Lines.Select(line => line.Product), Token)).Name);

        Expression<Func<Cart, bool>>[] predicates =
        [
            c => c.Renamed == 1, c => c.NotRenamed == 1, c => c.Level == Level.High, c => c.Omitted == 5, c =>
                c.Zero == 0, c => c.Stock.Count == 1,
            c => c.Stock["k"] == 1, c => c.Favorite!.Quantity == 2, c =>
                c.Lines.Any(line => line.Product == "tea" && line.Labels.Contains("eco")),
            c => c.Lines[0].Labels[0] == "eco", c => c.Wait > TimeSpan.FromDays(1), c => c.Day.Year == 2026,
        ];
        foreach (Expression<Func<Cart, bool>> predicate in predicates)
            Assert.True(await carts.Query().AnyAsync(predicate, Token), $"{predicate}");

        // Deserialization appends the stored elements to the initial one.
        Assert.Throws<NotSupportedException>(() => carts.Query().Where(c => c.Seeded.Count == 2));
    }

    private async Task<IKeyspace<int, User>> StoreAsync(params string[] values)
    {
        for (int key = 0; key < values.Length; key++)
            await _grid.GetKeyspace<int, string>("users").SetAsync(key, values[key], cancellationToken: Token);
        return _grid.GetKeyspace<int, User>("users");
    }

    private sealed record OldUser(string Name, string? Currency);

    private sealed record User(string Name, string Currency = "EUR")
    {
        public DateTime Joined { get; init; } = DateTime.UtcNow;

        public string? Display { get; init; } = Name?.ToUpperInvariant();

        public string? City { get; set; }

        public string Town
        {
            set => City = value;
        }
    }

    private sealed class Cart
    {
        [Newtonsoft.Json.JsonProperty("r")]
        public int Renamed { get; set; }

        [JsonPropertyName("n")]
        public int NotRenamed { get; set; }

        [Newtonsoft.Json.JsonConverter(typeof(Newtonsoft.Json.Converters.StringEnumConverter))]
        public Level? Level { get; set; }

        [System.ComponentModel.DefaultValue(5)]
        public int Omitted { get; set; } = 5;

        public int Zero { get; set; }

        public TimeSpan Wait { get; set; } = TimeSpan.FromDays(2);

        public DateOnly Day { get; set; } = new(2026, 1, 1);

        public Line? Favorite { get; set; }

        public List<Line> Lines { get; } = [];

        public List<int> Seeded { get; set; } = [1];

        public Dictionary<string, int> Stock { get; set; } = [];
    }
}

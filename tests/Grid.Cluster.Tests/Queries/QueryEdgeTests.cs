using System.Linq.Expressions;
using Grid.Client;
using Grid.Formats.Binary;
using Grid.Formats.Queries;
using Grid.Testing;
using Xunit;

// The queries are written as users write them.
#pragma warning disable CA1822, CA1862

namespace Grid.Cluster.Tests.Queries;

/// <summary>Compares queries with LINQ to Objects on extreme values and on members with logic, and tests the limits of a query.</summary>
public sealed class QueryEdgeTests : IDisposable
{
    private static readonly DateTime Leap = new(2024, 2, 29, 23, 59, 59, DateTimeKind.Utc);

    private static readonly Row[] Rows =
    [
        new(0, int.MinValue, null, ulong.MaxValue, 2.5, 0.1f, 2.5m, "\uFF21", Leap, new(Leap.Ticks, TimeSpan.FromHours(-11))),
        new(1, int.MaxValue, 0, 0, -0.0, 16_777_216f, -0.005m, "\U0001F600", Leap.AddDays(1), new(Leap.Ticks, TimeSpan.FromHours(14))),
        new(2, -7, -1, 1UL << 63, 1e300, -1.5f, 1.00m, "a\"\\\0\u0001", DateTime.MinValue, DateTimeOffset.UnixEpoch),
        new(3, 7, 7, 7, 0.1 + 0.2, 0.3f, 1m, "", new DateTime(Leap.Ticks), new(Leap)),
        new(4, 0, null, 1, -3.5, float.MaxValue, 0.3m, "stra\u00DFe", Leap.ToLocalTime(), new(Leap.AddHours(11))),
    ];

    private readonly InProcessGrid _grid = new(
        configure: static options => options.ShardCount = 2, configureClient: static client => client.Timeout = Until.Limit);

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public void Dispose() => _grid.Dispose();

    [Fact]
    public async Task Extreme_values_are_filtered_as_LINQ_filters_them_with_and_without_indexes()
    {
        (IKeyspace<int, Row> plain, IKeyspace<int, Row> indexed) = (await StoreAsync("plain", Rows), await StoreAsync("indexed", Rows));
        await indexed.CreateIndexAsync(r => r.Maybe, cancellationToken: Token);
        await indexed.CreateIndexAsync(r => r.Real, cancellationToken: Token);
        await indexed.CreateIndexAsync(r => r.Text, cancellationToken: Token);
        int? none = null;
        Expression<Func<Row, bool>>[] predicates =
        [
            r => !(r.Maybe < 1), r => r.Maybe != r.Whole, r => r.Maybe >= none, r => r.Maybe + 1 == null, r => !(r.Maybe >= r.Whole),
            r => r.Whole + 1 < r.Whole, r => -r.Whole == r.Whole, r => (uint)r.Whole > 7, r => (short)r.Whole == -1, r => r.Whole % 4 == -3,
            r => (long)r.Large < 0, r => r.Large + 1 == 0, r => ~r.Large == 0, r => r.Large > 9e18, r => (int)r.Real == int.MaxValue,
            r => r.Real == 0, r => r.Real > 0.3, r => r.Real / r.Real != 1, r => !(r.Real / r.Real <= 1), r => 1 / r.Real < 0,
            r => r.Small == 0.1, r => r.Small > 0.3, r => r.Small + 1 == r.Small, r => r.Small * 2 > float.MaxValue, r => r.Whole == r.Small,
            r => (double)r.Money == r.Real, r => r.Money == 1, r => Math.Round(r.Money) == 2, r => Math.Round(r.Real) == -4,
            r => Math.Round(r.Money, 2, MidpointRounding.AwayFromZero) == -0.01m, r => Math.Ceiling(r.Real) == -3,
            r => r.Money / 3 * 3 == r.Money,
            r => string.CompareOrdinal(r.Text, "\U0001F600") > 0, r => r.Text.Length == 2, r => r.Text.EndsWith('\u0001'),
            r => r.Text.StartsWith("a\"\\\0", StringComparison.Ordinal), r => r.Text.ToUpperInvariant() == "STRA\u00DFE",
            r => r.Time == Leap, r => r.Time.AddYears(1).Day == 28, r => r.Instant == Leap.AddHours(11), r => r.Instant.Date == Leap.Date,
            r => r.Instant.UtcDateTime.Month == 3, r => r.Instant.DateTime == r.Time,
        ];
        List<string> wrong = [];
        foreach (Expression<Func<Row, bool>> predicate in predicates)
        {
            foreach (IKeyspace<int, Row> keyspace in (IKeyspace<int, Row>[])[plain, indexed])
            {
                List<int> found = await keyspace.Query().Where(predicate).Select(r => r.Id).ToListAsync(Token);
                if (!Rows.Where(predicate.Compile()).Select(static row => row.Id).SequenceEqual(found.Order()))
                    wrong.Add($"{predicate} in '{keyspace.Name}'");
            }
        }

        Assert.Empty(wrong);
        Assert.Equal(Rows.Min(r => r.Real / r.Real), await plain.Query().MinAsync(r => r.Real / r.Real, Token));
        Assert.Equal(Rows.Max(r => r.Real / r.Real), await plain.Query().MaxAsync(r => r.Real / r.Real, Token));
        await Assert.ThrowsAsync<InvalidOperationException>(async () => await plain.Query().Take(0).MaxAsync(r => r.Whole, Token));
        Assert.Throws<NotSupportedException>(() => plain.Query().Where(r => r.Money.GetHashCode() == 1));
        Assert.Throws<NotSupportedException>(() => plain.Query().OrderBy(r => Guid.NewGuid()));
        Assert.Throws<NotSupportedException>(() => plain.Query().Where(r => Random.Shared.NextDouble() < 0.1));
    }

    [Fact]
    public async Task A_member_that_is_not_read_as_it_was_written_is_refused()
    {
        // Grid refuses to write such a value, but another program can.
        await StoreAsync("accounts", ["""{"fee":{"gross":100},"doubled":2,"email":"ada@example.com","age":30}"""]);
        IKeyspace<int, Account> accounts = _grid.GetKeyspace<int, Account>("accounts");
        Assert.Throws<NotSupportedException>(() => accounts.Query().Where(a => a.Now > 0));
        Assert.Throws<NotSupportedException>(() => accounts.Query().Where(a => a.Doubled == 4));
        Assert.Throws<NotSupportedException>(() => accounts.Query().Where(a => a.Fee.Gross == 125));
        Assert.Equal(4, await accounts.Query().Select(a => a.Doubled).SingleAsync(Token));
        Assert.Equal(1, await accounts.Query().CountAsync(a => a.Email == "ada@example.com" && a.Age == 30, Token));
    }

    [Fact]
    public async Task A_projected_member_that_changes_its_value_is_refused()
    {
        GridQuery<int, Row> rows = (await StoreAsync("rows", Rows)).Query();
        Assert.Throws<NotSupportedException>(() => rows.Select(r => new Account { Doubled = r.Id }).Where(a => a.Doubled == 2));
        Assert.Throws<NotSupportedException>(() => rows.Select(r => new Clamped(r.Whole)).Where(c => c.Value == 0));
        Assert.Equal(1, await rows.Select(r => new Address(r.Text, r.Whole)).CountAsync(a => a.City == "", Token));
    }

    [Fact]
    public async Task Operators_after_any_projection_run_at_the_shards()
    {
        string[] names = ["ada", "Bob", "ADA", "cy", "bob"];
        IKeyspace<int, Payment> payments =
            await StoreAsync<Payment>("payments", [.. names.Select((name, i) => new Card(i, name)), new Invoice(9, 1)]);
        QueryResults<Card> cards = payments.Query().OrderBy(p => p.Fee).OfType<Card>();
        QueryResults<string> brands = cards.Select(c => new { Name = c.Brand }).Select(c => c.Name);
        StringComparer anyCase = StringComparer.OrdinalIgnoreCase;
        Assert.Equal(names, await brands.ToListAsync(Token));
        Assert.Equal(2, await payments.Query().WithKeys().Select(entry => entry.Key).CountAsync(key => key > 3, Token));
        Assert.Equal(names.TakeLast(2), await brands.TakeLast(2).ToListAsync(Token));
        Assert.Equal(names.Distinct(anyCase), await brands.Distinct(anyCase).ToListAsync(Token));
        Assert.Equal(names.CountBy(name => name.Length), await brands.CountBy(name => name.Length).ToListAsync(Token));
        Assert.Equal([7m, 3m], await cards.GroupBy(c => c.Brand.Length).Select(g => g.Sum(c => c.Fee)).ToListAsync(Token));
        Assert.Equal(["cy"], (await brands.GroupBy(name => name.Length).ToListAsync(Token))[1]);
        Assert.Equal((names.Min(anyCase), names.Max(anyCase)), (await brands.MinAsync(anyCase, Token), await brands.MaxAsync(anyCase, Token)));
        Assert.True(await brands.ContainsAsync("CY", anyCase, Token));
        Assert.Equal("ADA", await brands.LastOrDefaultAsync(name => name.Contains('A'), "none", Token));
        Assert.Equal("none", await brands.SingleOrDefaultAsync(name => name == "eve", "none", Token));
        Assert.Equal("ada", (await cards.Select(c => (c.Brand, c.Fee)).FirstAsync(Token)).Brand);

        // The client could evaluate each of these.
        Assert.Throws<NotSupportedException>(() => cards.Select(c => (c.Brand, c.Fee)).Where(pair => pair.Fee > 1));
        Assert.Throws<NotSupportedException>(() => brands.Select(name => name.GetHashCode()).Where(hash => hash > 0));
        Assert.Throws<NotSupportedException>(() => brands.CountBy(name => name.GetHashCode()));
        Assert.Throws<NotSupportedException>(() => brands.Distinct(EqualityComparer<string>.Create((a, b) => a == b, name => name.Length)));
    }

    [Fact]
    public async Task Few_steps_over_long_values_fail_instead_of_stalling_the_shard()
    {
        IKeyspace<int, Line> lines = await StoreAsync("lines", [new Line(new string('a', 100_000), 1, 1, [.. Enumerable.Repeat("b", 100)])]);
        GridCommandException failure = await Assert.ThrowsAsync<GridCommandException>(
            async () => await lines.Query().AnyAsync(l => l.Labels.Any(a => l.Labels.Any(b => l.Product.Contains(a + b))), Token));
        Assert.Contains("MiB of values", failure.Message);
    }

    [Fact]
    public void A_request_that_would_take_far_more_memory_than_its_size_or_has_invalid_values_is_rejected()
    {
        Term test = Term.IsNull(Term.Member(QueryField.Of(FieldType.Text, new string('a', 50_000))));
        Query repeated = new(Term.Or([.. Enumerable.Repeat(test, 100)]));
        byte[][] requests =
        [
            repeated.Encode(),
            new Query(Term.IsNull(Term.Constant(QueryValue.Of("").As(ValueKind.Key)))).Encode(),
            new Query(Term.IsNull(Term.Member(new([new("a", default, MissingValue.Json, "\"\\x\"")], FieldType.Text)))).Encode(),
        ];
        Assert.All(requests, static request => Assert.Throws<MalformedException>(() => Query.Decode(request)));
    }

    private async Task<IKeyspace<int, T>> StoreAsync<T>(string name, T[] values)
    {
        IKeyspace<int, T> keyspace = _grid.GetKeyspace<int, T>(name);
        for (int key = 0; key < values.Length; key++)
            await keyspace.SetAsync(key, values[key], cancellationToken: Token);
        return keyspace;
    }

    private sealed record Row(
        int Id, int Whole, int? Maybe, ulong Large, double Real, float Small, decimal Money, string Text, DateTime Time, DateTimeOffset Instant);

    private sealed class Clamped(int value)
    {
        public int Value { get; } = Math.Max(0, value);
    }

    private sealed class Price(decimal gross)
    {
        public decimal Gross { get; } = gross * 1.25m;
    }

    private sealed class Account
    {
        public Price Fee { get; set; } = new(80);

        public int Now
        {
            get => DateTime.UtcNow.Year;
            set { }
        }

        public int Doubled { get; set => field = 2 * value; }

        public string? Email { get; set => field = value?.ToLowerInvariant(); }

        public int Age { get; set => field = value >= 18 ? value : throw new ArgumentOutOfRangeException(nameof(value)); }
    }
}

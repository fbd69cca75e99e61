using System.Collections.Frozen;
using System.Collections.Immutable;
using System.Collections.ObjectModel;
using System.Linq.Expressions;
using Grid.Client;
using Xunit;

// The queries are written as users write them.
#pragma warning disable CA1304, CA1309, CA1310, CA1311, CA1826, CA1829, CA1847, CA1860, CA1862, CA1866

namespace Grid.Cluster.Tests.Queries;

/// <summary>Compares the queries of a small shop with LINQ to Objects, with and without indexes.</summary>
public sealed class EverydayLinqTests(Shop shop) : IClassFixture<Shop>
{
    private static readonly DateTime Middle = Shop.Start.AddDays(7.5);

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private GridQuery<int, Sale> Query => shop.Indexed.Query();

    [Fact]
    public Task Text_is_filtered() => FilterAsync(
        s => s.Customer.Equals("ADA", StringComparison.OrdinalIgnoreCase), s =>
            string.Equals(s.Customer, "éMILE", StringComparison.OrdinalIgnoreCase),
        s => s.Customer.ToLower() == "ada", s => s.Customer.StartsWith("AD", StringComparison.OrdinalIgnoreCase), s =>
            s.Customer.Contains("da"),
        s => s.Customer.Contains('d'), s => s.Customer.EndsWith("m"), s => s.Customer.Length > 3, s => "adam smith".StartsWith(s.Customer),
        s => "ada,bob".Contains(s.Customer), s => s.Customer.CompareTo("b") > 0, s => string.CompareOrdinal(s.Note, " r") < 0,
        s => 0 >= string.Compare(s.Customer, s.Note, StringComparison.OrdinalIgnoreCase) || s.IsGift, s => !string.IsNullOrWhiteSpace(s.Note),
        s => (s.Note ?? "") == "", s => s.Note != null && s.Note.Trim() == "rush", s => s.Customer + s.Note == "ada", s => s.Customer[0] == 'a',
        s => s.Customer.Substring(2) == "da", s => s.Customer.IndexOf("da") == 2, s => s.State.ToString() == "Paid");

    [Fact]
    public Task Numbers_and_flags_are_filtered()
    {
        string? none = null;
        return FilterAsync(
            s => none != null ? s.Note == none.Trim() : s.IsGift, s => s.Extras.HasFlag(Extras.Insured), s => (s.Extras & Extras.Wrapped) != 0,
            s => s.Total * 2 > 100, s => s.Total > s.Discount, s => (int)s.Total == 10, s => (double)s.Total > 0.3, s => (byte)(s.Id * 2) == 10,
            s => s.Quantity % 2 == 0, s => s.Quantity / 2 == -1, s => (s.Discount ?? 0) == 0, s => s.Discount.GetValueOrDefault() == 0,
            s => s.Rating >= 4.7, s => s.Rating > 0.1 && s.Rating < 5, s => s.IsVerified ?? false, s =>
                !s.IsVerified == true, s => s.IsGift ^ true,
            s => (s.Quantity > 5) == s.IsGift, s => Math.Abs(s.Quantity) == 2, s => Math.Round(s.Total) == 10, s => Math.Floor(s.Total) == -4,
            s => Math.Max(s.Quantity, 3) == 3, s => (s.IsGift ? s.Total : -s.Total) > 1, s =>
                s.Quantity * int.MaxValue < 0, s => s.Id == 7 || s.Id == 150);
    }

    [Fact]
    public Task Times_are_filtered() => FilterAsync(
        s => s.Placed.Date == Middle.Date, s => s.Placed.Year == 2026 && s.Placed.Month == 2, s => s.Placed.DayOfWeek == DayOfWeek.Monday,
        s => s.Placed.Hour < 6, s => s.Placed.Ticks > Middle.Ticks, s => s.Shipped > s.Placed, s => s.Shipped - s.Placed > TimeSpan.FromDays(2),
        s => s.Placed > new DateTimeOffset(Middle).ToOffset(TimeSpan.FromHours(5)), s => s.Due.UtcDateTime > Shop.Start.AddHours(20),
        s => s.Due.Day == 25, s => s.Day.Month == 2, s => s.Wait.TotalDays > 2, s => s.Wait.Minutes == -30, s => s.Placed.AddDays(1.5) > Middle,
        s => s.Placed.AddDays(s.Quantity) > Middle, s => s.Day.AddMonths(1).Day == 28, s => DateOnly.FromDateTime(s.Placed) == s.Day,
        s => s.Placed + s.Wait < Middle, s => s.Placed.TimeOfDay > TimeSpan.FromHours(12), s => s.Due - Middle < TimeSpan.FromDays(-6.5));

    [Fact]
    public Task Objects_are_filtered() => FilterAsync(
        s => s.Address == new Address("Oslo", 2), s => s.Address != new Address(null, 1), s => s.Sku == new Sku("s1"), s => s.Sku.Value == "S1",
        s => s.Buyer == new CustomerId(2), s => s.Buyer.Equals(new CustomerId(3)), s => new[] { new Sku("s2"), new Sku("x") }.Contains(s.Sku),
        s => s.Payment is Card, s => s.Payment is Card && ((Card)s.Payment).Brand == "visa", s => s.Payment.Fee > 1);

    [Fact]
    public Task Lists_and_dictionaries_are_filtered() => FilterAsync(
        s => s.Lines.Any(l => l.Product == "tea"), s => s.Lines.Any(), s => s.Lines.Count > 1, s =>
            s.Lines.Count() > 2, s => s.Tags.Length == 0,
        s => s.Lines.All(l => l.Quantity > 5), s => s.Lines.Count(l => l.Price > 3) == 2, s => s.Lines.Count > 0 && s.Lines[0].Product == "tea",
        s => s.Tags.Length > 1 && s.Tags[1] == "bulk", s => s.Tags.FirstOrDefault() == "gift", s =>
            s.Lines.Select(l => l.Product).Contains("tea"),
        s => s.Lines.Sum(l => l.Quantity * l.Price) > s.Total, s => s.Lines.Any() && s.Lines.Max(l => l.Quantity) > 15,
        s => s.Lines.Average(l => (int?)l.Quantity) > 9.5, s => s.Lines.Exists(l => l.Quantity == s.Quantity), s =>
            s.Tags.Any(t => t == "gift"),
        s => s.Lines.Any(a => s.Lines.Count(b => b.Product == a.Product) > 1), s =>
            s.Lines.SelectMany(l => l.Labels).Count(x => x == "eco") == 2,
        s => s.Lines.Any(l => l.Quantity > 15) && s.Lines.Any(l => l.Quantity < 5) && s.State == OrderState.Paid,
        s => s.Tags.Contains("Gift", StringComparer.OrdinalIgnoreCase), s => s.Stock.ContainsKey("L\""), s => s.Stock.Count == 2,
        s => s.Stock.Keys.Contains("M"), s => s.Stock.Values.Contains(50), s => s.Stock.ContainsKey("M") && s.Stock["M"] == 50,
        s => s.Stock.GetValueOrDefault("m") == 2, s => s.Stock.Any(pair => pair.Key == "m" && pair.Value > 1));

    [Fact]
    public async Task A_captured_collection_compares_with_its_own_comparer()
    {
        StringComparer anyCase = StringComparer.OrdinalIgnoreCase;
        Dictionary<string, int> map = new(anyCase) { ["ADA"] = 1 };
        int[] ids = [3, 170];
        ICollection<string>[] sets =
        [
            new HashSet<string>(["ADA"], anyCase), map.Keys.ToFrozenSet(anyCase), new SortedSet<string>(["ADA"], anyCase), map.Keys,
            ImmutableHashSet.Create<string>(anyCase, "ADA"), new ReadOnlySet<string>(
                new HashSet<string>(["ADA"], anyCase)), new List<string> { "ada" },
        ];
        foreach (ICollection<string> set in sets)
            await FilterAsync(s => set.Contains(s.Customer), s => set.AsEnumerable().Contains(s.Customer));
        await FilterAsync(
            s => map.ContainsKey(s.Customer), s => map.Keys.ToArray().Contains(s.Customer, anyCase), s => ids.Any(id => id == s.Id));
    }

    [Fact]
    public async Task The_plan_shows_the_index_that_serves_a_filter()
    {
        int[] ids = [3, 90, 170];
        (string Index, Expression<Func<Sale, bool>> Predicate)[] cases =
        [
            ("lines[].product", s => s.Lines.Any(l => l.Product == "tea" && l.Price > 3)),
            ("lines[].product", s => s.Lines.Select(l => l.Product).Contains("jam")),
            ("state,lines[].quantity", s => s.State == OrderState.Paid && s.Lines.Any(l => l.Quantity > 4 && l.Quantity < 15)),
            ("lines[].labels[]", s => s.Lines.Any(l => l.Labels.Contains("eco")) && s.Quantity > 0),
            ("upper(customer)", s => s.Customer.Equals("bob", StringComparison.OrdinalIgnoreCase)),
            ("customer,placed", s => s.Customer == "ada" && s.Placed > Middle),
            ("date(placed)", s => s.Placed.Date == Middle.Date),
            ("id", s => ids.Contains(s.Id)),
            ("id", s => s.Id < 5 || s.Id > 190),
            ("isGift", s => !s.IsGift),
            ("buyer.value", s => s.Buyer == new CustomerId(1)),
            ("sku", s => s.Sku == new Sku("s2")),
            ("stock[].$key", s => s.Stock.ContainsKey("L\"")),
        ];
        foreach ((string index, Expression<Func<Sale, bool>> predicate) in cases)
        {
            Assert.Equal(index, (await Query.Where(predicate).ExplainAsync(Token)).Index);
            await FilterAsync(predicate);
        }
    }

    [Fact]
    public async Task Groups_have_computed_keys_and_computed_or_filtered_aggregates()
    {
        await GroupAsync(s => s.Placed.Date, g => new { g.Key, Revenue = g.Sum(s => s.Lines.Sum(l => l.Quantity * l.Price)) });
        await GroupAsync(
            s => new { s.Placed.Month, Large = s.Total > 100 }, g => new { g.Key, Gifts = g.Count(s => s.IsGift), All = g.LongCount() });
        await GroupAsync(s => new DateTime(s.Placed.Year, s.Placed.Month, 1), g => new { g.Key, Last = g.Max(s => s.Placed.Date) });
        await GroupAsync(
            s => 1, g => new { g.Key, Mean = g.Where(s => s.IsGift).Select(s => s.Quantity).Average(), Any = g.Any(s => s.Id > 500) });
        await GroupAsync(s => s.Sku, g => new { g.Key, First = g.OrderBy(s => s.Id).First().Customer, All = g.All(s => s.Id >= 0) });
        await GroupAsync(s => s.Address, g =>
            new { g.Key, Latest = g.MaxBy(s => s.Id)!.Placed, Gift = g.OrderByDescending(s => s.Id).Last(s => s.IsGift).Id });
        await GroupAsync(s => s.Buyer, g => new { g.Key, Discount = g.Sum(s => s.Discount), Best = g.Max(s => s.Rating) });
        Assert.Equal(
            shop.Sales.OrderByDescending(s => s.Id).GroupBy(s => s.Customer).Select(g => g.Key + g.First().Id),
            await Query.OrderByDescending(s => s.Id).GroupBy(s => s.Customer).Select(g => g.Key + g.First().Id).ToListAsync(Token));
    }

    [Fact]
    public async Task Operators_return_what_LINQ_returns()
    {
        GridQuery<int, Sale> query = Query.OrderBy(s => s.Lines.Count).ThenByDescending(s => s.Id);
        List<Sale> sales = [.. shop.Sales.OrderBy(s => s.Lines.Count).ThenByDescending(s => s.Id)];
        Assert.Equal(sales.Count(s => s.IsGift), await query.CountAsync(s => s.IsGift, Token));
        Assert.Equal((true, false), (await query.AnyAsync(s => s.Id == 5, Token), await query.AnyAsync(s => s.Id < 0, Token)));
        Assert.Equal((true, false), (await query.AllAsync(s => s.Id >= 0, Token), await query.AllAsync(s => s.IsGift, Token)));
        Assert.Equal(sales.First(s => !s.IsGift).Id, (await query.FirstOrDefaultAsync(s => !s.IsGift, Token))!.Id);
        Assert.Equal(sales.Last(s => !s.IsGift).Id, (await query.LastAsync(s => !s.IsGift, Token)).Id);
        Assert.Equal(await Query.Select(s => s.Id).AsAsyncEnumerable().LastAsync(Token), (await Query.LastAsync(Token)).Id);
        Assert.Null(await query.SingleOrDefaultAsync(s => s.Id < 0, Token));
        await Assert.ThrowsAsync<InvalidOperationException>(async () => await query.SingleAsync(s => s.IsGift, Token));
        Assert.Equal(sales.MinBy(s => s.Discount)!.Id, (await query.MinByAsync(s => s.Discount, Token))!.Id);
        Assert.Equal(sales.Sum(s => (int)s.Total), await query.SumAsync(s => (int)s.Total, Token));
        Assert.Equal(sales.Average(s => s.Quantity), await query.Select(s => s.Quantity).AverageAsync(Token));
        Assert.Equal(sales.Select(s => s.Customer).Distinct(), await query.Select(s => s.Customer).Distinct().ToListAsync(Token));
        Assert.Equal(
            sales.Select(s => new { s.Id, Net = s.Total - s.Quantity }).Where(x => x.Net > 5).OrderBy(x => x.Net).Skip(3).Take(70),
            await query.Select(s => new { s.Id, Net = s.Total - s.Quantity }).Where(x => x.Net > 5)
                .OrderBy(x => x.Net).Skip(3).Take(70).ToListAsync(Token));
        Assert.Equal(10, await query.WithKeys().CountAsync(entry => entry.Key < 10 && entry.Value.Id >= 0, Token));

        Assert.Equal((10, 0, 5),
            (await query.Take(10).CountAsync(Token), await query.Take(0).CountAsync(Token), await query.Skip(195).CountAsync(Token)));
        Assert.Equal(sales.Take(10).Sum(s => s.Quantity), await query.Take(10).SumAsync(s => s.Quantity, Token));
        Assert.Equal(
            sales.Take(150).Where(s => s.IsGift).Skip(7).OrderBy(s => s.Id).Select(s => s.Id),
            await query.Take(150).Where(s => s.IsGift).Skip(7).OrderBy(s => s.Id).Select(s => s.Id).ToListAsync(Token));
    }

    [Theory]
    [InlineData(120, new[] { 50, 50, 20 })]
    [InlineData(100, new[] { 50, 50 })]
    [InlineData(0, new[] { 0 })]
    public async Task Take_limits_all_pages_together(int count, int[] sizes)
    {
        List<QueryPage<int>> pages = [];
        do
            pages.Add(await Query.OrderBy(s => s.Id).Skip(5).Take(count).Select(s => s.Id)
                .ToPageAsync(50, pages.LastOrDefault()?.ContinuationToken, Token));
        while (pages[^1].ContinuationToken is not null);
        Assert.Equal(sizes, pages.Select(static page => page.Items.Count));
        Assert.Equal(Enumerable.Range(5, count), pages.SelectMany(static page => page.Items));
    }

    [Fact]
    public async Task An_operator_that_runs_only_in_the_client_works_but_causes_a_compiler_warning()
    {
        Assert.True(Query.GetType().GetMethod(nameof(AsyncEnumerable.DistinctBy))!.IsDefined(typeof(ObsoleteAttribute), inherit: true));
#pragma warning disable CS0618 // The warning is the subject of this test.
        IAsyncEnumerable<Sale> firsts = Query.OrderBy(s => s.Id).DistinctBy(s => s.Customer);
#pragma warning restore CS0618
        Assert.Equal(shop.Sales.OrderBy(s => s.Id).DistinctBy(s => s.Customer).Select(s => s.Id), await firsts.Select(s => s.Id).ToListAsync(Token));
    }

    [Fact]
    public async Task Anything_else_is_refused_with_advice_instead_of_running_in_the_client()
    {
        HashSet<int> byParity = new([1], EqualityComparer<int>.Create((a, b) => a % 2 == b % 2, n => n % 2));
        Assert.Contains("Write its formula", await RefusalAsync(s => s.IsLarge));
        Assert.Contains("Capacity", await RefusalAsync(s => s.Lines.Capacity > 1));
        Assert.Contains("Host", await RefusalAsync(s => s.Link!.Host == "shop.example"));
        Assert.Contains("GetHashCode", await RefusalAsync(s => s.Customer.GetHashCode() == 1));
        Assert.Contains("Copy the values", await RefusalAsync(s => byParity.Contains(s.Id)));
        Assert.Contains("Labels", await RefusalAsync(s => s.Lines.Contains(shop.Sales.SelectMany(other => other.Lines).First())));
        Assert.Contains("references", await RefusalAsync(s => s.Tags == shop.Sales[0].Tags));
        Assert.Throws<NotSupportedException>(() => Query.OrderBy(s => s.Address));
        Assert.Throws<NotSupportedException>(() => Query.GroupBy(s => s.State).Select(g => g.First()));
        Assert.Throws<NotSupportedException>(() => Query.GroupBy(s => s.Quantity).Select(g => g.Count(s => s.Id == g.Key)));
        Assert.Equal(shop.Sales.Count(s => s.IsLarge), await Query.AsAsyncEnumerable().CountAsync(s => s.IsLarge, Token));
        Assert.Equal(shop.Sales.Count(s => s.IsLarge), (await Query.Select(s => s.IsLarge).ToListAsync(Token)).Count(static large => large));
        Assert.Contains("divides by zero",
            (await Assert.ThrowsAsync<GridCommandException>(async () => await Query.CountAsync(s => 1 / s.Quantity > 0, Token))).Message);

        async Task<string> RefusalAsync(Expression<Func<Sale, bool>> predicate) =>
            (await Assert.ThrowsAsync<NotSupportedException>(async () => await Query.AnyAsync(predicate, Token))).Message;
    }

    private async Task FilterAsync(params Expression<Func<Sale, bool>>[] predicates)
    {
        foreach (Expression<Func<Sale, bool>> predicate in predicates)
        {
            int[] expected = [.. shop.Sales.Where(predicate.Compile()).Select(static sale => sale.Id)];
            Assert.True(expected.Length > 0 && expected.Length < shop.Sales.Count, $"{predicate} does not tell the sales apart.");
            foreach (IKeyspace<int, Sale> keyspace in (IKeyspace<int, Sale>[])[shop.Plain, shop.Indexed])
            {
                List<int> found = await keyspace.Query().Where(predicate).Select(s => s.Id).ToListAsync(Token);
                Assert.True(
                    expected.SequenceEqual(found.Order()), $"{predicate} finds {found.Count} of {expected.Length} in '{keyspace.Name}'.");
                Assert.Equal(expected.Length, await keyspace.Query().CountAsync(predicate, Token));
            }
        }
    }

    private async Task GroupAsync<TKey, TResult>(Expression<Func<Sale, TKey>> key, Expression<Func<IGrouping<TKey, Sale>, TResult>> selector) =>
        Assert.Equal(
        shop.Sales.GroupBy(key.Compile()).Select(selector.Compile()).OrderBy(static result => $"{result}", StringComparer.Ordinal),
        (await Query.GroupBy(key).Select(selector).ToListAsync(Token)).OrderBy(static result => $"{result}", StringComparer.Ordinal));
}

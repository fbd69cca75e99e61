using Grid.Client;
using Xunit;

namespace Grid.Examples;

/// <summary>Queries and indexes.</summary>
public sealed class Queries(RunningGrid running)
{
    #region query-type
    public record Purchase(string Customer, decimal Total, DateTime Placed, string[] Tags);
    #endregion

    public record Account
    {
        public string? Email { get; init; }
    }

    [Fact]
    public async Task Purchases_are_found_by_their_contents()
    {
        IGrid grid = running.Grid;
        List<Purchase> shown = [];
        string name = "ada";

        #region query
        IKeyspace<int, Purchase> purchases = grid.GetKeyspace<int, Purchase>("purchases");
        await purchases.SetAsync(1, new Purchase("ada", 250, DateTime.UtcNow, ["gift"]));
        await purchases.CreateIndexAsync(p => p.Customer);

        var recent = purchases.Query().Where(p => p.Customer == name && p.Total > 100).OrderByDescending(p => p.Placed).Take(20);
        await foreach (Purchase purchase in recent)
            shown.Add(purchase);
        #endregion

        Assert.Equal(250, Assert.Single(shown).Total);

        #region query-pages
        var summaries = purchases.Query().OrderBy(p => p.Total).Select(p => new { p.Customer, p.Total });
        var page = await summaries.ToPageAsync(50);
        if (page.ContinuationToken is not null)
            page = await summaries.ToPageAsync(50, page.ContinuationToken);
        #endregion

        Assert.Equal("ada", Assert.Single(page.Items).Customer);

        #region query-aggregates
        int gifts = await purchases.Query().CountAsync(p => p.Tags.Contains("gift"));
        var days = await purchases.Query()
            .GroupBy(p => p.Placed.Date)
            .Select(g => new { Day = g.Key, Large = g.Count(p => p.Total > 100), Revenue = g.Sum(p => p.Total) })
            .ToListAsync();
        #endregion

        Assert.Equal((1, 250), (gifts, Assert.Single(days).Revenue));

        #region query-indexes
        await purchases.CreateIndexAsync(p => new { p.Customer, p.Placed });    // Equality on the first member, order on the second.
        await purchases.CreateIndexAsync(p => p.Tags);                          // Tags.Contains(tag)
        await purchases.CreateIndexAsync(p => p.Customer.ToUpperInvariant());   // Customer.Equals(name, StringComparison.OrdinalIgnoreCase)
        QueryPlan plan = await recent.ExplainAsync();                           // plan.Index is "customer,placed".
        #endregion

        Assert.Equal("customer,placed", plan.Index);
        Dictionary<int, Purchase> large = [];
        using CancellationTokenSource stop = new();
        Task watching = WatchAsync(purchases, large, stop.Token);
        while (large.Count == 0 && !watching.IsCompleted)
            await Task.Delay(10);
        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => watching);
        Assert.Single(large);
    }

    [Fact]
    public async Task A_unique_index_rejects_a_second_account()
    {
        List<string> errors = [];
        IKeyspace<int, Account> accounts = running.Grid.GetKeyspace<int, Account>("unique-accounts");

        #region query-unique
        await accounts.CreateUniqueIndexAsync(a => a.Email!.ToUpperInvariant());   // Ignores case.
        await accounts.SetAsync(1, new Account { Email = "ada@example.com" });
        try
        {
            await accounts.SetAsync(2, new Account { Email = "Ada@Example.com" });
        }
        catch (GridDuplicateException)
        {
            errors.Add("This address already has an account.");
        }
        #endregion

        Assert.Single(errors);
    }

    private static async Task WatchAsync(IKeyspace<int, Purchase> purchases, Dictionary<int, Purchase> large, CancellationToken stopping)
    {
        #region query-live
        await foreach (var change in purchases.Query().Where(p => p.Total > 100).WatchAsync(stopping))
        {
            if (change.Kind == QueryChangeKind.Removed)
                large.Remove(change.Key);
            else
                large[change.Key] = change.Value!;
        }
        #endregion
    }
}

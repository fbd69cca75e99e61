using Grid.Client;
using Xunit;

namespace Grid.Examples;

/// <summary>The examples of the collections page.</summary>
public sealed class Collections(RunningGrid running)
{
    [Fact]
    public async Task A_leaderboard_ranks_its_players()
    {
        IGrid grid = running.Grid;

        #region leaderboard
        GridSortedSet<string> board = grid.GetKeyspace("games").GetSortedSet<string>("scores");
        await board.IncrementAsync("ada", 10);
        await board.IncrementAsync("bob", 25);
        await board.AddAsync("ada", 40, ScoreConditions.Greater);           // Keeps the better of the two scores.

        ScoredMember<string>[] topTen = await board.RangeByRankAsync(0, 9, descending: true);
        long? place = await board.GetRankAsync("bob", descending: true);    // 1, because ranks start at 0.
        #endregion

        Assert.Equal([new("ada", 40), new("bob", 25)], topTen);
        Assert.Equal(1, place);
    }

    [Fact]
    public async Task A_search_finds_the_nearby_store()
    {
        IGrid grid = running.Grid;

        #region nearby
        GridGeoSet<string> stores = grid.GetKeyspace("places").GetGeoSet<string>("stores");
        await stores.AddAsync("louvre", new GeoPosition(Longitude: 2.3376, Latitude: 48.8606));
        await stores.AddAsync("versailles", new GeoPosition(Longitude: 2.1204, Latitude: 48.8049));

        GeoPosition customer = new(Longitude: 2.3499, Latitude: 48.8530);
        GeoMatch<string>[] nearest = await stores.SearchAsync(GeoArea.Circle(customer, radiusMeters: 5000), take: 10);
        #endregion

        Assert.Equal("louvre", Assert.Single(nearest).Member);
    }

    [Fact]
    public async Task Visitors_of_two_days_are_counted_once()
    {
        IGrid grid = running.Grid;

        #region visitors
        GridHyperLogLog<string> monday = grid.GetKeyspace("stats").GetHyperLogLog<string>("{visitors}:monday");
        GridHyperLogLog<string> tuesday = grid.GetKeyspace("stats").GetHyperLogLog<string>("{visitors}:tuesday");
        await monday.AddManyAsync(["ada", "bob"]);
        await tuesday.AddManyAsync(["bob", "eve"]);

        long onMonday = await monday.CountAsync();                   // 2
        long onEitherDay = await monday.CountUnionAsync([tuesday]);  // 3
        #endregion

        Assert.Equal((2, 3), (onMonday, onEitherDay));
    }

    [Fact]
    public async Task A_consumer_acknowledges_what_it_has_processed()
    {
        IGrid grid = running.Grid;
        List<string> sent = [];

        #region consumer-group
        GridStream<string> mails = grid.GetKeyspace("work").GetStream<string>("mails");
        GridConsumerGroup<string> senders = mails.GetGroup("senders");
        await senders.CreateAsync();
        await mails.AppendAsync("ada@example.com", new StreamAppendOptions { MaxLength = 100_000 });

        // Take over the entries of failed consumers first, and otherwise wait for new ones.
        IReadOnlyList<GridStreamEntry<string>> entries = (await senders.ReclaimAsync("worker-1", TimeSpan.FromMinutes(5))).Entries;
        if (entries.Count == 0)
            entries = await senders.WaitAndReadAsync("worker-1", TimeSpan.FromSeconds(30));
        foreach (GridStreamEntry<string> entry in entries)
        {
            await SendAsync(entry.Value);
            await senders.AcknowledgeAsync(entry.Id);
        }
        #endregion

        Assert.Equal(["ada@example.com"], sent);
        Assert.Empty(await senders.GetPendingAsync());

        Task SendAsync(string address)
        {
            sent.Add(address);
            return Task.CompletedTask;
        }
    }

    [Fact]
    public async Task Each_device_has_its_own_expiry()
    {
        IGrid grid = running.Grid;

        #region devices
        GridHash<string, string> devices = grid.GetKeyspace("logins").GetHash<string, string>("ada");
        await devices.SetWithExpiryAsync("phone", "token-1", TimeSpan.FromDays(30));
        await devices.SetWithExpiryAsync("kiosk", "token-2", TimeSpan.FromMinutes(10));

        // Each use extends this login, but not the other one.
        GridValue<string> token = await devices.GetAndExpireAsync("kiosk", TimeSpan.FromMinutes(10));
        #endregion

        Assert.Equal("token-2", token.Value);
        Assert.True((await devices.GetFieldExpiryAsync("phone")).TimeToLive > TimeSpan.FromDays(29));
    }

    [Fact]
    public async Task A_cart_counts_its_products()
    {
        IGrid grid = running.Grid;

        #region cart
        GridHash<string, long> cart = grid.GetKeyspace("carts").GetHash<string, long>("ada");
        await cart.IncrementAsync("tea", 2);
        await cart.SetAsync("milk", 1);
        await cart.ExpireAsync(TimeSpan.FromDays(7));

        long items = 0;
        await foreach ((string product, long count) in cart.ScanAsync())
            items += count;
        #endregion

        Assert.Equal(3, items);
    }
}

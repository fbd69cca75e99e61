using Grid.Client;
using Grid.Formats.Collections;
using Xunit;

namespace Grid.Cluster.Tests.Collections;

public sealed class HashFieldExpiryTests : InProcessTest
{
    private GridHash<string, double> Hash => Keys.GetHash<string, double>("hash");

    [Fact]
    public async Task Fields_expire_separately_and_the_hash_with_the_last_one()
    {
        await Hash.SetManyAsync([new("kept", 1), new("sliding", 2), new("taken", 3)]);
        await Hash.SetWithExpiryAsync("short", 4.5, Hour);
        Assert.Equal(5.5, await Hash.IncrementAsync("short", 1.0));
        Assert.Equal((true, false), (await Hash.ExpireFieldAsync("kept", Hour), await Hash.ExpireFieldAsync("none", Hour)));
        Assert.Equal((true, false), (await Hash.PersistFieldAsync("kept"), await Hash.PersistFieldAsync("kept")));
        Assert.Equal((Found(2.0), Found(3.0)), (await Hash.GetAndExpireAsync("sliding", 3 * Hour), await Hash.GetAndRemoveAsync("taken")));
        Assert.Equal((Hour, null), ((await Hash.GetFieldExpiryAsync("short")).TimeToLive, (await Hash.GetFieldExpiryAsync("kept")).TimeToLive));

        Time.Advance(2 * Hour);
        AssertItems(["kept", "sliding"], await Hash.ScanAsync(pageSize: 1).Select(static pair => pair.Key).ToArrayAsync());
        Assert.Equal(EntryType.Hash, await Keys.GetEntryTypeAsync("hash"));
        await Hash.RemoveAsync("kept");
        Time.Advance(2 * Hour);
        Assert.Equal((false, 0), (await Hash.ExistsAsync(), await Keys.ScanAsync(new ScanOptions { KeysOnly = true }).CountAsync()));
    }

    [Fact]
    public async Task A_query_does_not_see_an_expired_field()
    {
        GridHash<string, string> user = Keys.GetHash<string, string>("ada");
        await user.SetAsync("name", "Ada");
        await user.SetWithExpiryAsync("room", "lab", Hour);
        IKeyspace<string, User> users = Grid.GetKeyspace<string, User>(Keys.Name);
        Assert.Equal(new User("Ada", "lab"), await users.Query().Where(one => one.Room == "lab").SingleAsync());
        Time.Advance(2 * Hour);
        Assert.Equal(new User("Ada", null), await users.Query().Where(one => one.Room != "lab").SingleAsync());
    }

    private sealed record User(string Name, string? Room);
}

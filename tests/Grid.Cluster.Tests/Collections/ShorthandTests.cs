using Grid.Client;
using Xunit;

namespace Grid.Cluster.Tests.Collections;

/// <summary>Tests the overloads that take plain values in place of options and ranges.</summary>
public sealed class ShorthandTests : InProcessTest
{
    [Fact]
    public async Task Every_set_takes_a_time_to_live_or_an_expiry_time()
    {
        IKeyspace<int, string> typed = Grid.GetKeyspace<int, string>("keys");
        GridHash<int, int> hash = Keys.GetHash<int, int>("hash");
        DateTimeOffset later = Time.GetUtcNow() + Hour;
        await typed.SetAsync(0, "x", Hour);
        await typed.SetAsync(1, "x", later);
        await Keys.SetAsync("2"u8, "x"u8, Hour);
        await Keys.SetAsync("3"u8, "x"u8, later);
        await hash.SetAsync(1, 1, Hour);
        GridBatch batch = new();
        batch.Set(typed, 4, "x", Hour);
        batch.Set(typed, 5, "x", later);
        await batch.ExecuteAsync();
        await Grid.RunTransactionAsync(tx =>
        {
            tx.Set(typed, 6, "x", Hour);
            tx.Set(typed, 7, "x", later);
            return Task.CompletedTask;
        });

        for (int key = 0; key < 8; key++)
            Assert.Equal(later, (await typed.GetExpiryAsync(key)).ExpiresAt);
        Assert.Equal(later, (await hash.GetFieldExpiryAsync(1)).ExpiresAt);
    }

    [Fact]
    public async Task A_range_of_scores_can_be_two_inclusive_numbers()
    {
        GridSortedSet<int> set = Keys.GetSortedSet<int>("set");
        for (int member = 0; member < 6; member++)
            await set.AddAsync(member, member);

        AssertItems([3, 2], (await set.RangeByScoreAsync(1, 4, descending: true, skip: 1, take: 2)).Select(static found => found.Member));
        Assert.Equal(4, await set.CountByScoreAsync(1, 4));
        Assert.Equal(3, await set.StoreByScoreAsync(Keys.GetSortedSet<int>("copy"), 2.5, double.PositiveInfinity));
        Assert.Equal(2, await set.RemoveByScoreAsync(0, 1));
        Assert.Equal(4, await set.CountAsync());
    }
}

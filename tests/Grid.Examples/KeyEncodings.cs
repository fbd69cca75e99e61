using Grid.Client;
using Xunit;

namespace Grid.Examples;

/// <summary>Keys and members whose equal values can have different bytes.</summary>
public sealed class KeyEncodings(RunningGrid running)
{
    [Fact]
    public async Task Equal_normalized_keys_are_one_key()
    {
        IGrid grid = running.Grid;

        #region types-keys
        IKeyspace<(string Shop, DateTime Day), long> visits =
            grid.GetKeyspace<(string, DateTime), long>("visits", new() { KeyEncoding = KeyEncoding.Normalized });
        #endregion

        await visits.IncrementAsync(("north", new DateTime(2027, 1, 2, 0, 0, 0, DateTimeKind.Local)));
        Assert.Equal(2, await visits.IncrementAsync(("north", new DateTime(2027, 1, 2, 0, 0, 0, DateTimeKind.Utc))));
    }

    [Fact]
    public async Task Equal_normalized_members_are_one_member()
    {
        IGrid grid = running.Grid;

        #region types-members
        IKeyspace shop = grid.GetKeyspace("shop", new() { MemberEncoding = KeyEncoding.Normalized });
        GridSet<decimal> prices = shop.GetSet<decimal>("prices");
        await prices.AddAsync(1.5m);
        bool isNew = await prices.AddAsync(1.50m);  // False
        #endregion

        Assert.False(isNew);
    }
}

using Grid.Silo.Cuts;
using Xunit;

namespace Grid.Tests.Server.Transfer;

public sealed class DatabaseNumbersTests
{
    [Theory]
    [InlineData("", "carts sessions db1 db2 db3 default", "4 5 1 2 3 0")]
    [InlineData("", "users db300 db02 db2 db0", "1 300 3 2 4")]
    [InlineData("0=cache,1=sessions,3=unused", "default db1 db2 sessions cache", "4 5 2 1 0")]
    public void A_keyspace_keeps_the_number_that_Redis_clients_use(string respDatabases, string keyspaces, string expected)
    {
        DatabaseNumbers numbers = new(keyspaces.Split(' '), respDatabases);
        Assert.Equal(expected, string.Join(' ', keyspaces.Split(' ').Select(numbers.Of)));
        Assert.Equal(expected, string.Join(' ', keyspaces.Split(' ').Select(numbers.Of)));
        Assert.Empty(numbers.Renumbered);
    }

    [Fact]
    public void A_database_that_appears_late_is_reported_if_its_number_is_taken()
    {
        DatabaseNumbers numbers = new(["users"], "");
        Assert.Equal((1, 5, 2), (numbers.Of("users"), numbers.Of("db5"), numbers.Of("db1")));
        Assert.Equal(["db1"], numbers.Renumbered);
    }
}

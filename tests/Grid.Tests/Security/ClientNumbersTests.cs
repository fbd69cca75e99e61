using Grid.Client.Contracts.Operator;
using Grid.Security;
using Grid.Security.Users;
using Microsoft.AspNetCore.Connections;
using Xunit;

namespace Grid.Tests.Security;

/// <summary>A user cannot take part in another user's session with a shard.</summary>
public sealed class ClientNumbersTests
{
    private readonly Gateway _first = new();
    private readonly Gateway _second = new();

    public ClientNumbersTests() => (_first.Other, _second.Other) = (_second, _first);

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_number_belongs_to_its_first_user_while_that_user_is_connected(bool isAtOtherSilo)
    {
        Connection shop = _first.Connect("shop"), eve = (isAtOtherSilo ? _second : _first).Connect("eve");
        Assert.True(await shop.MaySendAsync(7, 7, 8, 0));
        Assert.True(await eve.MaySendAsync(9, 0));
        Assert.False(await eve.MaySendAsync(9, 8));

        // The refused claim leaves nothing behind that would lock the owner out.
        Connection shopAgain = _second.Connect("shop");
        Assert.True(await shopAgain.MaySendAsync(8));
        shop.Close();
        shopAgain.Close();
        Assert.True(await eve.MaySendAsync(8));
    }

    [Fact]
    public async Task A_flood_of_numbers_is_limited_and_frees_no_number_in_use()
    {
        Assert.True(await _first.Connect("shop").MaySendAsync(1));
        Connection eve = _first.Connect("eve");
        Assert.True(await eve.MaySendAsync([.. Enumerable.Range(2, Caller.MaxNumbers).Select(static number => (ulong)number)]));
        Assert.False(await eve.MaySendAsync(ulong.MaxValue));
        Assert.True(await eve.MaySendAsync(2));
        Assert.False(await _first.Connect("eve").MaySendAsync(1));
    }

    private sealed class Gateway : ICallerDirectory
    {
        public Gateway()
        {
            Callers.Learn(new UserTable([new UserRecord { Name = "shop" }, new UserRecord { Name = "eve" }]));
            Numbers = new ClientNumbers(Callers, this) { MaxIdleNumbers = 10 };
        }

        public Callers Callers { get; } = new();

        public ClientNumbers Numbers { get; }

        public Gateway Other { get; set; } = null!;

        public Task<(string[] Users, bool IsComplete)> AskOtherSilosAsync(string key) =>
            Task.FromResult<(string[], bool)>((Other.Numbers.FindOwner(key) is { } owner ? [owner] : [], true));

        public Connection Connect(string user)
        {
            DefaultConnectionContext context = new();
            Assert.True(Callers.TryAdd(context, new Login(Callers.Users.Find(user)!, "token"), $"{Guid.NewGuid():N}", out Caller? caller));
            return new Connection(this, context, caller);
        }
    }

    private sealed record Connection(Gateway Gateway, ConnectionContext Context, Caller Caller)
    {
        public void Close() => Gateway.Callers.Remove(Context);

        public async Task<bool> MaySendAsync(params ulong[] numbers)
        {
            bool may = true;
            foreach (ulong number in numbers)
                may = may && await Gateway.Numbers.MayUseAsync(Caller, number);
            return may;
        }
    }
}

using Xunit;

namespace Grid.Tests.Resp;

/// <summary>Tests the keyspaces that a Redis client selects by name or gets with its user.</summary>
public sealed class KeyspaceSelectionTests : IDisposable
{
    private readonly RespRig _rig = new();

    public KeyspaceSelectionTests() =>
        _rig.SetUsers("boss *=all", "shop redis/shop.cache=data shop.more=data", "wide *=data redis/wide=data");

    public void Dispose() => _rig.Dispose();

    [Fact]
    public void A_name_selects_its_keyspace()
    {
        RespRig.Client boss = Connect("boss");
        Assert.Equal("+OK +OK +OK $-1", boss.Call("SELECT db2", "SET a 2", "SELECT shop.cache", "GET a"));
        Assert.Contains(" db=16 ", boss.Call("CLIENT INFO"), StringComparison.Ordinal);
        Assert.Equal("+OK $1 2", boss.Call("SELECT 2", "GET a"));

        Assert.EndsWith("*2 +OK +OK", boss.Call("MULTI", "SELECT shop.cache", "SET a 3", "EXEC"), StringComparison.Ordinal);
        Assert.Equal("$1 3 +OK $-1", boss.Call("GET a", "SELECT 0", "GET a"));
    }

    [Theory]
    [InlineData("01")]
    [InlineData("1.5")]
    [InlineData("99999999999999999999")]
    [InlineData("topic/news")]
    [InlineData("\u00e4b")]
    public void An_invalid_name_or_number_selects_nothing(string argument) =>
        Assert.Equal("-ERR value is not an integer or out of range", Connect("boss").Call($"SELECT {argument}"));

    [Fact]
    public void A_selected_keyspace_needs_its_grant() => Assert.Equal(
        "+OK +OK +OK -NOPERM This user lacks the grant 'default=read'",
        Connect("shop").Call("SELECT shop.more", "SET a 1", "SELECT default", "GET a"));

    [Theory]
    [InlineData("shop", "shop.cache")]
    [InlineData("wide", "wide")]
    public void The_keyspace_of_a_user_is_its_only_database(string user, string keyspace)
    {
        RespRig.Client boss = Connect("boss");
        RespRig.Client own = Connect(user);
        boss.Call("SET a default");

        Assert.Equal("+OK +OK -ERR DB index is out of range", own.Call("SET a 1", "SELECT 0", "SELECT 1"));
        Assert.Equal("$1 1", own.Call("EVAL \"redis.call('SELECT', 0) return redis.call('GET', 'a')\" 0"));
        Assert.Equal("-ERR DB index is out of range", own.Call("MOVE a 1"));
        Assert.Equal("+OK $1 1", boss.Call($"SELECT {keyspace}", "GET a"));

        Assert.Equal("+OK", own.Call("EVAL \"return redis.call('FLUSHALL')\" 0"));
        Assert.Equal("$-1 +OK $7 default", boss.Call("GET a", "SELECT 0", "GET a"));
    }

    [Fact]
    public void Another_user_gets_its_own_databases()
    {
        RespRig.Client client = Connect("shop");
        Assert.Equal("+OK", client.Call("SET a 1"));
        Assert.Equal("+OK $-1 +OK", client.Call("AUTH boss boss", "GET a", "SELECT 1"));
    }

    [Fact]
    public void A_connection_closes_when_its_user_gets_another_keyspace()
    {
        RespRig.Client shop = Connect("shop");
        _rig.SetUsers("boss *=all", "shop redis/shop.next=data shop.*=data");

        Assert.StartsWith("-TRYAGAIN", shop.Call("SET a 1"), StringComparison.Ordinal);
        Assert.True(shop.IsClosed);
    }

    [Fact]
    public void Tracking_covers_the_keyspace_of_a_user_and_refuses_one_without_a_number()
    {
        List<string> watched = [];
        _rig.Server.Tracking.Source = (keyspace, listener) =>
        {
            watched.Add(keyspace);
            return new ManualKeyFeed().Open(listener);
        };
        RespRig.Client shop = Connect("shop");
        shop.Call("HELLO 3");

        Assert.Equal("+OK", shop.Call("CLIENT TRACKING ON BCAST"));
        Assert.Equal(["shop.cache"], watched);
        Assert.StartsWith("+OK -ERR CLIENT TRACKING does not cover", shop.Call("SELECT shop.more", "GET a"), StringComparison.Ordinal);
        shop.Session.Dispose();
    }

    private RespRig.Client Connect(string user)
    {
        RespRig.Client client = _rig.Connect();
        Assert.Equal("+OK", client.Call($"AUTH {user} {user}"));
        return client;
    }
}

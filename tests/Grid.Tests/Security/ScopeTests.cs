using System.Text;
using Grid.Client.Contracts.Operator;
using Grid.Client.Locks;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Security;
using Grid.Security.Users;
using Grid.Silo.Security.Users;
using Xunit;

namespace Grid.Tests.Security;

/// <summary>Tests the grants on scopes, locks and Redis keyspaces.</summary>
public sealed class ScopeTests
{
    private const string Shop = "scope/shop.*=data,administer";

    [Theory]
    [InlineData("shop.orders", true)]
    [InlineData("grid-queue:shop.mails", true)]
    [InlineData("orleans:streams:shop.events", true)]
    [InlineData("shop", false)]
    [InlineData("shopping.orders", false)]
    [InlineData("grid-queue:bank.mails", false)]
    [InlineData("grid-locks", false)]
    public void A_scope_covers_the_keyspaces_of_its_names(string keyspace, bool isCovered)
    {
        KnownUser user = User(Shop);
        GridPermissions expected = isCovered ? GridPermissions.Data | GridPermissions.Administer : GridPermissions.None;
        Assert.Equal((expected, GridPermissions.None), (user.On(Encoding.UTF8.GetBytes(keyspace)), user.Everywhere));
    }

    [Theory]
    [InlineData(Shop, "shop.closing", true)]
    [InlineData(Shop, "hybrid-cache/shop.cache/product:7", true)]
    [InlineData(Shop, "fusion-cache/shop.product:7:lock", true)]
    [InlineData(Shop, "bank.closing", false)]
    [InlineData(Shop, "hybrid-cache/bank.cache/shop.7", false)]
    [InlineData("lock/closing=data", "closing", true)]
    [InlineData("lock/closing=data", "closing2", false)]
    [InlineData("closing=data", "closing", false)]
    [InlineData("grid-locks=data", "closing", true)]
    public void A_grant_covers_all_keys_of_a_lock_or_none(string grant, string name, bool isCovered)
    {
        foreach (byte[] key in new[] { Encoding.UTF8.GetBytes(name), LockNames.AuxiliaryKey(name, "queue") })
        {
            foreach (OperationKind kind in new[] { OperationKind.Get, OperationKind.Peek, OperationKind.Set, OperationKind.Delete })
                Assert.Equal(isCovered, IsAllowed(grant, new Operation { Kind = kind, Key = key }));
        }
    }

    [Fact]
    public void A_grant_on_locks_allows_no_operation_on_their_whole_keyspace()
    {
        foreach (OperationKind kind in new[] { OperationKind.Scan, OperationKind.Changes, OperationKind.Clear, OperationKind.Statistics })
            Assert.False(IsAllowed(Shop, new Operation { Kind = kind, Key = "shop."u8 }));

        Operation waiter = new() { Kind = OperationKind.Changes, Flags = KeyList.Flags, Key = KeyList.Encode([1]) };
        Assert.True(IsAllowed(Shop, waiter));
        Assert.False(IsAllowed("shop.*=data", waiter));
        Assert.False(IsAllowed("lock/shop.*=read", new Operation { Kind = OperationKind.Set, Key = "shop.closing"u8 }));
    }

    [Fact]
    public void An_auxiliary_key_has_the_start_of_its_name()
    {
        string key = Encoding.Latin1.GetString(LockNames.AuxiliaryKey("shop.closing", "queue"));
        Assert.Matches("^\u00ff{[0-9A-F]{32}}queue\u00ffshop.closing$", key);
        byte[] ofLongName = LockNames.AuxiliaryKey("shop." + new string('x', 65_000), "queue");
        Assert.True(IsAllowed(Shop, new Operation { Kind = OperationKind.Set, Key = ofLongName }));

        // Without a name, the key could belong to any lock.
        Assert.False(IsAllowed(Shop, new Operation { Kind = OperationKind.Set, Key = Encoding.Latin1.GetBytes("\u00ff{0A}queue") }));
    }

    [Theory]
    [InlineData("closing", "lock/closing=data")]
    [InlineData("a*b", "lock/a*=data")]
    [InlineData("hybrid-cache/pages/user/ada", "lock/hybrid-cache/pages/*=data")]
    [InlineData("fusion-cache/ada:lock", "lock/fusion-cache/*=data")]
    public void The_grant_that_a_denial_names_allows_the_lock(string name, string grant)
    {
        Assert.Equal(grant, LockNames.GrantFor(name));
        Assert.True(IsAllowed(grant, new Operation { Kind = OperationKind.Set, Key = Encoding.UTF8.GetBytes(name) }));
    }

    [Theory]
    [InlineData(Shop, "shop.orders=delete", false)]
    [InlineData(Shop, "lock/shop.closing=write", false)]
    [InlineData("grid-locks=data", "lock/closing=write", false)]
    [InlineData("topic/shop.news=read", "scope/shop.*=read", false)]
    [InlineData(Shop, "bank.orders=delete", true)]
    [InlineData($"{Shop} redis/shop.cache=data", "redis/shop.cache=data", true)]
    public void A_permission_is_revoked_only_if_no_other_grant_gives_it(string grants, string revoked, bool isRevoked)
    {
        UserRecord[] users = [Record("boss", "*=all"), Record("shop", grants.Split(' '))];
        Assert.Equal(isRevoked, UserRules.Edit(users, new UserEdit("shop") { Revoked = [revoked] }).Problem is null);
    }

    [Fact]
    public void The_administrator_of_a_scope_is_not_one_of_the_cluster() =>
        Assert.Contains("no administrator", UserRules.Set([], Record("shop", Shop), isNew: true).Problem, StringComparison.Ordinal);

    [Theory]
    [InlineData(false, "shop.orders")]
    [InlineData(true, null)]
    public void A_forced_index_needs_a_permission_on_the_cluster(bool force, string? keyspace)
    {
        ClientCall call = new(typeof(IIndexGrain), "indexes", nameof(IIndexGrain.SetIndexAsync), ["shop.orders", "total", null, force]);
        Assert.Equal((keyspace, GridPermissions.Administer), (MethodPermissions.KeyspaceOf(call), MethodPermissions.Of(call)));
    }

    [Fact]
    public void A_user_has_at_most_one_Redis_keyspace() => Assert.Equal(
        "a user can have only one Redis keyspace, not a and b",
        UserRules.Set([], Record("boss", "*=all", "redis/a=data", "redis/b=data"), isNew: true).Problem);

    private static bool IsAllowed(string grant, Operation operation)
    {
        PooledBuffer batch = PooledBuffer.Rent(256);
        new RequestHeader(0, 1, 1, 1, 1, 1000, WriteDurability.Replicated, false) { FirstOperation = 5, SettledBelow = 5, ShardCount = 4 }
            .Write(batch);
        OperationWriter writer = new(batch);
        writer.Write("grid-locks", operation with { Number = 5, EntriesMax = 1, BytesMax = 1 });
        RequestHeader.PatchCount(batch, writer.Count);
        bool isAllowed = CheckedBatch.Refuse(User(grant), batch, out _) is null;
        batch.Release();
        return isAllowed;
    }

    private static KnownUser User(string grant) => new(Record("user", grant));

    private static UserRecord Record(string name, params string[] grants) => new() { Name = name, Grants = [.. grants] };
}

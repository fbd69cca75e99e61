using Grid.Client.Contracts.Operator;
using Grid.Security;
using Grid.Security.Users;
using Grid.Silo.Security.Users;
using Xunit;

namespace Grid.Tests.Security;

/// <summary>Checks that a change to a user keeps everything that it does not name.</summary>
public sealed class UserEditTests
{
    private static readonly string First = PasswordHash.Of("first", rounds: 1);
    private static readonly string Second = PasswordHash.Of("second", rounds: 1);
    private static readonly UserEdit Rotation = new("shop") { Password = Second, KeepsOldPassword = true };

    private UserRecord[] _users =
    [
        new() { Name = "boss", Grants = ["*=all"] },
        new() { Name = "shop", Password = First, Grants = ["orders=data", "price*=read"] },
    ];

    private KnownUser Shop => new UserTable(_users).Find("shop")!;

    [Fact]
    public void A_new_password_keeps_the_permissions_and_the_logins_by_certificate()
    {
        Login byCertificate = new(Shop, "certificate");
        Login byPassword = new(Shop, "password") { PasswordHash = First };

        Assert.Null(Edit(new("shop") { Password = Second }));

        Assert.Equal(["orders=data", "price*=read"], Shop.Grants);
        Assert.True(byCertificate.IsValidIn(new UserTable(_users)));
        Assert.False(byPassword.IsValidIn(new UserTable(_users)));
    }

    [Fact]
    public void A_new_password_that_would_remove_all_permissions_is_refused() =>
        Assert.Contains("remove all", UserRules.Set(_users, new UserRecord { Name = "shop", Password = Second }, isNew: false).Problem);

    [Fact]
    public void A_rotation_lasts_until_it_is_ended()
    {
        Assert.Null(Edit(Rotation));
        Assert.Null(Edit(Rotation));
        Assert.Contains("two passwords", Edit(Rotation with { Password = PasswordHash.Of("third", rounds: 1) }));
        _users = UserRules.Set(_users, new UserRecord { Name = "shop", Grants = ["orders=read"] }, isNew: false).Next;
        Assert.Equal([Second, First], Shop.Passwords);

        Assert.Null(Edit(new("shop") { RemovesOldPassword = true }));
        Assert.Equal([Second], Shop.Passwords);
    }

    [Fact]
    public void Grants_are_added_and_revoked_individually()
    {
        Assert.Null(Edit(new("shop") { Granted = ["stock=read"], Revoked = ["orders=delete,scan", "price*=data"] }));
        Assert.Equal(["orders=read,write", "stock=read"], Shop.Grants);
        Assert.Equal([First], Shop.Passwords);
    }

    [Theory]
    [InlineData("shop", "prices=read", "through 'price*=read'")]
    [InlineData("shop", "*=write", "through 'orders=data'")]
    [InlineData("shop", "orders=fly", "not a permission")]
    [InlineData("boss", "*=administer", "no administrator")]
    [InlineData("nobody", "orders=read", "does not exist")]
    public void A_revocation_that_cannot_take_effect_is_refused(string user, string grant, string problem) =>
        Assert.Contains(problem, Edit(new(user) { Revoked = [grant] }));

    private string? Edit(UserEdit edit)
    {
        (UserRecord[] next, string? problem) = UserRules.Edit(_users, edit);
        _users = problem is null ? next : _users;
        return problem;
    }
}

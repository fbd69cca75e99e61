using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Grid.Client.Contracts.Operator;
using Grid.Security;
using Grid.Security.Users;
using Microsoft.AspNetCore.Connections;
using Xunit;

namespace Grid.Tests.Security;

/// <summary>Tests how a silo identifies its callers.</summary>
public sealed class CallersTests
{
    /// <summary>The password was valid when it was checked, but the client delayed the rest of its handshake.</summary>
    [Fact]
    public void A_password_change_during_login_rejects_the_caller()
    {
        Callers callers = new();
        callers.Learn(new UserTable([new UserRecord { Name = "shop", Password = "old" }]));
        Login before = new(callers.Users.Find("shop")!, "password") { PasswordHash = "old" };
        callers.Learn(new UserTable([new UserRecord { Name = "shop", Password = "new" }]));
        Assert.False(callers.TryAdd(new DefaultConnectionContext(), before, "client", out _));
        Assert.True(callers.TryAdd(new DefaultConnectionContext(), before with { PasswordHash = "new" }, "client", out _));
        callers.Learn(new UserTable([new UserRecord { Name = "boss" }]));
        Assert.False(callers.TryAdd(new DefaultConnectionContext(), before, "another", out _));
    }

    [Theory]
    [InlineData("O=shops, CN=shop", "shop", true)]
    [InlineData("O=shops, CN=shop", "shops", false)]
    [InlineData("O=shops", "shops", false)]
    [InlineData("OU=admins, O=shops", "admins", false)]
    [InlineData("O=shops", "O=shops", true)]
    public void A_group_in_a_certificate_is_nobodys_name(string subject, string name, bool isTheirs)
    {
        using ECDsa key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        using X509Certificate2 certificate = new CertificateRequest(subject, key, HashAlgorithmName.SHA256).CreateSelfSigned(DateTimeOffset.UtcNow, DateTimeOffset.UtcNow.AddDays(1));
        Assert.Equal(isTheirs, CertificateNames.Of(certificate).Contains(name));
    }
}

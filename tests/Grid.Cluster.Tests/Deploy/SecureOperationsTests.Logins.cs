using Grid.Cluster.Tests.Resp;
using Grid.Cluster.Tests.Server;
using Grid.Server;
using Grid.Testing;
using StackExchange.Redis;
using Xunit;

namespace Grid.Cluster.Tests.Deploy;

/// <content>Passwords and the logins of Redis clients.</content>
public sealed partial class SecureOperationsTests
{
    [Fact]
    public async Task A_rotation_disconnects_only_the_clients_of_the_old_password_when_it_ends()
    {
        await Secure.AddUserAsync("rotating", "old", "default=data");
        using RespClient early = await ConnectRespAsync();
        Assert.Equal("OK", await early.CallAsync("AUTH rotating old"));

        (await Secure.RunWithInputAsync("new", "user", "password", "rotating", "--keep-old")).Expect(ExitCode.Done);
        using RespClient late = await ConnectRespAsync();
        Assert.Equal("OK;OK", await late.CallAsync("AUTH rotating old", "AUTH rotating new"));
        Assert.Equal("OK", await early.CallAsync("SET rotated 1"));

        (await Secure.RunAsync("user", "password", "rotating", "--remove-old")).Expect(ExitCode.Done);
        Assert.Null(await early.ReadAsync());
        Assert.StartsWith("1;WRONGPASS", await late.CallAsync("GET rotated", "AUTH rotating old"), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(0, false, true)]
    [InlineData(0, true, true)]
    [InlineData(1, false, false)]
    [InlineData(1, true, true)]
    public async Task Redis_clients_need_a_certificate_unless_the_silo_waives_it(int silo, bool hasCertificate, bool isAccepted)
    {
        Tool.Need("redis-cli");
        string login = hasCertificate ? "--cert admin.crt --key admin.key" : $"--user admin --pass {Secure.AdminPassword}";
        string arguments = $"-h {SecureCluster.HostOf(silo)} -p {Secure.RespEndpointOf(silo).Port} --tls --cacert ca.crt {login} ACL WHOAMI";
        await using ChildProcess cli = ChildProcess.Start("redis-cli", arguments.Split(' '), Secure.Certificates);
        await cli.ExitAsync(Until.Limit);
        Assert.Equal(isAccepted ? "admin" : "", cli.Output.Trim());
        if (!isAccepted)
            return;

        string password = hasCertificate ? "" : $",user=admin,password={Secure.AdminPassword},checkCertificateRevocation=false";
        ConfigurationOptions options = ConfigurationOptions.Parse($"{Secure.RespEndpointOf(silo)},ssl=true{password}");
        options.ConnectTimeout = options.AsyncTimeout = (int)Until.Limit.TotalMilliseconds;
        if (hasCertificate)
            options.SetUserPemCertificate(CertificateFile("admin.crt"), CertificateFile("admin.key"));
        options.TrustIssuer(CertificateFile("ca.crt"));
        await using ConnectionMultiplexer redis = await ConnectionMultiplexer.ConnectAsync(options);
        Assert.True(await redis.GetDatabase().StringSetAsync("greeting", "hello"));
    }
}

using System.Collections.Concurrent;
using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Client.Security;
using Grid.Cluster.Tests.Embedding;
using Grid.Cluster.Tests.Server;
using Grid.Security.Users;
using Grid.Testing;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Xunit;

namespace Grid.Cluster.Tests.Resp;

/// <summary>Tests that the RESP port is closed like the gateway, on a silo whose databases are in one shard each.</summary>
public sealed class RespSecurityTests
{
    [Fact]
    public async Task The_port_requires_encryption_and_a_user_and_applies_the_limits()
    {
        using TemporaryDirectory home = new();
        TestAuthority authority = new(home.Sub("authority"));
        ConcurrentQueue<string> log = new();
        int port = Ports.Free(1)[0];
        IHost silo = EmbeddedHost.BuildSilo(
            log,
            ["Silo:SiloPort=0", "Silo:GatewayPort=0", "Grid:ShardCount=2", $"Grid:RespPort={port}", "Grid:ClientConnectionsMax=1",
            "Grid:RespSingleShard=true",
            $"Security:Certificate={authority.Issue("silo")}", $"Security:Authority={authority.Root}",
            "Security:Administrator=default", $"Security:AdministratorPassword={PasswordHash.Of("secret")}"]);
        await silo.StartAsync(TestContext.Current.CancellationToken);
        IUserGrain users = silo.Services.GetRequiredService<IGrainFactory>().GetGrain<IUserGrain>(0);
        Assert.Null((await users.SetUserAsync(new UserRecord { Name = "shop", Grants = ["default=read"] }, isNew: true)).Problem);

        using (RespClient plain = await RespClient.ConnectAsync(port))
        {
            await plain.SendAsync("AUTH secret");
            await Until.TrueAsync("plaintext is rejected", () => log.Any(static line => line.Contains("it is not encrypted", StringComparison.Ordinal)));
        }

        using RespClient foreign = await ConnectAsync("stranger");
        Assert.Equal("NOAUTH Authentication required.;OK;OK", await foreign.CallAsync("GET key", "AUTH secret", "SET key 1"));
        Assert.Equal("1;OK;g", await foreign.CallAsync("MSETNX a 1 b 2 c 3 d 4 e 5 f 6", "RENAME a g", "KEYS g"));
        using RespClient shop = await ConnectAsync("shop");
        Assert.StartsWith("1;NOPERM", await shop.CallAsync("GET key", "SET key 2"), StringComparison.Ordinal);
        Assert.Equal("OK;OK", await foreign.CallAsync("SELECT 1", "SET secret 1"));
        Assert.Contains("db1:keys=1", await foreign.CallAsync("INFO keyspace"), StringComparison.Ordinal);
        Assert.Matches(@"^7;# Keyspace\s+db0:keys=7\S+\s*;OK;NOPERM", await shop.CallAsync("DBSIZE", "INFO keyspace", "SELECT 1", "DBSIZE"));
        using RespClient surplus = await ConnectAsync("shop");
        Assert.StartsWith("ERR max number of clients reached", await surplus.ReadAsync(), StringComparison.Ordinal);
        Assert.Contains("User 'shop' logged in from 127.0.0.1 by certificate", log);
        Assert.Contains(log, static line => line.StartsWith("User 'shop' does not have permission", StringComparison.Ordinal));

        Assert.Null((await users.RemoveUserAsync("shop")).Problem);
        Assert.Null(await shop.ReadAsync());
        await EmbeddedHost.StopAsync(silo);
        Assert.Null(await foreign.ReadAsync());

        Task<RespClient> ConnectAsync(string name)
        {
            GridSecurityOptions options = new() { Certificate = authority.Issue(name, isSilo: false), Authority = authority.Root };
            ClusterSecurity security = new(Options.Create(options), NullLogger<ClusterSecurity>.Instance) { HandshakeTime = Until.Limit };
            return RespClient.ConnectAsync(port, open => security.ConnectAsync(open, "silo", TestContext.Current.CancellationToken));
        }
    }
}

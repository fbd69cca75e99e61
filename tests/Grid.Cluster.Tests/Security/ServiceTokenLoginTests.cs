using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Cluster.Tests.Embedding;
using Grid.Cluster.Tests.Server;
using Grid.Testing;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Xunit;

namespace Grid.Cluster.Tests.Security;

/// <summary>Tests a service that reads its token from a file, as a Kubernetes pod does.</summary>
public sealed class ServiceTokenLoginTests
{
    private const string Subject = "system:serviceaccount:shop:orders";

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_service_authenticates_with_its_token_and_gets_its_permissions()
    {
        using TemporaryDirectory home = new();
        using TestIssuer issuer = new();
        string keys = Path.Combine(home.Sub("issuer"), "keys.json"), file = Path.Combine(home.Sub("pod"), "token");
        await File.WriteAllTextAsync(keys, TestIssuer.KeySet(issuer), Token);
        IHost silo = await EmbeddedHost.StartSiloAsync(
            "Security:Administrator=boss", $"Security:AdministratorPassword={CheapHash.Of("secret")}", $"Security:TokenKeys={keys}", $"Security:TokenIssuer={TestIssuer.Name}");
        Assert.Null((await silo.Services.GetRequiredService<IGrainFactory>().GetGrain<IUserGrain>(0).SetUserAsync(new UserRecord { Name = Subject, Grants = ["orders=data"] }, isNew: true)).Problem);

        await File.WriteAllTextAsync(file, issuer.Issue(Subject, -3600), Token);
        Assert.Contains("has expired", (await Assert.ThrowsAsync<GridAccessDeniedException>(() => StartAsync(silo, file))).Message, StringComparison.Ordinal);

        // Renew the token as Kubernetes does.
        await File.WriteAllTextAsync(file, issuer.Issue(Subject) + "\n", Token);
        using IHost client = await StartAsync(silo, file);
        await EmbeddedHost.GridOf(client).GetKeyspace<string, int>("orders").SetAsync("sold", 1, cancellationToken: Token);
        await Assert.ThrowsAsync<GridAccessDeniedException>(() => EmbeddedHost.GridOf(client).GetKeyspace<string, int>("prices").SetAsync("sold", 1, cancellationToken: Token).AsTask());
        await client.StopAsync(CancellationToken.None);
        await EmbeddedHost.StopAsync(silo);
    }

    private static async Task<IHost> StartAsync(IHost silo, string token)
    {
        IHost client = EmbeddedHost.Build(static builder => builder.AddGridClient(), $"ConnectionStrings:grid={EmbeddedHost.GatewayOf(silo)}", $"Security:TokenFile={token}");
        try
        {
            await client.StartAsync(Token);
            return client;
        }
        catch
        {
            client.Dispose();
            throw;
        }
    }
}

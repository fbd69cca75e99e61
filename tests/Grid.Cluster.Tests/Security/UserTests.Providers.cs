using System.Security.Cryptography.X509Certificates;
using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Cluster.Tests.Embedding;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Xunit;

namespace Grid.Cluster.Tests.Security;

/// <content>Credentials from memory.</content>
public sealed partial class UserTests
{
    [Fact]
    public async Task A_client_with_credentials_from_memory_continues_after_its_password_is_replaced()
    {
        await AddAsync("boss", "*=all", "boss's");
        await AddAsync("shop", "orders=data", "first");
        using X509Certificate2 certificate = X509Certificate2.CreateFromPemFile(_authority.Issue("client", isSilo: false));
        X509Certificate2Collection roots = [];
        roots.ImportFromPemFile(_authority.Root);
        string password = "first";
        string? sent = null;
        using IHost host = EmbeddedHost.Build(
            builder => builder.AddGridClient().Services.Configure<GridSecurityOptions>(security => security
                .UseCertificateProvider(() => [certificate])
                .UseAuthorityProvider(() => roots)
                .UsePasswordProvider(_ => new(sent = Volatile.Read(ref password)))),
            [$"ConnectionStrings:grid={EmbeddedHost.GatewayOf(_first)},{EmbeddedHost.GatewayOf(_second)}", "Security:User=shop"]);
        await host.StartAsync(Token);
        IKeyspace<string, int> orders = EmbeddedHost.GridOf(host).GetKeyspace<string, int>(Keyspace);
        Assert.Equal(1, (await orders.GetAsync("kept", cancellationToken: Token)).Value);

        Volatile.Write(ref password, "second");
        await ChangeAsync(new UserRecord { Name = "shop", Password = CheapHash.Of("second"), Grants = ["orders=data"] }, isNew: false);

        await Until.AnswersAsync(
            "the client reads with the new password",
            async () => await Record.ExceptionAsync(() => orders.GetAsync("kept", cancellationToken: Token).AsTask()) is null
                && Volatile.Read(ref sent) == "second");
        await orders.SetAsync("kept", 2, cancellationToken: Token);
    }
}

using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Cluster.Tests.Embedding;
using Grid.Cluster.Tests.Server;
using Grid.Security;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Xunit;

namespace Grid.Cluster.Tests.Security;

/// <summary>Tests the administrator that the silo configuration defines.</summary>
public sealed class AdministratorTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_cluster_is_closed_from_its_beginning_and_lets_in_again_whom_its_configuration_names()
    {
        IHost first = await EmbeddedHost.StartSiloAsync("Security:Administrator=boss", $"Security:AdministratorPassword={CheapHash.Of("forgotten")}");
        Assert.Contains("this client has no credentials", (await RefusedAsync(first)).Message, StringComparison.Ordinal);
        await SetAsync(first, "forgotten");

        // The password is forgotten, so start another silo with the hash of a new one.
        string hash = CheapHash.Of("new");
        IHost second = await EmbeddedHost.StartSiloAsync(
            $"ConnectionStrings:grid=127.0.0.1:{EmbeddedHost.EndpointsOf(first).SiloPort}", "Security:Administrator=boss", $"Security:AdministratorPassword={hash}");

        // The new silo notifies the others after it has started, not during startup.
        await Until.TrueAsync("the first silo has heard of the new password", () => first.Services.GetRequiredService<Callers>().Users.Find("boss")?.Password == hash);
        await SetAsync(first, "new");
        Assert.Contains("rejected user 'boss'", (await RefusedAsync(first, "Security:User=boss", "Security:UserPassword=forgotten")).Message, StringComparison.Ordinal);
        await EmbeddedHost.StopAsync(second);
        await EmbeddedHost.StopAsync(first);
    }

    /// <summary>The data is restored from disk, and must not become accessible to previously unauthorized clients.</summary>
    [Fact]
    public async Task A_cluster_whose_records_are_lost_while_no_silo_runs_is_closed_as_before()
    {
        using TemporaryDirectory home = new();
        string data = home.Sub("data");
        int[] ports = Ports.Free(2);
        string[] settings = [$"Silo:SiloPort={ports[0]}", $"Silo:GatewayPort={ports[1]}", $"Grid:DataDirectory={data}", "Silo:StartWaitSeconds=0"];
        IHost silo = await EmbeddedHost.StartSiloAsync(settings);
        UserRecord boss = new() { Name = "boss", Password = CheapHash.Of("secret"), Grants = ["*=all"] };
        Assert.Null((await silo.Services.GetRequiredService<IGrainFactory>().GetGrain<IUserGrain>(0).SetUserAsync(boss, isNew: true)).Problem);
        await EmbeddedHost.StopAsync(silo);

        Directory.Delete(Path.Combine(data, $"silo-{ports[0]}", "records"), recursive: true);
        silo = await EmbeddedHost.StartSiloAsync(settings);
        Assert.Contains("this client has no credentials", (await RefusedAsync(silo)).Message, StringComparison.Ordinal);
        Assert.Equal("boss", Assert.Single(await silo.Services.GetRequiredService<IGrainFactory>().GetGrain<IUserGrain>(0).GetUsersAsync()).Name);
        await EmbeddedHost.StopAsync(silo);
    }

    private static async Task SetAsync(IHost silo, string password)
    {
        using IHost client = BuildClient(silo, "Security:User=boss", $"Security:UserPassword={password}");
        await client.StartAsync(Token);
        await EmbeddedHost.GridOf(client).GetKeyspace<string, int>("orders").SetAsync(password, 1, cancellationToken: Token);
        await client.StopAsync(CancellationToken.None);
    }

    private static async Task<GridAccessDeniedException> RefusedAsync(IHost silo, params string[] settings)
    {
        using IHost client = BuildClient(silo, settings);
        return await Assert.ThrowsAsync<GridAccessDeniedException>(() => client.StartAsync(Token));
    }

    private static IHost BuildClient(IHost silo, params string[] settings) =>
        EmbeddedHost.Build(static builder => builder.AddGridClient(), [$"ConnectionStrings:grid={EmbeddedHost.GatewayOf(silo)}", .. settings]);
}

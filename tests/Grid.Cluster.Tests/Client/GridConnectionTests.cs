using Grid.Client;
using Grid.Client.Connections;
using Grid.Client.Contracts.Operator;
using Grid.Client.Hosting;
using Grid.Cluster.Tests.Embedding;
using Grid.Cluster.Tests.Security;
using Grid.Cluster.Tests.Server;
using Grid.Silo.Requests;
using Grid.Silo.Topics;
using Grid.Testing;
using Grid.Transport;
using Grid.Transport.Connections;
using Grid.WorkQueues;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using Xunit;

namespace Grid.Cluster.Tests.Client;

/// <summary>Tests the clients that have no Orleans: connections without a host, and named clients.</summary>
public sealed class GridConnectionTests(EmbeddedSilo silo) : IClassFixture<EmbeddedSilo>
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private string Shop => $"{EmbeddedHost.GatewayOf(silo.Host)};cluster=shop";

    [Fact]
    public async Task A_connection_has_data_settings_and_topics_and_its_subscriptions_end_with_it()
    {
        await using (GridConnection grid = await OpenAsync(Shop))
        {
            await grid.GetKeyspace<string, int>("plain").SetAsync("one", 1, cancellationToken: Token);
            Assert.Equal(1,
                (await EmbeddedHost.GridOf(silo.Host).GetKeyspace<string, int>("plain").GetAsync("one", cancellationToken: Token)).Value);

            KeyspaceSettings stored = await grid.ConfigureKeyspaceAsync("plain", new KeyspaceSettings { EntriesMax = 1000 }, Token);
            Assert.Equal(stored, await EmbeddedHost.GridOf(silo.Host).GetKeyspaceSettingsAsync("plain", Token));
            await Assert.ThrowsAsync<GridConflictException>(async () =>
                await grid.ConfigureKeyspaceAsync("plain", stored with { EntriesMax = 2000, Version = stored.Version + 1 }, Token));

            // The message needs more parts than one window has.
            ITopic<string> topic = grid.GetTopic<string>("news");
            ITopicSubscription<string> subscription = await topic.SubscribeAsync(Token);
            string large = new('x', 3 << 20);
            Assert.Equal(1, await topic.PublishAsync(large, Token));
            Assert.Equal(large, (await subscription.FirstAsync(Token)).Value);
        }

        await Until.TrueAsync("the session has ended", () => silo.Host.Services.GetRequiredService<TopicSessionLimit>().Count == 0);
    }

    [Fact]
    public async Task A_worker_ends_with_its_connection()
    {
        GridConnection grid = await OpenAsync(Shop);
        WorkQueue<string> queue = grid.GetWorkQueue<string>("mails");
        await grid.DisposeAsync();

        await queue.RunWorkerAsync(static (_, _) => Task.CompletedTask, stoppingToken: Token).WaitAsync(Until.Limit, Token);
    }

    [Fact]
    public async Task A_wrong_setting_fails_with_its_remedy()
    {
        await Assert.ThrowsAsync<OptionsValidationException>(() => GridConnection.OpenAsync("host:port", Token));
        GridException other = await Assert.ThrowsAsync<GridException>(() => OpenAsync($"{EmbeddedHost.GatewayOf(silo.Host)}"));
        Assert.Contains(";cluster=shop", other.Message, StringComparison.Ordinal);
        GridException port = await Assert.ThrowsAsync<GridUnavailableException>(() =>
            OpenAsync($"127.0.0.1:{EmbeddedHost.EndpointsOf(silo.Host).SiloPort};cluster=shop"));
        Assert.Contains("this is a silo port", port.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_disagreement_about_TLS_fails_without_waiting_for_the_timeout()
    {
        using TemporaryDirectory home = new();
        TestAuthority ours = new(home.Sub("ours"));
        TestAuthority others = new(home.Sub("others"), "others");
        IHost secure = await EmbeddedHost.StartSiloAsync($"Security:Certificate={ours.Issue("silo")}", $"Security:Authority={ours.Root}");
        string gateway = $"{EmbeddedHost.GatewayOf(secure)}";
        string own = ours.Issue("shop", isSilo: false);

        await AssertRefusedAsync(gateway, others.Issue("shop"), ours.Root, "rejects this client's certificate");
        await AssertRefusedAsync(gateway, others.Issue("shop"), others.Root, "was rejected: its certificate 'CN=silo'");
        await AssertRefusedAsync($"127.0.0.1:{EmbeddedHost.EndpointsOf(secure).SiloPort}", own, ours.Root, "the gateway port");
        await AssertRefusedAsync(Shop, own, ours.Root, "does not use TLS. Give it a certificate");
        await EmbeddedHost.StopAsync(secure);

        static async Task AssertRefusedAsync(string address, string certificate, string authority, string cause)
        {
            GridClientOptions options = new() { ConnectionString = address, ConnectTimeout = TimeSpan.FromHours(1) };
            Task opening = GridConnection.OpenAsync(options, new() { Certificate = certificate, Authority = authority }, null, Token);
            GridException refusal = await Assert.ThrowsAsync<GridUnavailableException>(() => opening.WaitAsync(Until.Limit, Token));
            Assert.Contains(cause, refusal.Message, StringComparison.Ordinal);
        }
    }

    [Fact]
    public async Task A_client_that_polls_for_replies_receives_them()
    {
        GridClientOptions options = new() { ConnectionString = Shop, PollForReplies = true };
        UseCoreWithLongTimeouts(options);
        await using GridConnection grid = await GridConnection.OpenAsync(options, cancellationToken: Token);

        Assert.Equal(1, await grid.GetKeyspace<string, long>("polled").IncrementAsync("visits", cancellationToken: Token));
    }

    [Fact]
    public async Task One_address_is_enough_and_a_changed_password_is_reported_as_that()
    {
        string[] settings = ["Grid:Replicas=1", "Grid:RebalanceDelayMs=500", "Security:Administrator=boss",
            $"Security:AdministratorPassword={CheapHash.Of("secret")}"];
        IHost first = await EmbeddedHost.StartSiloAsync(settings);
        IHost second = await EmbeddedHost.StartSiloAsync(
            [.. settings, $"ConnectionStrings:grid=127.0.0.1:{EmbeddedHost.EndpointsOf(first).SiloPort}"]);
        string address = $"{EmbeddedHost.GatewayOf(second)}";
        await Assert.ThrowsAsync<GridAccessDeniedException>(() => OpenAsync(address));
        await Assert.ThrowsAsync<GridAccessDeniedException>(() => OpenAsync(address, new() { User = "boss", UserPassword = "wrong" }));

        // A named client uses its own credentials, and not those of the application's other client.
        using IHost host = EmbeddedHost.Build(
            static builder =>
                builder.AddKeyedGridClient("shop", UseCoreWithLongTimeouts).AddKeyedGridClient("bank", UseCoreWithLongTimeouts),
            $"ConnectionStrings:shop={Shop}", $"ConnectionStrings:bank={address}", "Security:User=nobody",
            "GridClients:bank:Security:User=boss", "GridClients:bank:Security:UserPassword=secret");
        await host.StartAsync(Token);
        IKeyspace<string, long> bank = host.Services.GetRequiredKeyedService<IGrid>("bank").GetKeyspace<string, long>("counters");
        IKeyspace<string, long> shop = host.Services.GetRequiredKeyedService<IGrid>("shop").GetKeyspace<string, long>("counters");
        Assert.Equal(1, await bank.IncrementAsync("visits", cancellationToken: Token));
        Assert.False((await shop.GetAsync("visits", cancellationToken: Token)).Found);

        await Until.TrueAsync("the client has learned the other silo", () => first.Services.GetRequiredService<ClientListener>().Count > 0);
        await EmbeddedHost.StopAsync(second);
        Assert.Equal(2, await bank.IncrementAsync("visits", cancellationToken: Token));

        IGrid banking = host.Services.GetRequiredKeyedService<IGrid>("bank");
        Task listening = (await banking.GetTopic<string>("news").SubscribeAsync(Token)).ToListAsync(Token).AsTask();
        WatchOptions fromNow = new() { Position = await bank.GetPositionAsync(cancellationToken: Token) };
        Task watching = bank.WatchAsync(fromNow, Token).ToListAsync(Token).AsTask();
        UserRecord changed = new() { Name = "boss", Password = CheapHash.Of("new"), Grants = ["*=all"] };
        Assert.Null(
            (await first.Services.GetRequiredService<IGrainFactory>().GetGrain<IUserGrain>(0).SetUserAsync(changed, isNew: false)).Problem);
        Exception? failure = null;
        await Until.AnswersAsync("a write fails", async () =>
            (failure = await Record.ExceptionAsync(async () => await bank.IncrementAsync("visits", cancellationToken: Token))) is not null);
        Assert.Contains("rejected user 'boss'", Assert.IsType<GridAccessDeniedException>(failure).Message, StringComparison.Ordinal);
        await Assert.ThrowsAsync<GridAccessDeniedException>(() => listening.WaitAsync(Until.Limit, Token));
        await Assert.ThrowsAsync<GridAccessDeniedException>(() => watching.WaitAsync(Until.Limit, Token));
        await host.StopAsync(CancellationToken.None);
        await EmbeddedHost.StopAsync(first);
    }

    [Fact]
    public async Task A_learned_address_of_another_silo_gets_no_credentials()
    {
        int requests = 0;
        GridSecurityOptions security = new GridSecurityOptions { User = "shop" }.UsePasswordProvider(_ => new($"password {++requests}"));
        using ServiceProvider services = new ServiceCollection().BuildServiceProvider();
        string name = silo.Host.Services.GetRequiredService<ILocalSiloDetails>().SiloAddress.ToParsableString();

        await Assert.ThrowsAsync<IOException>(() => ConnectAsync(Shop, "127.0.0.1:1@1"));
        await Assert.ThrowsAsync<IOException>(() => ConnectAsync("cluster=bank", name));
        Assert.Equal(0, requests);
        (await ConnectAsync(Shop, name)).Close(new IOException());
        Assert.Equal(1, requests);

        Task<RequestConnection> ConnectAsync(string cluster, string expected)
        {
            ClusterTarget target = ClusterTargets.Of(ConnectionText.ParseForClient(cluster, "test"), services);
            GatewayDialer dialer =
                new(target, GridFactory.CreateSecurity(security, services), ThreadPoolWorkQueue.Instance, TimeProvider.System);
            return dialer.ConnectToSiloAsync(EmbeddedHost.GatewayOf(silo.Host), expected, lane: null, Token);
        }
    }

    [Fact]
    public async Task A_key_of_the_application_that_collides_leads_to_the_other_section()
    {
        using IHost host = EmbeddedHost.Build(static builder => builder.AddGridClient(), "Security:Certificate=missing.pfx");

        Exception collision = await Assert.ThrowsAsync<OptionsValidationException>(() => host.StartAsync(Token));

        Assert.EndsWith("a section named GridSecurity.", collision.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_second_connection_name_is_refused()
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.AddGridClient("orders").AddGridClient("orders").AddGridClient();
        string message = Assert.Throws<InvalidOperationException>(() => builder.AddGridClient("sessions")).Message;
        Assert.Contains("AddKeyedGridClient(\"sessions\")", message, StringComparison.Ordinal);
    }

    private static void UseCoreWithLongTimeouts(GridClientOptions options)
    {
        options.Timeout = options.ConnectTimeout = Until.Limit;
        options.IgnoresOrleans = true;
    }

    private static Task<GridConnection> OpenAsync(string connectionString, GridSecurityOptions? security = null)
    {
        GridClientOptions options = new() { ConnectionString = connectionString };
        UseCoreWithLongTimeouts(options);
        return GridConnection.OpenAsync(options, security, cancellationToken: Token);
    }
}

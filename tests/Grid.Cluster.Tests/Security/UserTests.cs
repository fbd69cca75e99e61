using System.Collections.Concurrent;
using System.Diagnostics;
using System.IO.Pipelines;
using System.Net.Sockets;
using Grid.Client;
using Grid.Client.Contracts;
using Grid.Client.Contracts.Operator;
using Grid.Client.Hosting;
using Grid.Client.Security;
using Grid.Cluster.Tests.Embedding;
using Grid.Cluster.Tests.Server;
using Grid.Formats.Operations;
using Grid.Security.Users;
using Grid.Silo.Contracts;
using Grid.Silo.Operators;
using Grid.Silo.Telemetry;
using Grid.Testing;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Xunit;

namespace Grid.Cluster.Tests.Security;

/// <summary>Tests a cluster with users, including calls that exceed their permissions.</summary>
public sealed partial class UserTests : IAsyncLifetime
{
    private const int Guesses = 1000;
    private const string Keyspace = "orders";

    private readonly TemporaryDirectory _home = new();
    private readonly ConcurrentQueue<string> _log = new();
    private TestAuthority _authority = null!;
    private IHost _first = null!;
    private IHost _second = null!;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        _authority = new TestAuthority(_home.Sub("authority"));
        _first = await StartSiloAsync();
        _second = await StartSiloAsync($"ConnectionStrings:grid=127.0.0.1:{EmbeddedHost.EndpointsOf(_first).SiloPort}");
        await EmbeddedHost.GridOf(_first).GetKeyspace<string, int>(Keyspace).SetAsync("kept", 1, cancellationToken: Token);
    }

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(EmbeddedHost.StopAsync(_second), EmbeddedHost.StopAsync(_first));
        _home.Dispose();
    }

    [Fact]
    public async Task Topic_grants_allow_subscribing_until_they_are_revoked()
    {
        await AddAsync("boss", "*=all", "boss's");
        UserRecord listener = new() { Name = "listener", Password = CheapHash.Of("listener's"), Grants = ["topic/news.*=read"] };
        await ChangeAsync(listener, isNew: true);
        using IHost host = await StartClientAsync("Security:User=listener", "Security:UserPassword=listener's");
        IGrid grid = EmbeddedHost.GridOf(host);
        await using ITopicSubscription<int> news = await grid.GetTopic<int>("news.?").SubscribePatternAsync(Token);
        await DeniedAsync(() => grid.GetTopic<int>("new*").SubscribePatternAsync(Token).AsTask());
        await DeniedAsync(() => grid.GetTopic<int>("news.1").PublishAsync(1, Token).AsTask());

        await ChangeAsync(new UserRecord { Name = listener.Name, Password = listener.Password, Grants = ["topic/sports=read"] }, isNew: false);

        await DeniedAsync(() => news.CountAsync(Token).AsTask().WaitAsync(Until.Limit, Token));
    }

    [Fact]
    public async Task The_users_of_a_keyspace_can_list_and_redeclare_its_indexes_but_not_change_them()
    {
        foreach (string name in (string[])["sales", "salaries"])
        {
            IKeyspace<string, Sale> own = EmbeddedHost.GridOf(_first).GetKeyspace<string, Sale>(name);
            await own.SetAsync("1", new Sale("ada", 5), cancellationToken: Token);
            await own.CreateIndexAsync(static sale => sale.Total, cancellationToken: Token);
        }

        await AddAsync("boss", "*=all", "boss's");
        await AddAsync("shop", "sales=write", "shop's");
        using IHost host = await StartOrleansClientAsync("Security:User=shop", "Security:UserPassword=shop's");
        IKeyspace<string, Sale> sales = EmbeddedHost.GridOf(host).GetKeyspace<string, Sale>("sales");
        IKeyspace<string, Sale> salaries = EmbeddedHost.GridOf(host).GetKeyspace<string, Sale>("salaries");

        await DeniedAsync(() => sales.CreateIndexAsync(static sale => sale.Customer, cancellationToken: Token).AsTask());
        await DeniedAsync(() => EmbeddedHost.GridOf(host).GetKeyspace<string, TextSale>("sales")
            .CreateIndexAsync(static sale => sale.Total, cancellationToken: Token).AsTask());
        await DeniedAsync(() => sales.DropIndexAsync("total", Token).AsTask());
        await DeniedAsync(() => salaries.CreateIndexAsync(static sale => sale.Total, cancellationToken: Token).AsTask());
        IIndexGrain raw = host.Services.GetRequiredService<IGrainFactory>().GetGrain<IIndexGrain>(0);
        await DeniedAsync(() => raw.GetIndexesAsync("salaries"));
        byte[] definition = Assert.Single(await raw.GetIndexesAsync("sales"));
        await DeniedAsync(() => raw.SetIndexAsync("salaries", "total", definition));

        KeyspaceIndex index = await sales.CreateIndexAsync(static sale => sale.Total, cancellationToken: Token);
        Assert.Equal(("total", 1), (index.Name, index.Items));
        Assert.Equal([index], await sales.GetIndexesAsync(Token));
        IKeyspace<string, NextSale> next = EmbeddedHost.GridOf(host).GetKeyspace<string, NextSale>("sales");
        Assert.Equal(index, await next.CreateIndexAsync(static sale => sale.Total, cancellationToken: Token));

        await DeniedAsync(() => sales.CreateUniqueIndexAsync(static sale => sale.Total, cancellationToken: Token).AsTask());
        await DeniedAsync(() => raw.BeginVerificationAsync("sales", "total"));
        await DeniedAsync(() => raw.EndVerificationAsync("sales", "total", id: 1, isVerified: false));
        await EmbeddedHost.GridOf(_first).GetKeyspace<string, Sale>("sales")
            .CreateUniqueIndexAsync(static sale => sale.Total, cancellationToken: Token);
        Assert.True((await sales.CreateUniqueIndexAsync(static sale => sale.Total, cancellationToken: Token)).IsUnique);
        Assert.True((await next.CreateUniqueIndexAsync(static sale => sale.Total, cancellationToken: Token)).IsUnique);
        await Assert.ThrowsAsync<GridDuplicateException>(() => sales.SetAsync("2", new Sale("bob", 5), cancellationToken: Token).AsTask());
        await host.StopAsync(CancellationToken.None);
    }

    [Fact]
    public async Task A_unique_index_that_its_creator_may_not_verify_rejects_no_write()
    {
        await AddAsync("boss", "*=all", "boss's");
        await AddAsync("shop", "sales=read,write,administer", "shop's");
        using IHost host = await StartClientAsync("Security:User=shop", "Security:UserPassword=shop's");
        IKeyspace<string, Sale> sales = EmbeddedHost.GridOf(host).GetKeyspace<string, Sale>("sales");
        await sales.SetAsync("1", new Sale("ada", 5), cancellationToken: Token);

        await DeniedAsync(() => sales.CreateUniqueIndexAsync(static sale => sale.Total, cancellationToken: Token).AsTask());

        Assert.False(Assert.Single(await sales.GetIndexesAsync(Token)).IsUnique);
        await host.StopAsync(CancellationToken.None);
    }

    [Fact]
    public async Task A_query_on_a_direct_connection_needs_both_read_and_scan()
    {
        await AddAsync("boss", "*=all", "boss's");
        UserRecord shop = new() { Name = "shop", Password = CheapHash.Of("shop's"), Grants = ["a=read,scan", "b=read", "c=scan"] };
        await ChangeAsync(shop, isNew: true);
        using IHost host = await StartClientAsync("Security:User=shop", "Security:UserPassword=shop's");
        await Until.AnswersAsync("a query is one request for each silo", async () =>
        {
            long before = Requests();
            await CountAsync("a");
            return Requests() - before <= 2;
        });

        await DeniedAsync(() => CountAsync("b"));
        await DeniedAsync(() => CountAsync("c"));
        await host.StopAsync(CancellationToken.None);

        Task CountAsync(string name) => EmbeddedHost.GridOf(host).GetKeyspace<string, Sale>(name).Query().CountAsync(Token).AsTask();

        long Requests() => ((IHost[])[_first, _second]).Sum(static silo =>
            silo.Services.GetRequiredService<OperationMeter>().ReadTally("a").Of(OperationKind.ReadCommand, OperationStatus.Ok));
    }

    [Fact]
    public async Task A_reader_can_read_but_not_write()
    {
        using IHost early = await StartClientAsync();
        await AddAsync("boss", "*=all", "boss's");
        await AddAsync("reader", "orders*=read,scan", "reader's");
        await Until.AnswersAsync("a client from before there were users is refused", async () =>
            await Record.ExceptionAsync(() => EmbeddedHost.GridOf(early).GetKeyspace<string, int>("early").SetAsync("kept", 2, options: new CallOptions { Timeout = TimeSpan.FromSeconds(1) }, cancellationToken: Token).AsTask()) is GridException);
        Assert.Contains("this client has no credentials", (await Assert.ThrowsAsync<GridAccessDeniedException>(() => StartClientAsync())).Message, StringComparison.Ordinal);

        using IHost host = await StartOrleansClientAsync("Security:User=reader", "Security:UserPassword=reader's");
        IKeyspace<string, int> typed = EmbeddedHost.GridOf(host).GetKeyspace<string, int>(Keyspace);
        Assert.Equal(1, (await typed.GetAsync("kept", cancellationToken: Token)).Value);
        await DeniedAsync(() => typed.SetAsync("kept", 2, cancellationToken: Token).AsTask());
        await DeniedAsync(() => typed.DeleteAsync("kept", cancellationToken: Token).AsTask());
        await DeniedAsync(() => typed.ExpireAsync("kept", TimeSpan.FromMilliseconds(1), cancellationToken: Token).AsTask());
        await DeniedAsync(() => typed.IncrementAsync("kept", cancellationToken: Token).AsTask());
        await DeniedAsync(() => typed.GetOrAddAsync("new", 2, cancellationToken: Token).AsTask());
        await Assert.ThrowsAnyAsync<GridException>(() => typed.ClearAsync(cancellationToken: Token).AsTask());
        await DeniedAsync(() => EmbeddedHost.GridOf(host).GetKeyspace<string, int>("logs").GetAsync("kept", cancellationToken: Token).AsTask());
        await DeniedAsync(() => EmbeddedHost.GridOf(host).GetTopic<int>(Keyspace).SubscribeAsync(Token).AsTask());

        await Assert.ThrowsAsync<GridAccessDeniedException>(async () =>
        {
            await foreach (GridChange<string, int> change in EmbeddedHost.GridOf(host).GetKeyspace<string, int>("logs").WatchAsync(cancellationToken: Token))
                Assert.Fail($"{change.Kind} was delivered to a user without permission.");
        });

        // A denied operation does not affect the others in its bundle.
        Task<GridValue<int>>[] reads = [.. Enumerable.Range(0, 50).Select(_ => typed.GetAsync("kept", cancellationToken: Token).AsTask())];
        Task<GridAccessDeniedException>[] writes = [.. Enumerable.Range(0, 50).Select(i => DeniedAsync(() => typed.SetAsync($"{i}", i, cancellationToken: Token).AsTask()))];
        await Task.WhenAll([.. reads, .. writes]);

        IGrainFactory grains = host.Services.GetRequiredService<IGrainFactory>();
        IKeyspaceGrain raw = grains.GetGrain<IKeyspaceGrain>(Keyspace);
        Assert.True((await raw.GetAsync(new GetRequest { Key = "kept"u8.ToArray(), ReadMode = ReadMode.Local })).Found);
        await DeniedAsync(() => raw.SetAsync(new SetRequest { Key = "kept"u8.ToArray(), Value = [1] }).AsTask());
        await DeniedAsync(() => raw.ClearAsync(new CallRequest()).AsTask());
        Assert.Equal(1, (await typed.GetStatisticsAsync(cancellationToken: Token)).Entries);
        Assert.Equal(1, (await raw.GetStatisticsAsync(new CallRequest())).Entries);
        await DeniedAsync(() => EmbeddedHost.GridOf(host).GetKeyspace("logs").GetStatisticsAsync(cancellationToken: Token).AsTask());
        await DeniedAsync(() => grains.GetGrain<IKeyspaceGrain>("logs").GetStatisticsAsync(new CallRequest()).AsTask());
        host.Services.GetRequiredService<CarrierOptions>().UsesGrainCalls = true;
        await using GridClient plain = GridClientExtensions.Make(host.Services);
        CallOptions longTimeout = new() { Timeout = Until.Limit };
        Assert.Equal(0, await plain.GetKeyspace(Keyspace).GetList<int>("list").CountAsync(longTimeout, Token));
        await DeniedAsync(() => plain.GetKeyspace(Keyspace).GetList<int>("list").PushAsync(1, options: longTimeout, cancellationToken: Token).AsTask());
        await DeniedAsync(() => plain.GetKeyspace("logs").GetList<int>("list").CountAsync(longTimeout, Token).AsTask());
        IGridOperatorGrain grid = grains.GetGrain<IGridOperatorGrain>(0);
        await DeniedAsync(() => grid.GetStatusAsync());
        await DeniedAsync(() => grid.DropReplicaAsync(0, "silo"));
        Assert.Contains("needs '*=export'", (await DeniedAsync(() => grid.OpenExportAsync(0))).Message, StringComparison.Ordinal);
        foreach (string silo in Silos())
        {
            await DeniedAsync(() => grains.GetGrain<IBackupGrain>(BackupGrain.NewKey(0, silo)).BeginAsync(new BackupRequest()));
            await DeniedAsync(() => grains.GetGrain<IBackupLogGrain>(BackupLogGrain.NewKey(silo)).NextAsync([null]));
            await DeniedAsync(() => grains.GetGrain<IExportGrain>(SiloBoundKey.ForReader("export", 0, silo)).BeginAsync());

            // Continuing an export is denied too, even for a user who could start it earlier.
            await DeniedAsync(() => grains.GetGrain<IExportGrain>(SiloBoundKey.ForReader("export", 0, silo)).NextAsync().AsTask());
        }

        await DeniedAsync(() => grains.GetGrain<IUserGrain>(0).ExportUsersAsync());
        await DeniedAsync(() => grains.GetGrain<IUserGrain>(0).RestoreUsersAsync([]));
        await DeniedAsync(() => grains.GetGrain<IUserGrain>(0).SetUserAsync(new UserRecord { Name = "reader", Grants = ["*=all"] }, isNew: false));

        // A call that no legitimate client makes closes the connection without a reply.
        await Assert.ThrowsAnyAsync<Exception>(() => grains.GetGrain<IShardReplicationGrain>(0).HandOverAsync(Silos()[1]).AsTask().WaitAsync(TimeSpan.FromSeconds(2), Token));
        await Until.TrueAsync("the call is reported", () => _log.Any(static line => line.StartsWith("User 'reader' from 127.0.0.1 was rejected: it called 'grid-shard'", StringComparison.Ordinal)));
        Assert.Equal(1, (await EmbeddedHost.GridOf(_second).GetKeyspace<string, int>(Keyspace).GetAsync("kept", cancellationToken: Token)).Value);
        Assert.Equal(1, await CountAsync(_second));

        // Changed permissions apply immediately to an existing connection.
        await ChangeAsync(new UserRecord { Name = "reader", Grants = ["orders=data"] }, isNew: false);
        await typed.SetAsync("kept", 3, cancellationToken: Token);
        await host.StopAsync(CancellationToken.None);
        await early.StopAsync(CancellationToken.None);
    }

    [Fact]
    [Trait(Suite.Name, Suite.Extended)]
    public async Task Password_guessing_does_not_affect_others_and_foreign_silos_are_rejected()
    {
        await ChangeAsync(new UserRecord { Name = "boss", Password = PasswordHash.Of("boss's"), Grants = ["*=all"] }, isNew: true);
        await AddAsync("CN=shop", "*=data", "");
        using IHost boss = await StartClientAsync("Security:User=boss", "Security:UserPassword=boss's");
        Assert.Contains("rejected user 'boss'", (await Assert.ThrowsAsync<GridAccessDeniedException>(() => StartClientAsync("Security:User=boss", "Security:UserPassword=Boss's"))).Message, StringComparison.Ordinal);

        using CancellationTokenSource enough = CancellationTokenSource.CreateLinkedTokenSource(Token);
        Task<int> writes = WriteAsync(boss, enough.Token);
        ClusterSecurity guesser = new(Options.Create(new GridSecurityOptions { Certificate = _authority.Issue("guesser", isSilo: false), Authority = _authority.Root }), NullLogger<ClusterSecurity>.Instance) { HandshakeTime = Until.Limit };
        int refused = 0;
        await Parallel.ForEachAsync(Enumerable.Range(0, Guesses), new ParallelOptions { MaxDegreeOfParallelism = 16, CancellationToken = Token }, async (guess, ending) =>
        {
            if (await GuessAsync(guesser, $"{guess}", ending) != LoginAnswer.Welcome)
                Interlocked.Increment(ref refused);
        });

        // Meanwhile, other clients authenticate, by certificate and from the same address.
        using IHost shop = await StartClientAsync($"Security:Certificate={_authority.Issue("shop", isSilo: false)}");
        await EmbeddedHost.GridOf(shop).GetKeyspace<string, int>(Keyspace).SetAsync("sold", 1, cancellationToken: Token);
        await enough.CancelAsync();
        Assert.Equal(Guesses, refused);
        Assert.True(await writes > 0);

        // The foreign silo trusts these silos, so the rejection is theirs. It is not disposed of: Orleans does not stop a silo whose
        // startup failed, and a disposed one spins forever looking for silos.
        TestAuthority others = new(_home.Sub("others"), "others");
        string both = Path.Combine(_home.Sub("both"), "ca.pem");
        await File.WriteAllTextAsync(both, await File.ReadAllTextAsync(others.Root, Token) + "\n" + await File.ReadAllTextAsync(_authority.Root, Token), Token);
        IHost foreign = BuildSilo($"Security:Certificate={others.Issue("silo")}", $"Security:Authority={both}", $"ConnectionStrings:grid=127.0.0.1:{EmbeddedHost.EndpointsOf(_first).SiloPort}");
        using CancellationTokenSource timeout = CancellationTokenSource.CreateLinkedTokenSource(Token);
        Task<Exception> refusal = Assert.ThrowsAnyAsync<Exception>(() => foreign.StartAsync(timeout.Token));
        await Until.TrueAsync("the stranger is named in the log", () => _log.Any(static line => line.Contains("Rejected a connection with 127.0.0.1: its certificate 'CN=silo' was issued by 'CN=others'", StringComparison.Ordinal)));

        // Give it a few more seconds to join.
        timeout.CancelAfter(TimeSpan.FromSeconds(5));
        await refusal;
        Assert.Equal(2, Silos().Length);
        await Task.WhenAll(boss.StopAsync(CancellationToken.None), shop.StopAsync(CancellationToken.None));
    }

    /// <summary>
    /// Retries until the call is denied. A silo asks for a retry if it cannot confirm the client's login with the other silo within two
    /// seconds.
    /// </summary>
    private static async Task<GridAccessDeniedException> DeniedAsync(Func<Task> attempt)
    {
        Exception? refusal = null;
        await Until.AnswersAsync("the silos know whose client it is", async () => (refusal = await Record.ExceptionAsync(attempt)) is not GridUnavailableException, () => $"{refusal}");
        return Assert.IsType<GridAccessDeniedException>(refusal);
    }

    private static async Task<long> CountAsync(IHost silo) => (await EmbeddedHost.GridOf(silo).GetKeyspace(Keyspace).GetStatisticsAsync(cancellationToken: Token)).Entries;

    /// <summary>Writes sequentially, each write within its deadline, and returns the count.</summary>
    private static async Task<int> WriteAsync(IHost client, CancellationToken enough)
    {
        IKeyspace<int, int> keyspace = EmbeddedHost.GridOf(client).GetKeyspace<int, int>(Keyspace);
        int writes = 0;
        for (; !enough.IsCancellationRequested; writes++)
            await keyspace.SetAsync(writes % 1000, writes, cancellationToken: Token);
        return writes;
    }

    /// <summary>Tries a password, reconnecting if a silo that stalled for ten seconds closes the connection during the handshake.</summary>
    private async Task<LoginAnswer> GuessAsync(ClusterSecurity security, string password, CancellationToken ending)
    {
        while (true)
        {
            long began = Stopwatch.GetTimestamp();
            try
            {
                return await GuessOnceAsync(security, password, ending);
            }
            catch (Exception hungUp) when (hungUp is IOException or InvalidDataException && Stopwatch.GetElapsedTime(began) > TimeSpan.FromSeconds(9))
            {
                // The silo did not check this guess.
            }
        }
    }

    /// <summary>Performs only the login handshake of a client.</summary>
    private async Task<LoginAnswer> GuessOnceAsync(ClusterSecurity security, string password, CancellationToken ending)
    {
        using TcpClient connection = new();
        await connection.ConnectAsync(EmbeddedHost.GatewayOf(_first), ending);
        await using Stream stream = await security.ConnectAsync(connection.GetStream(), "silo", ending);
        await stream.WriteAsync(LoginFrame.Login("boss", password), ending);
        return (await LoginFrame.ReadAnswerAsync(PipeReader.Create(stream), ending)).Answer;
    }

    private string[] Silos() => [.. _first.Services.GetRequiredService<Grid.Silo.Membership.SiloMembership>().Current.Alive];

    private Task AddAsync(string name, string grant, string password) => ChangeAsync(new UserRecord { Name = name, Password = password.Length > 0 ? CheapHash.Of(password) : "", Grants = [grant] }, isNew: true);

    /// <summary>
    /// Changes a user, retrying if a silo is silent for five seconds. The first user cannot be added until every silo has responded.
    /// </summary>
    private async Task ChangeAsync(UserRecord user, bool isNew)
    {
        UserAnswer? answer = null;
        await Until.AnswersAsync(
            "both silos know the user",
            async () =>
            {
                answer = await _first.Services.GetRequiredService<IGrainFactory>().GetGrain<IUserGrain>(0).SetUserAsync(user, isNew);
                if (answer.Problem is { } problem)
                {
                    Assert.Contains("did not respond", problem, StringComparison.Ordinal);
                    return false;
                }

                isNew = false;
                return answer.Silent.Length == 0;
            },
            () => $"{answer?.Problem} {string.Join(", ", answer?.Silent ?? [])}");
    }

    private Task<IHost> StartClientAsync(params string[] settings) => StartClientAsync(static builder => builder.AddGridClient(), settings);

    private Task<IHost> StartOrleansClientAsync(params string[] settings) => StartClientAsync(
        static builder => builder.UseOrleansClient().AddGridClient(), ["Orleans:Clustering:ProviderType=Grid", .. settings]);

    private async Task<IHost> StartClientAsync(Action<HostApplicationBuilder> add, string[] settings)
    {
        IHost client = EmbeddedHost.Build(
            add,
            [$"ConnectionStrings:grid={EmbeddedHost.GatewayOf(_first)},{EmbeddedHost.GatewayOf(_second)}", $"Security:Certificate={_authority.Issue("client", isSilo: false)}", $"Security:Authority={_authority.Root}", .. settings]);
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

    private IHost BuildSilo(params string[] settings)
    {
        int[] ports = Ports.Free(2);
        return EmbeddedHost.BuildSilo(_log, [$"Silo:SiloPort={ports[0]}", $"Silo:GatewayPort={ports[1]}", "Grid:ShardCount=4", EmbeddedHost.LongTimeout, .. settings]);
    }

    private async Task<IHost> StartSiloAsync(params string[] settings)
    {
        IHost silo = BuildSilo([$"Security:Certificate={_authority.Issue("silo")}", $"Security:Authority={_authority.Root}", .. settings]);
        await silo.StartAsync(Token);
        return silo;
    }

    private sealed record Sale(string Customer, int Total);

    private sealed record NextSale(long Total = 1);

    private sealed record TextSale(string Total);
}

using System.Globalization;
using Grid.Client;
using Grid.Cluster.Tests.Deploy;
using Grid.Cluster.Tests.Embedding;
using Grid.Cluster.Tests.Server;
using Grid.Histories;
using Grid.Testing;
using Microsoft.Extensions.Hosting;
using Xunit;

namespace Grid.Cluster.Tests.Packages;

/// <content>Applications that use Grid without its version of Orleans.</content>
public sealed partial class PackagesTests
{
    private const int CatalogKeys = 32;

    /// <summary>
    /// One client writes the keys in turn, slowly enough that they stay cacheable, and another reads them. Each call is printed as
    /// <c>ACTION KEY VALUE CALL RETURN</c>, where the action of a read from the cache is <c>hit</c>.
    /// </summary>
    private static readonly string CatalogProgram = $$"""
        using System.Diagnostics;
        using System.Text.Json.Serialization;
        using Grid.Caching;
        using Grid.Client;
        using Grid.WorkQueues;
        using Microsoft.Extensions.Caching.Distributed;
        using Microsoft.Extensions.Caching.Hybrid;
        using Microsoft.Extensions.DependencyInjection;
        using Microsoft.Extensions.Hosting;
        using Microsoft.Extensions.Options;

        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(new() { Args = args });
        builder.AddGridClient(options =>
        {
            options.JsonContext = StoredTypes.Default;
            options.Timeout = options.ConnectTimeout = TimeSpan.FromMinutes(2);
        });
        builder.Services.AddGridDistributedCache().AddGridHybridCache();
        using IHost host = builder.Build();
        await host.StartAsync();
        await UseCachesAndJobsAsync();
        await using GridConnection reader = await GridConnection.OpenAsync(
            new GridClientOptions { ConnectionString = builder.Configuration["ConnectionStrings:grid"], Timeout = TimeSpan.FromMinutes(2) },
            host.Services.GetRequiredService<IOptions<GridSecurityOptions>>().Value);

        CancellationToken stopping = host.Services.GetRequiredService<IHostApplicationLifetime>().ApplicationStopping;
        Stopwatch clock = Stopwatch.StartNew();
        await Task.WhenAll(
            WriteAsync(host.Services.GetRequiredService<IGrid>().GetKeyspace<int, Product>("catalog")),
            ReadAsync(reader.GetKeyspace<int, Product>("catalog")));
        await host.StopAsync();

        long Now() => (long)clock.Elapsed.TotalMicroseconds;

        async Task UseCachesAndJobsAsync()
        {
            IDistributedCache distributed = host.Services.GetRequiredService<IDistributedCache>();
            HybridCache hybrid = host.Services.GetRequiredService<HybridCache>();
            WorkQueue<Product> jobs = host.Services.GetRequiredService<IGrid>().GetWorkQueue<Product>("prices");
            await distributed.SetStringAsync("tea", "green");
            await hybrid.SetAsync(await distributed.GetStringAsync("tea") ?? "", "leaves");
            string cached = await hybrid.GetOrCreateAsync("green", _ => new ValueTask<string>(""));
            await jobs.EnqueueAsync(new Product(cached.Length));
            TaskCompletionSource<Product> handled = new(TaskCreationOptions.RunContinuationsAsynchronously);
            using CancellationTokenSource done = new();
            Task worker = jobs.RunWorkerAsync((job, _) => Task.FromResult(handled.TrySetResult(job.Value)), stoppingToken: done.Token);
            if (await handled.Task != new Product(6))
                throw new InvalidOperationException("A cache or the queue has lost a value.");
            await done.CancelAsync();
            await worker;
        }

        async Task WriteAsync(IKeyspace<int, Product> catalog)
        {
            for (int turn = 0; !stopping.IsCancellationRequested; turn++, await Task.Delay(50))
            {
                long began = Now();
                await catalog.SetAsync(turn % {{CatalogKeys}}, new Product(turn));
                Console.WriteLine($"set {turn % {{CatalogKeys}}} {turn} {began} {Now()}");
            }
        }

        async Task ReadAsync(IKeyspace<int, Product> catalog)
        {
            for (int turn = 0; !stopping.IsCancellationRequested; turn++, await Task.Delay(2))
            {
                long began = Now();
                ValueTask<GridValue<Product>> read = catalog.GetAsync(turn % {{CatalogKeys}});
                string action = read.IsCompleted ? "hit" : "get";
                string price = (await read).TryGet(out Product? found) ? $"{found.Price}" : "-";
                Console.WriteLine($"{action} {turn % {{CatalogKeys}}} {price} {began} {Now()}");
            }
        }

        sealed record Product(decimal Price);

        [JsonSerializable(typeof(Product))]
        sealed partial class StoredTypes : JsonSerializerContext;
        """;

    private const string OlderOrleansProgram = """
        using Grid.Client;
        using Grid.EntityFrameworkCore;
        using Microsoft.EntityFrameworkCore;
        using Microsoft.Extensions.DependencyInjection;
        using Microsoft.Extensions.Hosting;

        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(new() { Args = args });
        builder.UseOrleans(silo => silo.UseLocalhostClustering(int.Parse(builder.Configuration["SiloPort"]!), gatewayPort: 0));
        builder.AddGridClient(options => options.Timeout = options.ConnectTimeout = TimeSpan.FromMinutes(2));
        builder.Services.AddDbContext<ShopContext>(options => options.UseSqlite("Data Source=shop.db"));
        builder.Services.AddGridEntityCache<ShopContext>(cache => cache.IncludedTypes.Add(typeof(Product)));
        using IHost host = builder.Build();
        await host.StartAsync();
        ShopContext shop = host.Services.CreateScope().ServiceProvider.GetRequiredService<ShopContext>();
        await shop.Database.EnsureCreatedAsync();
        await shop.Database.ExecuteSqlRawAsync("INSERT INTO Products VALUES (1, 'Tea')");

        // A lookup that misses the cache reads the database, and fills the cache.
        IKeyspace rows = host.Services.GetRequiredService<IGrid>().GetKeyspace("entity-cache");
        for (int attempt = 0; attempt < 600 && !await rows.ScanAsync().AnyAsync(row => row.Value.Span.IndexOf("Tea"u8) >= 0); attempt++)
        {
            await shop.Products.FindCachedAsync(1);
            shop.ChangeTracker.Clear();
            await Task.Delay(100);
        }

        Console.WriteLine($"Cached: {await rows.ScanAsync().AnyAsync(row => row.Value.Span.IndexOf("Tea"u8) >= 0)}");
        long visits = await host.Services.GetRequiredService<IGrainFactory>().GetGrain<IPageGrain>("home").VisitAsync();
        string? version = System.Diagnostics.FileVersionInfo.GetVersionInfo(typeof(IGrainFactory).Assembly.Location).ProductVersion;
        Console.WriteLine($"Visit {visits} on Orleans {version}");
        await host.StopAsync();

        public sealed record Product(int Id, string Name);

        public sealed class ShopContext(DbContextOptions<ShopContext> options) : DbContext(options)
        {
            public DbSet<Product> Products => Set<Product>();
        }

        public interface IPageGrain : IGrainWithStringKey
        {
            Task<long> VisitAsync();
        }

        public sealed class PageGrain(IGrid grid) : Orleans.Grain, IPageGrain
        {
            public async Task<long> VisitAsync() => await grid.GetKeyspace<string, long>("visits").IncrementAsync(this.GetPrimaryKeyString());
        }
        """;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("Grid.Client.Core")]
    [InlineData("Grid.Caching")]
    [InlineData("Grid.WorkQueues")]
    [InlineData("Grid.FusionCache")]
    [InlineData("Grid.EntityFrameworkCore")]
    public void A_package_brings_no_Orleans(string package)
    {
        Assert.DoesNotContain(DependenciesOf(package), static name => name.Contains("Orleans", StringComparison.Ordinal));

        IEnumerable<string> DependenciesOf(string name) => Metadata(PackageOf(name)).Descendants()
            .Where(static element => element.Name.LocalName == "dependency")
            .Select(static dependency => dependency.Attribute("id")!.Value)
            .SelectMany(id => id.StartsWith("Grid.", StringComparison.Ordinal) ? DependenciesOf(id) : [id]);
    }

    [Fact]
    public async Task An_application_on_an_older_Orleans_uses_Grid_beside_its_own_cluster()
    {
        const string Orleans = """<PackageReference Include="Microsoft.Orleans.Server" Version="[10.2.2]" />""";
        const string Sqlite = """<PackageReference Include="Microsoft.EntityFrameworkCore.Sqlite" Version="11.0.1" />""";
        string program = await PublishAsync("older-orleans", ReferenceTo("Grid.EntityFrameworkCore") + Sqlite + Orleans, OlderOrleansProgram);
        IHost silo = await EmbeddedHost.StartSiloAsync();
        try
        {
            string output = await workshop.RunAsync(
                workshop.Folder("older-orleans"), program, $"--SiloPort={Ports.Free(1)[0]}", $"--ConnectionStrings:grid={EmbeddedHost.GatewayOf(silo)}");

            Assert.Contains("Cached: True", output, StringComparison.Ordinal);
            Assert.Contains("Visit 1 on Orleans 10.2.", output, StringComparison.Ordinal);
            Assert.Equal(1, (await EmbeddedHost.GridOf(silo).GetKeyspace<string, long>("visits").GetAsync("home", cancellationToken: Token)).Value);
        }
        finally
        {
            await EmbeddedHost.StopAsync(silo);
        }
    }

    [Fact]
    public async Task A_native_program_with_TLS_a_user_and_leases_survives_the_loss_of_its_only_address()
    {
        // The compiler links with gcc, and this package brings the C library's files.
        Tool.Need("g++");
        const string Hosting = """<PackageReference Include="Microsoft.Extensions.Hosting" Version="11.0.1" />""";
        string references = ReferenceTo("Grid.Caching") + ReferenceTo("Grid.WorkQueues") + Hosting;
        string program = await PublishAsync("native", references, CatalogProgram, "-p:PublishAot=true");
        await using SecureCluster cluster = await SecureCluster.StartAsync("--Grid:ShardCount=6");
        await cluster.AddUserAsync("shop", "secret", "*=data");
        await cluster.Admin.Grid.ConfigureKeyspaceAsync("catalog", new KeyspaceSettings { LeasedCache = true }, Token);
        Dictionary<string, string?> settings = cluster.ClientSettings("shop", "secret");
        settings["ConnectionStrings:grid"] = $"{cluster.Hosts[0]}:{cluster.GatewayPort}";
        await using ChildProcess client =
            ChildProcess.Start(program, settings.Select(static setting => $"--{setting.Key}={setting.Value}"), workshop.Folder("native"));

        await UntilEveryKeyIsWrittenAndHitAsync(client);
        await cluster.KillAsync(0);
        await UntilEveryKeyIsWrittenAndHitAsync(client);
        client.Terminate();

        Assert.True(await client.ExitAsync(Until.Limit) == 0, client.Errors);
        History history = new(0, [.. CallsOf(client).Select(ToOperation)]);
        Assert.All(
            LinearizabilityChecker.Check(history), static key => Assert.True(key.Verdict == LinearizabilityVerdict.Linearizable, key.Excerpt));
    }

    /// <summary>Omits the last line, which may be incomplete.</summary>
    private static string[][] CallsOf(ChildProcess client) => [.. client.Output.Split('\n').SkipLast(1).Select(static line => line.Split(' '))];

    private static async Task UntilEveryKeyIsWrittenAndHitAsync(ChildProcess client)
    {
        foreach (string action in (string[])["set", "hit"])
        {
            int earlier = CallsOf(client).Length;
            await Until.TrueAsync(
                () => CallsOf(client).Skip(earlier).Count(call => call[0] == action) > CatalogKeys,
                () => $"the program reports too few calls of the kind '{action}': {client.Errors}");
        }
    }

    private static HistoryOperation ToOperation(string[] call) => new()
    {
        Client = call[0] == "set" ? 1 : 2,
        Keyspace = "catalog",
        Key = call[1],
        Action = call[0] == "set" ? HistoryAction.Set : HistoryAction.Get,
        Value = call[0] == "set" ? call[2] : "",
        Found = call[0] == "set" || call[2] == "-" ? null : call[2],
        Outcome = call[2] == "-" ? HistoryOutcome.Absent : HistoryOutcome.Done,
        CallUs = long.Parse(call[3], CultureInfo.InvariantCulture),
        ReturnUs = long.Parse(call[4], CultureInfo.InvariantCulture),
    };

    private string ReferenceTo(string package) =>
        $"""<PackageReference Include="{package}" Version="{Text(Metadata(PackageOf(package)), "version")}" />""";
}

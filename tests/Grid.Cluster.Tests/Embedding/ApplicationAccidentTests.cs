using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using Grid.Client;
using Grid.Cluster.Tests.Server;
using Grid.Node.Copies;
using Grid.Replication.Layout;
using Grid.Silo;
using Grid.Silo.Hosting;
using Grid.Silo.Membership.Peers;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Xunit;

namespace Grid.Cluster.Tests.Embedding;

/// <summary>Tests how an embedded silo starts, and how it ends when its application fails.</summary>
public sealed class ApplicationAccidentTests
{
    private static readonly string[] AnyPorts = ["Silo:SiloPort=0", "Silo:GatewayPort=0", "Grid:ShardCount=8", EmbeddedHost.LongTimeout];

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_host_that_fails_to_start_hands_over_its_only_copies(bool isSeparate)
    {
        const string NoReplicas = "Grid:Replicas=0";
        using IHost first = await EmbeddedHost.StartSiloAsync(NoReplicas, "Grid:RebalanceDelayMs=100");
        await WriteAsync(first);
        Gate gate = new();
        using IHost failing = EmbeddedHost.Build(
            builder => (isSeparate ? builder.AddSeparateGridSilo() : builder.AddGrid()).Services.AddHostedService(_ => gate),
            [.. AnyPorts, NoReplicas, "Grid:RebalanceDelayMs=100", SeedOf(first)]);
        Task starting = failing.StartAsync(Token);
        await Until.TrueAsync("shards have moved", () => gate.IsReached && CopiesOf(first) <= 4);

        gate.Fail();

        Assert.Equal(Gate.Error, (await Assert.ThrowsAsync<InvalidOperationException>(() => starting)).Message);
        await ((IAsyncDisposable)failing).DisposeAsync();
        Assert.Equal(8, CopiesOf(first));
        Assert.Equal(100, await CountAsync(first));
        await first.StopAsync(Token);
    }

    [Fact]
    public async Task A_silo_is_proven_after_its_application_has_started_and_run_unless_the_cluster_is_empty()
    {
        string[] settings = [.. AnyPorts, "Grid:Replicas=0", "Grid:RebalanceDelayMs=100"];
        using IHost first = await EmbeddedHost.StartSiloAsync([.. settings, "Grid:TrialPeriodMs=3600000"]);
        await Until.TrueAsync("the first silo is proven", () => TenureOf(first) == SiloTenure.Proven);
        await WriteAsync(first);
        Gate gate = new();
        using IHost second = EmbeddedHost.Build(
            builder => builder.AddGrid().Services.AddHostedService(_ => gate), [.. settings, SeedOf(first), "Grid:TrialPeriodMs=3000"]);
        Task starting = second.StartAsync(Token);
        await Until.TrueAsync("the second silo has joined", () => gate.IsReached);
        Assert.Equal(SiloTenure.Starting, TenureOf(second));

        gate.Open();
        await starting;

        await Until.TrueAsync("it is on trial", () => TenureOf(second) != SiloTenure.Starting);
        await Until.TrueAsync("it has copies", () => CopiesOf(second) > 0);
        Assert.Equal(SiloTenure.Proven, TenureOf(second));
        await second.StopAsync(Token);
        await first.StopAsync(Token);
    }

    [Theory]
    [InlineData(SiloStatus.Joining)]
    [InlineData(SiloStatus.ShuttingDown)]
    [InlineData(SiloStatus.Stopping)]
    public async Task A_member_that_ended_while_it_was_not_active_is_declared_dead(SiloStatus status)
    {
        using IHost host = await EmbeddedHost.StartSiloAsync("Grid:ProbeTimeoutMs=650");
        using Socket gone = EmbeddedHost.BindRefused();
        SiloAddress silo = SiloAddress.New((IPEndPoint)gone.LocalEndPoint!, 1);
        IMembershipTable table = host.Services.GetRequiredService<IMembershipTable>();
        MembershipEntry row = new() { SiloAddress = silo, Status = status, SiloName = "gone", HostName = "gone", StartTime = DateTime.UtcNow };
        await Until.AnswersAsync("the row is written", async () =>
            await table.InsertRowAsync(row, (await table.ReadAllAsync(Token)).Version.Next(), Token));

        IClusterMembershipService members = host.Services.GetRequiredService<IClusterMembershipService>();
        await members.Refresh(cancellationToken: Token);

        await Until.TrueAsync("it is dead", () => members.CurrentSnapshot.GetSiloStatus(silo) == SiloStatus.Dead);
        await host.StopAsync(Token);
    }

    [Fact]
    public async Task A_member_whose_last_report_hides_its_death_is_seen_as_dead()
    {
        using IHost host = await EmbeddedHost.StartSiloAsync("Grid:ProbeTimeoutMs=650");
        using Socket gone = EmbeddedHost.BindRefused();
        SiloAddress silo = SiloAddress.New((IPEndPoint)gone.LocalEndPoint!, 1);
        IMembershipTable table = host.Services.GetRequiredService<IMembershipTable>();
        IClusterMembershipService members = host.Services.GetRequiredService<IClusterMembershipService>();
        MembershipEntry row = new() { SiloAddress = silo, Status = SiloStatus.Stopping, SiloName = "gone", HostName = "gone" };
        await Until.AnswersAsync("the row is written", async () =>
            await table.InsertRowAsync(row, (await table.ReadAllAsync(Token)).Version.Next(), Token));
        await members.Refresh(cancellationToken: Token);

        // The table and the view now disagree in one version, as they do after the report of a host that was only disposed of.
        row.Status = SiloStatus.Dead;
        await Until.AnswersAsync("the row is dead", async () =>
        {
            MembershipTableData read = await table.ReadAllAsync(Token);
            return await table.UpdateRowAsync(row, read.TryGet(silo)!.Item2, read.Version, Token);
        });

        await Until.TrueAsync("it is dead", () => members.CurrentSnapshot.GetSiloStatus(silo) == SiloStatus.Dead);
        await host.StopAsync(Token);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_new_process_takes_over_the_ports_and_the_directory_of_its_predecessor(bool hasDisk)
    {
        using TemporaryDirectory folder = new();
        int[] ports = Ports.Free(2);
        string[] settings =
        [
            $"Silo:SiloPort={ports[0]}", $"Silo:GatewayPort={ports[1]}", "Grid:ShardCount=8", "Silo:StartWaitSeconds=120",
            $"Grid:DataDirectory={(hasDisk ? folder.Sub("data") : "")}",
        ];
        IHost old = await EmbeddedHost.StartSiloAsync(settings);
        await WriteAsync(old);
        ConcurrentQueue<string> log = new();
        using IHost successor = EmbeddedHost.BuildSilo(log, settings);
        Task starting = Task.Run(() => successor.StartAsync(Token), Token);
        await Until.TrueAsync("it waits", () => starting.IsCompleted || log.Any(static line => line.Contains("for that process to stop")));

        await EmbeddedHost.StopAsync(old);

        await starting;
        Assert.Equal(hasDisk ? 100 : 0, await CountAsync(successor));
        await successor.StopAsync(Token);
    }

    [Fact]
    public async Task An_optional_silo_that_finds_no_cluster_fails_fast_holds_back_a_rollout_and_joins_later()
    {
        int[] ports = Ports.Free(1);
        using IHost host = BuildOptional($"ConnectionStrings:grid=127.0.0.1:{ports[0]}");

        await host.StartAsync(Token);

        GridUnavailableException rejected = await Assert.ThrowsAsync<GridUnavailableException>(() => WriteAsync(host));
        Assert.Contains("was not sent", rejected.Message, StringComparison.Ordinal);
        Assert.Equal(HealthStatus.Unhealthy, await CheckAsync(host));
        using IHost seed = await EmbeddedHost.StartSiloAsync($"Silo:SiloPort={ports[0]}");
        await Until.AnswersAsync("it is ready", async () => await CheckAsync(host) == HealthStatus.Healthy);
        await EmbeddedHost.GridOf(host).WaitUntilReadyAsync(Until.Limit, Token);
        await WriteAsync(seed);
        Assert.Equal("tea", (await CartsOf(host).GetAsync(1, new CallOptions { Timeout = Until.Limit }, Token)).Value);
        await host.StopAsync(Token);
        await seed.StopAsync(Token);
    }

    [Fact]
    public async Task An_optional_silo_stops_while_it_is_still_searching()
    {
        using Socket gone = EmbeddedHost.BindRefused();
        using IHost host = BuildOptional($"ConnectionStrings:grid={gone.LocalEndPoint}");
        await host.StartAsync(Token);

        await Until.OverAsync("the host stops", host.StopAsync(Token));

        Assert.False(host.Services.GetRequiredService<GridHealth>().IsStarted);
    }

    [Fact]
    public async Task An_optional_silo_is_ready_while_the_whole_cluster_waits()
    {
        using IHost host = BuildOptional("Grid:BootstrapSilos=2");

        await host.StartAsync(Token);

        await Until.AnswersAsync("it is ready", async () => await CheckAsync(host) == HealthStatus.Degraded);
        Assert.Empty(host.Services.GetRequiredService<GridHealth>().Obstacles());
        await host.StopAsync(Token);
    }

    [Theory]
    [InlineData("Grid:Profile=Production", "Grid:MemoryMax has the profile's default", true)]
    [InlineData("Grid:Profile=Production Grid:MemoryMax=80%", "Grid:MemoryMax", false)]
    [InlineData("Grid:Profile=Cache", "Grid:MemoryMax", false)]
    [InlineData("Grid:RecoverUnattended=true", "Grid:RecoverUnattended has no effect", true)]
    [InlineData("Grid:RecoverUnattended=true Grid:Profile=Cache", "Grid:RecoverUnattended has no effect", false)]
    public void Startup_warns_about_a_setting_that_does_not_suit_the_application(string settings, string warning, bool isExpected)
    {
        using IHost host = EmbeddedHost.Build(static builder => builder.AddGrid(), [.. AnyPorts, .. settings.Split(' ')]);

        IEnumerable<string> warnings = host.Services.GetRequiredService<SetupWarnings>().BeforeJoining();

        Assert.Equal(isExpected, warnings.Any(text => text.StartsWith(warning, StringComparison.Ordinal)));
    }

    [Theory]
    [InlineData("carts-silos:11111", true)]
    [InlineData("10.0.0.1:11111", false)]
    [InlineData("localhost:11111", false)]
    public void Production_accepts_one_DNS_name_for_all_instances(string seed, bool isAccepted)
    {
        ProductionRequirements requirements = new()
        {
            Grid = new GridOptions { Profile = GridProfile.Production, DataDirectory = "data" },
            Security = new GridSecurityOptions { AllowInsecure = true },
            Seeds = [Grid.Client.Hosting.HostPort.Parse(seed, 0)!.Value],
            SeedsKey = "ConnectionStrings:grid",
            Address = null,
        };

        Assert.Equal(isAccepted, requirements.Check() is null);
    }

    private static IHost BuildOptional(string setting) => EmbeddedHost.Build(
        static builder =>
        {
            builder.AddGrid().AddGridClient(static client => (client.Optional, client.Timeout) = (true, TimeSpan.FromSeconds(2)));
            builder.Services.AddHealthChecks().AddGrid();
        },
        [.. AnyPorts, setting]);

    private static async Task<HealthStatus> CheckAsync(IHost host) =>
        (await host.Services.GetRequiredService<HealthCheckService>().CheckHealthAsync(Token)).Status;

    private static string SeedOf(IHost host) => $"ConnectionStrings:grid=127.0.0.1:{EmbeddedHost.EndpointsOf(host).SiloPort}";

    private static int CopiesOf(IHost host) => host.Services.GetRequiredService<CopyHost>().All.Count(static copy => copy.Primary is { IsDown: false });

    private static SiloTenure TenureOf(IHost host) => host.Services.GetRequiredService<SiloRole>().Tenure;

    private static IKeyspace<int, string> CartsOf(IHost host) => EmbeddedHost.GridOf(host).GetKeyspace<int, string>("carts");

    private static async Task WriteAsync(IHost host)
    {
        for (int cart = 0; cart < 100; cart++)
            await CartsOf(host).SetAsync(cart, "tea", cancellationToken: Token);
    }

    private static async Task<long> CountAsync(IHost host) => (await CartsOf(host).GetStatisticsAsync(cancellationToken: Token)).Entries;

    /// <summary>A hosted service whose start ends when the test says so.</summary>
    private sealed class Gate : IHostedService
    {
        public const string Error = "The application cannot reach its database.";

        private readonly TaskCompletionSource _outcome = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public bool IsReached { get; private set; }

        public void Open() => _outcome.SetResult();

        public void Fail() => _outcome.SetException(new InvalidOperationException(Error));

        public Task StartAsync(CancellationToken cancellationToken)
        {
            IsReached = true;
            return _outcome.Task;
        }

        public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
    }
}

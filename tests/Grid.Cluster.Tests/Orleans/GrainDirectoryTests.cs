using System.Diagnostics;
using Grid.Client;
using Grid.Cluster.Tests.Embedding;
using Grid.Cluster.Tests.Server;
using Grid.OrleansProviders;
using Grid.Silo;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using Orleans.GrainDirectory;
using Xunit;

namespace Grid.Cluster.Tests.OrleansProviders;

/// <summary>
/// Tests the grain directory with the cases of the Orleans provider test kit, and tests the registrations of departed silos.
/// </summary>
[Collection(SharedGrains.Name)]
public sealed class GrainDirectoryTests(GrainSilo silo)
{
    private readonly GrainId _grain = GrainId.Create("found", Guid.NewGuid().ToString("N"));

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private IGrainDirectory Directory => DirectoryOf(silo.Host);

    [Fact]
    public async Task A_registration_is_found_until_it_is_taken_back()
    {
        GrainAddress address = New();
        Assert.Null(await Directory.Lookup(_grain, Token));
        Assert.Equal(address, await Directory.Register(address, null, Token));
        GrainAddress? found = await Directory.Lookup(_grain, Token);
        Assert.Equal((address, address.MembershipVersion), (found, found!.MembershipVersion));
        await Directory.Unregister(address, Token);
        Assert.Null(await Directory.Lookup(_grain, Token));
        await Directory.Unregister(address, Token);
    }

    [Fact]
    public async Task A_second_registration_returns_the_first()
    {
        GrainAddress first = New();
        await Directory.Register(first, Token);
        Assert.Equal(first, await Directory.Register(New(), Token));
        Assert.Equal(first, await Directory.Register(New(first.ActivationId, "10.0.23.14:1000@4583"), null, Token));
        Assert.Equal(first, await Directory.Register(first, Token));
        await Directory.Unregister(New(), Token);
        Assert.Equal(first, await Directory.Lookup(_grain, Token));
    }

    [Fact]
    public async Task Replacing_a_registration_requires_the_current_one()
    {
        GrainAddress first = New(), second = New(), third = New(first.ActivationId, "10.0.23.14:1000@4583");
        Assert.Equal(first, await Directory.Register(first, third, Token));
        Assert.Equal(second, await Directory.Register(second, first, Token));
        Assert.Equal(second, await Directory.Register(third, first, Token));
        Assert.Equal(second, await Directory.Lookup(_grain, Token));
    }

    [Fact]
    public async Task One_concurrent_registration_wins_and_all_callers_get_the_winner()
    {
        GrainAddress previous = New();
        await Directory.Register(previous, Token);
        GrainAddress?[] reported = await Task.WhenAll(Enumerable.Range(0, 50).Select(_ => Directory.Register(New(), previous, Token)));
        Assert.NotEqual(previous, Assert.Single(reported.Distinct()));
        Assert.Equal(reported[0], await Directory.Lookup(_grain, Token));
    }

    [Fact]
    public async Task Grains_of_silos_that_are_gone_are_removed_and_no_others()
    {
        GrainAddress[] addresses = [.. Enumerable.Range(0, 300).Select(i => New(grain: i, at: $"10.0.23.12:{1000 + (i % 3)}@5678"))];
        await Task.WhenAll(addresses.Select(address => Directory.Register(address, Token)));
        await Directory.UnregisterSilos([], Token);
        await Directory.UnregisterSilos([SiloAddress.FromParsableString("10.0.23.12:1000@5678"), SiloAddress.FromParsableString("10.0.23.12:1001@5678"), SiloAddress.FromParsableString("10.0.23.12:1002@5679")], Token);
        GrainAddress?[] found = await Task.WhenAll(addresses.Select(address => Directory.Lookup(address.GrainId, Token)));
        Assert.Equal(addresses.Select(static (address, i) => i % 3 == 2 ? address : null), found);
    }

    [Fact]
    public async Task A_grain_is_in_the_directory_that_it_names_as_long_as_it_is_active()
    {
        ITravellerGrain traveller = silo.Grains.GetGrain<ITravellerGrain>("marco");
        SiloAddress where = await traveller.WhereAsync();
        Assert.Equal(where, (await Directory.Lookup(traveller.GetGrainId(), Token))!.SiloAddress);
        await traveller.LeaveAsync();
        await Until.AnswersAsync("the grain is out of the directory", async () => await Directory.Lookup(traveller.GetGrainId(), Token) is null);

        // The grid's own grains use a different directory.
        await foreach (ScanEntry<string, string> entry in silo.Grid.GetKeyspace<string, string>(GridGrainDirectory.Keyspace).ScanAsync(cancellationToken: Token))
            Assert.StartsWith("places/found/", entry.Key, StringComparison.Ordinal);
    }

    [Fact]
    public async Task When_a_silo_stops_its_grains_leave_the_directory_and_the_last_one_stops_as_soon()
    {
        IHost first = await StartAsync();
        IHost second = await StartAsync($"ConnectionStrings:grid=127.0.0.1:{EmbeddedHost.EndpointsOf(first).SiloPort};cluster=grid");
        SiloAddress[] silos = [AddressOf(first), AddressOf(second)];
        GrainAddress[] addresses = [.. Enumerable.Range(0, 20).Select(i => New(grain: i, at: silos[i % 2].ToParsableString(), host: second))];
        await Task.WhenAll(addresses.Select(address => DirectoryOf(second).Register(address, Token)));
        ITravellerGrain[] travellers = [.. Enumerable.Range(0, 20).Select(i => Traveller(first, i))];
        Assert.All(await Task.WhenAll(travellers.Select(static traveller => traveller.WhereAsync())), where => Assert.Contains(where, silos));

        ShutdownMonitor ofFirst = first.Services.GetRequiredService<ShutdownMonitor>(), ofSecond = second.Services.GetRequiredService<ShutdownMonitor>();
        CancellationToken[] signals = [ofSecond.SiloStopping, ofSecond.ClusterStopping, ofFirst.SiloStopping, ofFirst.ClusterStopping];
        long start = Stopwatch.GetTimestamp();
        await EmbeddedHost.StopAsync(second);
        Assert.Equal([true, false, false, false], signals.Select(static signal => signal.IsCancellationRequested));
        TimeSpan other = Stopwatch.GetElapsedTime(start);
        await UntilAllAreAtAsync(first);
        Assert.Equal(addresses.Select(static (address, i) => i % 2 == 0 ? address : null), await Task.WhenAll(addresses.Select(address => DirectoryOf(first).Lookup(address.GrainId, Token))));
        Assert.All(await Task.WhenAll(travellers.Select(static traveller => traveller.WhereAsync())), where => Assert.Equal(silos[0], where));

        // Unanswered calls would delay this stop. If the machine is so slow that the other stop took long, this one may too.
        start = Stopwatch.GetTimestamp();
        await EmbeddedHost.StopAsync(first);
        Assert.InRange(Stopwatch.GetElapsedTime(start), TimeSpan.Zero, TimeSpan.FromSeconds(20) + (5 * other));
        Assert.True(signals[3].IsCancellationRequested);
    }

    /// <summary>The last silo cannot unregister its grains, and with a data directory their registrations survive it.</summary>
    [Fact]
    public async Task After_a_full_stop_the_directory_forgets_the_silos_that_were()
    {
        using TemporaryDirectory folder = new();
        int[] ports = Ports.Free(2);
        string[] settings = [$"Silo:SiloPort={ports[0]}", $"Silo:GatewayPort={ports[1]}", $"Grid:DataDirectory={folder.Sub("data")}", "Grid:ShardCount=1"];
        IHost host = await StartAsync(settings);
        await Task.WhenAll(Enumerable.Range(0, 20).Select(i => Traveller(host, i).WhereAsync()));
        await UntilOnDiskAsync(host);
        await EmbeddedHost.StopAsync(host);

        host = await StartAsync(settings);
        Assert.Equal(AddressOf(host), await Traveller(host, 0).WhereAsync());
        await UntilAllAreAtAsync(host);
        await EmbeddedHost.StopAsync(host);
    }

    [Fact]
    public async Task Entries_restored_from_another_cluster_do_not_block_activation()
    {
        GrainAddress foreign = New(), own = New();
        string restored = GridGrainDirectory.Write(foreign, new MembershipVersion(1_000_000));
        await silo.Grid.GetKeyspace<string, string>(GridGrainDirectory.Keyspace).SetAsync($"places/{_grain}", restored, cancellationToken: Token);
        Assert.Null(await Directory.Lookup(_grain, Token));
        Assert.Equal(own, await Directory.Register(own, Token));
        Assert.Equal(own, await Directory.Lookup(_grain, Token));
    }

    [Fact]
    public async Task A_confirmed_registration_is_found_and_kept_whatever_its_membership_version()
    {
        GrainAddress first = New();
        first = new() { GrainId = _grain, ActivationId = first.ActivationId, SiloAddress = first.SiloAddress, MembershipVersion = new(1_000_000) };
        Assert.Equal(first, await Directory.Register(first, Token));
        Assert.Equal(first, await Directory.Lookup(_grain, Token));
        Assert.Equal(first, await Directory.Register(New(), Token));
    }

    [Fact]
    public void The_directory_of_the_grids_own_grains_is_not_kept_in_the_grid()
    {
        ArgumentException refusal = Assert.Throws<ArgumentException>(static () => EmbeddedHost.Build(static builder => builder.UseOrleans(static orleans => orleans.AddGridGrainDirectory("default"))));
        Assert.StartsWith("Grain directory 'default' locates the grid's own grains", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_directory_that_would_forget_grains_is_refused()
    {
        using IHost host = EmbeddedHost.Build(Add, "Silo:SiloPort=0", "Silo:GatewayPort=0", "Grid:Keyspaces:orleans-directory:Eviction=LeastRecentlyUsed");
        OptionsValidationException refusal = await Assert.ThrowsAsync<OptionsValidationException>(() => host.StartAsync(Token));
        Assert.Contains("Grid:Keyspaces:orleans-directory must keep its entries", refusal.Message, StringComparison.Ordinal);
    }

    private static void Add(HostApplicationBuilder builder)
    {
        builder.AddGrid();
        builder.UseOrleans(static orleans => orleans.AddGridGrainDirectory(TravellerGrain.Directory));
    }

    private static async Task<IHost> StartAsync(params string[] settings)
    {
        IHost host = EmbeddedHost.Build(Add, ["Silo:SiloPort=0", "Silo:GatewayPort=0", "Grid:ShardCount=8", EmbeddedHost.LongTimeout, .. settings]);
        await host.StartAsync(Token);
        return host;
    }

    private static ITravellerGrain Traveller(IHost host, int number) => host.Services.GetRequiredService<IGrainFactory>().GetGrain<ITravellerGrain>($"{number}");

    private static Task UntilAllAreAtAsync(IHost host)
    {
        string silo = AddressOf(host).ToParsableString();
        IKeyspace<string, string> registrations = EmbeddedHost.GridOf(host).GetKeyspace<string, string>(GridGrainDirectory.Keyspace);
        return Until.AnswersAsync($"the directory has grains of {silo} only", async () =>
        {
            await foreach (ScanEntry<string, string> entry in registrations.ScanAsync(cancellationToken: Token))
            {
                if (!entry.Value!.EndsWith(silo, StringComparison.Ordinal))
                    return false;
            }

            return true;
        });
    }

    private static IGrainDirectory DirectoryOf(IHost host) => host.Services.GetRequiredKeyedService<IGrainDirectory>(TravellerGrain.Directory);

    private static Task UntilOnDiskAsync(IHost host) => Until.AnswersAsync("the shard is on the silo's disk", async () =>
    {
        try
        {
            await EmbeddedHost.GridOf(host).GetKeyspace<string, int>("a").SetAsync("key", 1, options: new CallOptions { Durability = Durability.Persisted }, cancellationToken: Token);
            return true;
        }
        catch (GridNotPersistedException)
        {
            return false;
        }
    });

    private static MembershipVersion VersionOf(IHost host) => host.Services.GetRequiredService<IClusterMembershipService>().CurrentSnapshot.Version;

    private static SiloAddress AddressOf(IHost host) => host.Services.GetRequiredService<ILocalSiloDetails>().SiloAddress;

    private GrainAddress New(ActivationId? activation = null, string at = "10.0.23.12:1000@5678", int? grain = null, IHost? host = null) => new()
    {
        ActivationId = activation ?? ActivationId.NewId(),
        GrainId = grain is null ? _grain : GrainId.Create(_grain.Type, $"{_grain.Key}-{grain}"),
        SiloAddress = SiloAddress.FromParsableString(at),
        MembershipVersion = VersionOf(host ?? silo.Host),
    };
}

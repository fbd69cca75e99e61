using System.Runtime.CompilerServices;
using Grid.Replication.Suspension;
using Grid.Silo;
using Grid.Silo.Membership;
using Grid.Silo.Metadata;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Storage;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>The stored suspensions, and how they reach a silo's membership view.</summary>
public sealed class SuspensionStoreTests
{
    private readonly LosingStorage _storage = new();

    [Fact]
    public async Task When_two_silos_suspend_each_other_only_the_first_succeeds()
    {
        (SuspensionStore first, _) = Silo();
        (SuspensionStore second, SiloMembership seen) = Silo();
        Assert.True(await first.TryWriteAsync(new Suspensions(1, ["b"])));
        Assert.False(await second.TryWriteAsync(new Suspensions(1, ["a"])));
        Assert.Equal("b", Assert.Single(seen.Current.Suspensions.Silos));
    }

    [Fact]
    public async Task A_change_between_the_read_and_the_write_is_not_overwritten()
    {
        (SuspensionStore store, SiloMembership seen) = Silo();
        _storage.Writes = () => _storage.Value = new SuspensionsState { Version = 1, Silos = ["b"] };
        Assert.False(await store.TryWriteAsync(new Suspensions(1, ["a"])));
        Assert.Equal("b", Assert.Single(seen.Current.Suspensions.Silos));
    }

    [Fact]
    public async Task A_lost_value_stays_in_effect_until_the_next_change_restores_it()
    {
        (SuspensionStore store, SiloMembership seen) = Silo();
        await store.TryWriteAsync(new Suspensions(1, ["b"]));
        _storage.Value = null;
        await store.InspectAsync();
        Assert.True(seen.Current.Suspensions.Contains("b"));
        Assert.True(await store.TryWriteAsync(new Suspensions(2, [])));
        Assert.Equal(2, Assert.IsType<SuspensionsState>(_storage.Value).Version);
    }

    [Fact]
    public void An_embedded_silo_keeps_the_probes_of_Orleans_and_reads_and_writes_the_golden_value()
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Configuration.AddInMemoryCollection([new("Silo:SiloPort", "0"), new("Silo:GatewayPort", "0")]);
        builder.AddGrid();
        using IHost host = builder.Build();
        ClusterMembershipOptions used = host.Services.GetRequiredService<IOptions<ClusterMembershipOptions>>().Value, orleans = new();
        Assert.Equal((orleans.ProbeTimeout, orleans.NumMissedProbesLimit), (used.ProbeTimeout, used.NumMissedProbesLimit));

        IGrainStorageSerializer serializer = host.Services.GetRequiredService<IGrainStorageSerializer>();
        SuspensionsState state = serializer.Deserialize<SuspensionsState>(new BinaryData(Golden()))!;
        Assert.Equal((3, "127.0.0.1:11112@157237527"), (state.Version, Assert.Single(state.Silos)));
        Assert.Equal(Golden(), serializer.Serialize(state).ToString());
    }

    private (SuspensionStore Store, SiloMembership Membership) Silo()
    {
        IOptions<GridOptions> options = Options.Create(new GridOptions());
        ServiceProvider services = new ServiceCollection()
            .AddKeyedSingleton<IGrainStorage>(options.Value.RecordStorage, _storage)
            .BuildServiceProvider();
        SiloMembership membership = new(new FakeMembership(), new FakeSilo());
        return (new SuspensionStore(services, membership, options, TimeProvider.System, NullLogger<SuspensionStore>.Instance), membership);
    }

    private static string Golden([CallerFilePath] string path = "") =>
        File.ReadAllLines(Path.Combine(Path.GetDirectoryName(path)!, "golden-suspensions-1.txt"))[0];
}

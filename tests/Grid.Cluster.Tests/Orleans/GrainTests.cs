using Grid.Client;
using Grid.Client.Contracts;
using Grid.Cluster.Tests.Embedding;
using Grid.OrleansProviders;
using Grid.Silo;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using Orleans.Storage;
using Xunit;

namespace Grid.Cluster.Tests.OrleansProviders;

/// <summary>Tests grains whose state, reminders and subscriptions are in the grid.</summary>
[Collection(SharedGrains.Name)]
public sealed class GrainTests(GrainSilo silo)
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_raw_get_or_add_returns_an_existing_value_only_if_there_was_one()
    {
        IKeyspaceGrain raw = silo.Grains.GetGrain<IKeyspaceGrain>("get-or-add");
        SetRequest request = new() { Key = [1], Value = [2], When = SetWhen.Absent, ReturnExisting = true };
        Assert.Null((await raw.SetAsync(request)).Existing);
        Assert.Equal([2], (await raw.SetAsync(request)).Existing?.ToArray());
    }

    [Fact]
    public async Task A_grains_state_outlives_its_activation()
    {
        IAccountGrain ada = silo.Grains.GetGrain<IAccountGrain>("ada");
        Assert.Equal(3, await ada.AddAsync(3));
        (_, Guid first) = await ada.GetAsync();
        await ada.LeaveAsync();
        (int sum, Guid second) = await ada.GetAsync();
        Assert.Equal(3, sum);
        Assert.NotEqual(first, second);
        Assert.Equal(5, await ada.AddAsync(2));
    }

    [Fact]
    public async Task An_activation_that_knows_an_older_state_fails_and_the_next_one_knows_the_newest()
    {
        IAccountGrain eve = silo.Grains.GetGrain<IAccountGrain>("eve");
        await eve.AddAsync(1);
        IGrainStorage storage = silo.Host.Services.GetRequiredService<IGrainStorage>();
        GrainState<Account> state = new();
        await storage.ReadStateAsync("account", eve.GetGrainId(), state);
        state.State!.Sum = 100;
        await storage.WriteStateAsync("account", eve.GetGrainId(), state);

        await Assert.ThrowsAsync<InconsistentStateException>(() => eve.AddAsync(1));
        Assert.Equal(101, await eve.AddAsync(1));
    }

    [Fact]
    public async Task A_reminder_fires_until_it_is_unregistered()
    {
        IAccountGrain bob = silo.Grains.GetGrain<IAccountGrain>("bob");
        IReminderTable table = silo.Host.Services.GetRequiredService<IReminderTable>();
        await bob.RemindAsync("pay");
        await Until.AnswersAsync("the reminder comes", async () => await bob.RemindedAsync() == "pay");
        Assert.NotNull(await table.ReadRow(bob.GetGrainId(), "pay"));
        await bob.ForgetAsync("pay");
        Assert.Null(await table.ReadRow(bob.GetGrainId(), "pay"));
    }

    [Fact]
    public async Task Subscriptions_to_streams_are_in_the_grid_as_long_as_they_last()
    {
        IKeyspace subscriptions = silo.Grid.GetKeyspace("orleans:PubSubStore");
        IAccountGrain joe = silo.Grains.GetGrain<IAccountGrain>("joe");
        await joe.SubscribeAsync("news");
        Assert.Equal(1, (await subscriptions.GetStatisticsAsync(cancellationToken: Token)).Entries);
        await joe.UnsubscribeAsync();
        Assert.Equal(0, (await subscriptions.GetStatisticsAsync(cancellationToken: Token)).Entries);
    }

    [Fact]
    public async Task A_storage_that_the_configuration_asks_for_has_its_options_from_there()
    {
        GridGrainStorageOptions options = silo.Host.Services.GetRequiredService<IOptionsMonitor<GridGrainStorageOptions>>().Get("configured");
        Assert.Equal("chosen", options.Keyspace);
        Assert.Equal(Durability.Primary, options.Durability);
        GrainState<Account> state = new(new Account { Sum = 1 });
        await silo.Host.Services.GetRequiredKeyedService<IGrainStorage>("configured").WriteStateAsync("account", GrainId.Create("account", "a"), state);
        Assert.True(await silo.Grid.GetKeyspace("chosen").ExistsAsync("account/a/account"u8, cancellationToken: Token));
    }

    [Theory]
    [InlineData("grid")]
    [InlineData("mine")]
    public async Task The_grids_own_records_are_not_kept_in_the_grid(string name)
    {
        using IHost host = EmbeddedHost.Build(
            builder =>
            {
                builder.AddGrid();
                builder.UseOrleans(orleans => orleans.AddGridGrainStorage(name));
            },
            "Silo:SiloPort=0", "Silo:GatewayPort=0", $"Grid:RecordStorage={name}");
        OptionsValidationException refusal = await Assert.ThrowsAsync<OptionsValidationException>(() => host.StartAsync(Token));
        Assert.Contains($"Grain storage '{name}' holds the cluster metadata", refusal.Message, StringComparison.Ordinal);
    }
}

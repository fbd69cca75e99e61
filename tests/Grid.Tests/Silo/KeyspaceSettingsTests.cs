using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Replication.Primary;
using Grid.Silo;
using Grid.Silo.Events;
using Grid.Silo.Keyspaces;
using Grid.Silo.Membership;
using Grid.Silo.Metadata.Migration;
using Grid.Storage;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Microsoft.Extensions.Time.Testing;
using Orleans.Storage;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Tests keyspace settings in the cluster metadata: the allowed changes, and which settings a silo applies.</summary>
public sealed class KeyspaceSettingsTests
{
    private const string Pages = "pages";
    private static readonly KeyspaceSettings Small = new() { EntriesMax = 640, Eviction = KeyspaceEviction.LeastRecentlyUsed };

    [Fact]
    public void A_change_is_refused_only_if_that_very_keyspace_has_changed_since_it_was_read()
    {
        KeyspacesState state = Changed(new KeyspacesState(), Pages, Small with { Version = 0 });
        KeyspaceSettings read = state.Keyspaces[Pages];
        Assert.Equal(Small with { Version = 1 }, read);
        Assert.Equal(default, KeyspaceRules.Change(state, Pages, Small with { Version = 0 }));

        state = Changed(state, "carts", new KeyspaceSettings { EntriesMax = 5 });
        KeyspaceChange late = KeyspaceRules.Change(state, Pages, Small with { EntriesMax = 1, Version = 0 });
        Assert.True(late is { IsConflict: true, Problem: not null, Next: null });
        state = Changed(state, Pages, read with { EntriesMax = 1280 });
        Assert.True(KeyspaceRules.Change(state, Pages, read with { BytesMax = 1 << 20 }).IsConflict);

        state = Changed(state, Pages, null);
        Assert.Equal("carts", Assert.Single(state.Keyspaces).Key);
        Assert.Equal(default, KeyspaceRules.Change(state, Pages, null));
        Assert.True(KeyspaceRules.Change(state, Pages, read with { EntriesMax = 1 }).IsConflict);
        Assert.Equal(5UL, Changed(state, Pages, Small).Keyspaces[Pages].Version);
    }

    [Fact]
    public void Invalid_settings_are_reported()
    {
        Assert.Null(new KeyspaceSettings().Problem());
        foreach ((KeyspaceSettings wrong, string name) in new (KeyspaceSettings, string)[]
        {
            (new() { EntriesMax = 0 }, "EntriesMax"),
            (new() { BytesMax = 5 }, "BytesMax"),
            (new() { Eviction = (KeyspaceEviction)9 }, "Eviction"),
            (new() { TimeToLive = TimeSpan.Zero }, "TimeToLive"),
            (new() { TimeToLive = TimeSpan.MaxValue }, "TimeToLive"),
            (new() { IdleTime = TimeSpan.FromMilliseconds(1) }, "IdleTime"),
        })
        {
            Assert.StartsWith(name, wrong.Problem(), StringComparison.Ordinal);
            Assert.True(KeyspaceRules.Change(new KeyspacesState(), Pages, wrong) is { IsConflict: false, Problem: not null, Next: null });
        }
    }

    [Fact]
    public void Settings_that_would_lose_keys_locks_or_grains_are_rejected()
    {
        foreach (string lasting in (string[])["data-protection-keys", "grid-locks", "orleans-directory", "orleans-reminders"])
        {
            foreach (KeyspaceSettings loses in (KeyspaceSettings[])[Small, new() { TimeToLive = TimeSpan.FromDays(1) }, new() { IdleTime = TimeSpan.FromDays(1) }])
                Assert.StartsWith($"{lasting} must keep its entries", KeyspaceRules.Change(new KeyspacesState(), lasting, loses).Problem, StringComparison.Ordinal);
            Assert.Null(KeyspaceRules.Change(new KeyspacesState(), lasting, new KeyspaceSettings { EntriesMax = 1_000_000 }).Problem);
        }
    }

    [Fact]
    public void Clients_and_silos_mean_the_same()
    {
        Assert.Equal(
            Enum.GetValues<EvictionPolicy>().Select(static policy => ((int)policy, policy.ToString())),
            Enum.GetValues<KeyspaceEviction>().Select(static eviction => ((int)eviction, eviction.ToString())));
        KeyspaceSettings settings = new() { EntriesMax = 7, BytesMax = 3 << 20, Eviction = KeyspaceEviction.SoonestToExpire, TimeToLive = TimeSpan.FromHours(3), IdleTime = TimeSpan.FromMinutes(20) };
        Assert.Equal(settings, KeyspaceLimits.Of(settings).ToSettings());
        Assert.Equal(new KeyspaceSettings(), KeyspaceLimits.Of(new KeyspaceSettings()).ToSettings());
        Assert.Equal(EvictionPolicy.None, KeyspaceLimits.Of(new KeyspaceSettings { Eviction = (KeyspaceEviction)9 }).Eviction);
    }

    /// <summary>
    /// Cluster settings replace the configuration entirely. A configured eviction policy does not apply if they specify none.
    /// </summary>
    [Fact]
    public void Cluster_settings_override_the_configuration()
    {
        GridSettings settings = new(Options.Create(WithConfigured(entriesMax: 64)));
        settings.Keep(new Dictionary<string, KeyspaceLimits> { [Pages] = new() { BytesMax = 64 << 20, TimeToLiveMs = 5 } });
        Check();
        Assert.Empty(settings.Replace(WithConfigured(entriesMax: 128)));
        Check();
        settings.Keep(new Dictionary<string, KeyspaceLimits>());
        Assert.Equal(new KeyspaceBounds { EntriesMax = 128, Eviction = EvictionPolicy.LeastRecentlyUsed }, settings.Current.ToPrimaryOptions().Keyspaces[Pages]);

        void Check()
        {
            IReadOnlyDictionary<string, KeyspaceBounds> bounds = settings.Current.ToPrimaryOptions().Keyspaces;
            Assert.Equal(new KeyspaceBounds { BytesMax = 64 << 20, TimeToLiveMs = 5 }, bounds[Pages]);
            Assert.Equal(64, bounds["carts"].EntriesMax);
        }
    }

    [Fact]
    public async Task A_starting_silo_uses_the_stored_settings_and_a_running_one_restores_lost_ones()
    {
        LosingStorage store = new();
        (ClusterKeyspaces first, GridSettings itsSettings) = KeyspacesOver(store);
        using (first)
        {
            Assert.Equal(new KeyspaceSettings { EntriesMax = 64, Eviction = KeyspaceEviction.LeastRecentlyUsed, Version = 0 }, first.SettingsOf(Pages));
            KeyspaceAnswer answer = await first.ChangeAsync(Pages, first.SettingsOf(Pages) with { EntriesMax = 6400 });
            Assert.Equal((null, 6400, 1UL), (answer.Problem, answer.Settings.EntriesMax, answer.Settings.Version));
            Assert.Equal(6400, itsSettings.Current.ToPrimaryOptions().Keyspaces[Pages].EntriesMax);

            (ClusterKeyspaces second, GridSettings others) = KeyspacesOver(store);
            using (second)
            {
                await second.InspectAsync();
                Assert.Equal(answer.Settings, second.SettingsOf(Pages));
                Assert.Equal(6400, others.Current.ToPrimaryOptions().Keyspaces[Pages].EntriesMax);
                Assert.True((await second.ChangeAsync(Pages, Small with { Version = 0 })).IsConflict);
            }

            store.Value = null;
            await first.InspectAsync();
            Assert.Equal(6400, Assert.IsType<KeyspacesState>(store.Value).Keyspaces[Pages].EntriesMax);
            Assert.Equal(0UL, (await first.ChangeAsync(Pages, null)).Settings.Version);
            Assert.Equal(64, itsSettings.Current.ToPrimaryOptions().Keyspaces[Pages].EntriesMax);
        }
    }

    [Fact]
    public async Task They_migrate_with_the_other_records_and_continue_in_the_new_store()
    {
        LosingStorage present = new(), next = new();
        NextRecords there = new("Redis", "Embedded", null!, new(() => next));
        (ClusterKeyspaces mover, _) = KeyspacesOver(present, there);
        (ClusterKeyspaces other, GridSettings othersSettings) = KeyspacesOver(present, there);
        (ClusterKeyspaces restarted, GridSettings itsSettings) = KeyspacesOver(next);
        using (mover)
        using (other)
        using (restarted)
        {
            KeyspaceSettings made = (await mover.ChangeAsync(Pages, Small)).Settings;
            await other.InspectAsync();
            await mover.MoveAsync();
            await mover.MoveAsync();
            Assert.Equal(Small.EntriesMax, Assert.IsType<KeyspacesState>(next.Value).Keyspaces[Pages].EntriesMax);
            Assert.Empty(Assert.IsType<KeyspacesState>(present.Value).Keyspaces);

            // A silo that is unaware of the move changes the settings in their new store. A restarted silo knows only that store.
            KeyspaceAnswer changed = await other.ChangeAsync(Pages, made with { EntriesMax = 6400 });
            Assert.Null(changed.Problem);
            foreach (ClusterKeyspaces keyspaces in (ClusterKeyspaces[])[mover, restarted])
            {
                await keyspaces.InspectAsync();
                Assert.Equal(changed.Settings, keyspaces.SettingsOf(Pages));
            }

            Assert.Equal(6400, othersSettings.Current.ToPrimaryOptions().Keyspaces[Pages].EntriesMax);
            Assert.Equal(6400, itsSettings.Current.ToPrimaryOptions().Keyspaces[Pages].EntriesMax);
        }
    }

    /// <summary>If there were no settings at the time of the move, later ones must not be written to the old store.</summary>
    [Fact]
    public async Task Settings_that_are_made_after_a_move_are_in_the_new_store()
    {
        LosingStorage present = new(), next = new();
        (ClusterKeyspaces keyspaces, _) = KeyspacesOver(present, new("Redis", "Embedded", null!, new(() => next)));
        using (keyspaces)
        {
            await keyspaces.MoveAsync();
            await keyspaces.ChangeAsync(Pages, Small);
            Assert.Equal(Small.EntriesMax, Assert.IsType<KeyspacesState>(next.Value).Keyspaces[Pages].EntriesMax);
        }
    }

    [Fact]
    public void The_status_shows_the_cluster_settings_that_a_silo_has_not_loaded()
    {
        LimitedKeyspace old = new() { Name = Pages, Entries = 3, EntriesMax = 64, Eviction = "None" };
        LimitedKeyspace kept = new() { Name = Pages, Entries = 4, EntriesMax = 100, Eviction = "LeastRecentlyUsed", SettingsVersion = 7 };
        foreach (LimitedKeyspace[] answers in new LimitedKeyspace[][] { [old, kept], [kept, old] })
            Assert.Equal(kept with { Entries = 7 }, Assert.Single(LimitCensus.Merge(answers)));
    }

    private static KeyspacesState Changed(KeyspacesState there, string keyspace, KeyspaceSettings? settings)
    {
        KeyspaceChange change = KeyspaceRules.Change(there, keyspace, settings);
        Assert.Null(change.Problem);
        Assert.Equal(there.Version + 1, change.Next!.Version);
        return change.Next;
    }

    private static GridOptions WithConfigured(long entriesMax) => new()
    {
        ShardCount = 64,
        Keyspaces = { [Pages] = new() { EntriesMax = entriesMax, Eviction = EvictionPolicy.LeastRecentlyUsed }, ["carts"] = new() { EntriesMax = 64 } },
    };

    /// <summary>Creates a standalone instance over a store that other silos may have written.</summary>
    private static (ClusterKeyspaces Keyspaces, GridSettings Settings) KeyspacesOver(IGrainStorage store, NextRecords? next = null)
    {
        IOptions<GridOptions> options = Options.Create(WithConfigured(entriesMax: 64));
        IServiceCollection registered = new ServiceCollection().AddKeyedSingleton(options.Value.RecordStorage, store);
        if (next is not null)
            registered.AddSingleton(next);
        ServiceProvider services = registered.BuildServiceProvider();
        GridSettings settings = new(options);
        return (new ClusterKeyspaces(services, settings, new SiloMembership(new FakeMembership(), new FakeSilo()), null!, options, new FakeTimeProvider(), NullLogger<ClusterKeyspaces>.Instance), settings);
    }
}

using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Replication.Primary;
using Grid.Silo;
using Microsoft.Extensions.DependencyInjection;
using Orleans.TestingHost;
using Xunit;

namespace Grid.Cluster.Tests.Replication;

/// <summary>Tests keyspace settings that an application creates and an operator changes on three running silos.</summary>
[Collection(SharedSilos.Name)]
public sealed class KeptSettingsTests(StableSilos live)
{
    private const string Keyspace = "kept-settings";
    private const int MaxEntries = 40;

    [Fact]
    public async Task They_apply_on_all_silos_and_concurrent_changes_are_detected()
    {
        GridCluster cluster = await live.HealthyAsync();
        IGrid application = GridOf(cluster.Silos[0]), other = GridOf(cluster.Silos[1]);
        KeyspaceSettings small = new() { EntriesMax = MaxEntries, Eviction = KeyspaceEviction.LeastRecentlyUsed, TimeToLive = TimeSpan.FromHours(1) };
        KeyspaceSettings made = await application.ConfigureKeyspaceAsync(Keyspace, small, Token);

        // A silo that misses the notification polls for the settings a few seconds later.
        await Until.TrueAsync("all silos go by them", () => cluster.Silos.All(silo => LimitsOf(silo).TryGetValue(Keyspace, out KeyspaceBounds? bounds) && bounds.EntriesMax == MaxEntries));
        Assert.Equal(made, await other.ConfigureKeyspaceAsync(Keyspace, small, Token));
        Assert.Equal(made, await other.GetKeyspaceSettingsAsync(Keyspace, Token));

        IKeyspace<int, int> entries = application.GetKeyspace<int, int>(Keyspace);
        for (int i = 0; i < 5 * MaxEntries; i++)
            await entries.SetAsync(i, i, cancellationToken: Token);
        await Until.AnswersAsync("the excess is evicted", async () => (await entries.GetStatisticsAsync(cancellationToken: Token)).Entries <= MaxEntries);
        ClusterStatus status = await cluster.StatusAsync();
        LimitedKeyspace shown = Assert.Single(status.Limited!, static one => one.Name == Keyspace);
        Assert.InRange(shown.Entries, MaxEntries - 5, MaxEntries);
        Assert.Equal((small.EntriesMax, small.TimeToLive, made.Version), (shown.EntriesMax, shown.TimeToLive, shown.SettingsVersion));

        KeyspaceSettings changed = await other.ConfigureKeyspaceAsync(Keyspace, made with { EntriesMax = null }, Token);
        await Assert.ThrowsAsync<GridConflictException>(() => application.ConfigureKeyspaceAsync(Keyspace, made with { BytesMax = 1 << 20 }, Token).AsTask());
        Assert.Equal(changed, await application.GetKeyspaceSettingsAsync(Keyspace, Token));
        await Assert.ThrowsAsync<ArgumentException>(() => application.ConfigureKeyspaceAsync(Keyspace, new KeyspaceSettings { BytesMax = 1 }, Token).AsTask());
        Assert.Equal(new KeyspaceSettings { Version = 0 }, await application.ConfigureKeyspaceAsync(Keyspace, null, Token));
        await Until.TrueAsync("no silo goes by them any more", () => cluster.Silos.All(silo => !LimitsOf(silo).ContainsKey(Keyspace)));

        IGrid GridOf(InProcessSiloHandle silo) => cluster.ServicesOf(silo).GetRequiredService<IGrid>();

        IReadOnlyDictionary<string, KeyspaceBounds> LimitsOf(InProcessSiloHandle silo) => cluster.SettingsOf(silo).Current.ToPrimaryOptions().Keyspaces;
    }

    private static CancellationToken Token => TestContext.Current.CancellationToken;
}

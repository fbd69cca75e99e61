using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Cluster.Tests.Embedding;
using Grid.Cluster.Tests.ReplicaReads;
using Grid.Cluster.Tests.Resp;
using Xunit;

namespace Grid.Cluster.Tests.LeasedCaches;

/// <summary>Tests an external client's leased cache on a cluster with TLS and users.</summary>
[Collection(SharedZonedSilos.Name)]
public sealed class LeasedCacheTests(ZonedSilos silos)
{
    private static readonly KeyspaceSettings Leased = new() { LeasedCache = true };

    private IGrid Grid => EmbeddedHost.GridOf(silos.Writer);

    [Fact]
    public async Task A_cached_key_reflects_every_kind_of_write()
    {
        (IKeyspace<string, string> writer, IKeyspace<string, string> reader) = await OpenAsync("open");
        using RespClient redis = await silos.ConnectRespAsync(silos.Writer);
        (Func<Task> Write, string? Expected)[] steps =
        [
            (() => writer.SetAsync("k", "set").AsTask(), "set"),
            (() => writer.SetAsync("k", "alone", default, new CallOptions { Durability = Durability.Primary }).AsTask(), "alone"),
            (() => writer.DeleteAsync("k").AsTask(), null),
            (() => WriteOnAllShardsAsync(writer, "batch"), "batch"),
            (() => redis.CallAsync("SELECT 1", "APPEND k +redis"), "batch+redis"),
            (() => redis.CallAsync("RENAME k other"), null),
            (() => writer.SetAsync("k", new string('x', 3 << 20)).AsTask(), new string('x', 3 << 20)),
            (() => writer.ClearAsync().AsTask(), null),
        ];
        foreach ((Func<Task> write, string? expected) in steps)
        {
            await UntilCachedAsync(reader, "k");
            await write();
            Assert.Equal(expected, (await reader.GetAsync("k")).Value);
        }

        await Grid.ConfigureKeyspaceAsync("open", null);
    }

    [Fact]
    public async Task A_cached_key_expires()
    {
        (IKeyspace<string, string> writer, IKeyspace<string, string> reader) = await OpenAsync("leased-expiry");
        await UntilCachedAsync(reader, "k");
        await writer.SetAsync("k", "v", SetOptions.ExpireAfter(TimeSpan.FromSeconds(1)));
        await reader.GetAsync("k");
        await Until.AnswersAsync("the key has expired", async () => !(await writer.GetAsync("k")).Found);
        Assert.False((await reader.GetAsync("k")).Found);
    }

    [Fact]
    public async Task A_client_sees_its_own_write_without_awaiting_it_and_other_keys_stay_local()
    {
        (_, IKeyspace<string, string> reader) = await OpenAsync("leased-own");
        await UntilCachedAsync(reader, "{a}written");
        await UntilCachedAsync(reader, "{a}other");
        Task write = reader.SetAsync("{a}written", "new").AsTask();
        Assert.Equal("new", (await reader.GetAsync("{a}written")).Value);
        await write;
        await Until.AnswersAsync("a read passes a write of its shard", async () =>
        {
            Task next = reader.SetAsync("{a}written", "newer").AsTask();
            bool hasPassed = await IsCachedAsync(reader, "{a}other") && !next.IsCompleted;
            await next;
            return hasPassed;
        });
    }

    [Fact]
    public async Task A_cached_absence_does_not_survive_a_change_of_the_routing()
    {
        (IKeyspace<string, string> writer, IKeyspace<string, string> reader) = await OpenAsync("leased-routing");
        string[] keys = [.. Enumerable.Range(0, 16).Select(static key => $"{key}")];
        foreach (string key in keys)
            await UntilCachedAsync(reader, key);
        await Grid.ConfigureKeyspaceAsync(writer.Name, Leased with { SingleShard = true });
        await writer.SetManyAsync([.. keys.Select(static key => KeyValuePair.Create(key, "moved"))]);
        Assert.All(await reader.GetManyAsync(keys), static found => Assert.Equal("moved", found.Value));
    }

    [Fact]
    public async Task A_key_is_cached_again_after_a_handover()
    {
        (IKeyspace<string, string> writer, IKeyspace<string, string> reader) = await OpenAsync("leased-handover");
        await UntilCachedAsync(reader, "k");
        for (int shard = 0; shard < ZonedSilos.Shards; shard++)
            await silos.MoveAsync(shard, silos.Reader);
        await writer.SetAsync("k", "moved");
        Assert.Equal("moved", (await reader.GetAsync("k")).Value);
        await UntilCachedAsync(reader, "k");
        await silos.ResetPrimariesAsync();
    }

    [Fact]
    public async Task A_holder_needs_a_permission_and_stops_when_that_is_removed()
    {
        await silos.SetUserAsync("holder", isNew: true, "leased-users=read,lease", "leased-denied=read");
        IGrid client = await silos.ConnectAsync(zone: null, "holder");
        await Grid.ConfigureKeyspaceAsync("leased-users", Leased);
        await Grid.ConfigureKeyspaceAsync("leased-denied", Leased);
        IKeyspace<string, string> allowed = client.GetKeyspace<string, string>("leased-users");
        IKeyspace<string, string> denied = client.GetKeyspace<string, string>("leased-denied");
        await denied.GetAsync("k");
        await denied.GetAsync("k");
        await UntilCachedAsync(allowed, "k");
        await denied.GetAsync("k");
        Assert.Equal(0, (await StatusOfAsync("leased-denied")).Hits);

        await silos.SetUserAsync("holder", isNew: false, "leased-denied=read");
        await Until.AnswersAsync(
            "the read is denied", async () => await Record.ExceptionAsync(async () => await allowed.GetAsync("k")) is GridAccessDeniedException);
    }

    [Fact]
    public async Task The_redis_port_checks_the_permission_for_a_cached_key()
    {
        await Grid.ConfigureKeyspaceAsync("open", Leased);
        await silos.SetUserAsync("port-reader", isNew: true, "open=read");

        // After such a write, the silo's replica no longer answers.
        await Grid.GetKeyspace<string, string>("open").SetAsync("k", "v", default, new CallOptions { Durability = Durability.Primary });
        using RespClient redis = await silos.ConnectRespAsync(silos.Reader, "port-reader");
        await redis.CallAsync("SELECT 1");
        await Until.AnswersAsync("the port has hits", async () =>
        {
            Assert.Equal("v", await redis.CallAsync("GET k"));
            return (await silos.Operator.GetStatusAsync()).Limited!.Any(static one => one is { Name: "open", LeasedCache.Hits: > 3 });
        });

        await silos.SetUserAsync("port-reader", isNew: false, "open=write");
        Assert.StartsWith("NOPERM", await redis.CallAsync("GET k"), StringComparison.Ordinal);
        await Grid.GetKeyspace<string, string>("open").DeleteAsync("k");
        await Grid.ConfigureKeyspaceAsync("open", null);
    }

    [Fact]
    public async Task The_status_shows_the_holders_and_their_hits()
    {
        (_, IKeyspace<string, string> reader) = await OpenAsync("leased-status");
        await UntilCachedAsync(reader, "k");
        await Until.AnswersAsync("the hits are reported", async () => (await StatusOfAsync(reader.Name)).Hits > 0);
        LeasedCacheStatus status = await StatusOfAsync(reader.Name);
        Assert.Equal([$"{Environment.MachineName}:{Environment.ProcessId}"], status.Holders);
        Assert.True(status.Misses > 0);
    }

    [Fact]
    public async Task The_setting_is_rejected_with_an_idle_time()
    {
        KeyspaceSettings both = Leased with { IdleTime = TimeSpan.FromHours(1) };
        ArgumentException error =
            await Assert.ThrowsAsync<ArgumentException>(async () => await Grid.ConfigureKeyspaceAsync("leased-idle", both));
        Assert.Contains("cannot be combined with IdleTime", error.Message, StringComparison.Ordinal);
    }

    private static Task<GridBatchResult> WriteOnAllShardsAsync(IKeyspace<string, string> keyspace, string value)
    {
        GridBatch batch = new();
        foreach (string key in Enumerable.Range(0, 16).Select(static key => $"{key}").Append("k"))
            batch.Set(keyspace, key, value);
        return batch.ExecuteAsync().AsTask();
    }

    /// <summary>A read that needs a round trip practically never completes before its call returns, three times in a row.</summary>
    private static async Task<bool> IsCachedAsync<TKey>(IKeyspace<TKey, string> keyspace, TKey key)
        where TKey : notnull
    {
        bool isCached = true;
        for (int read = 0; read < 3; read++)
        {
            ValueTask<GridValue<string>> get = keyspace.GetAsync(key);
            isCached &= get.IsCompleted;
            await get;
        }

        return isCached;
    }

    internal static Task UntilCachedAsync<TKey>(IKeyspace<TKey, string> keyspace, TKey key)
        where TKey : notnull =>
        Until.AnswersAsync($"the client caches {key}", () => IsCachedAsync(keyspace, key));

    private async Task<LeasedCacheStatus> StatusOfAsync(string keyspace) =>
        (await silos.Operator.GetStatusAsync()).Limited!.Single(limited => limited.Name == keyspace).LeasedCache!;

    private async Task<(IKeyspace<string, string> Writer, IKeyspace<string, string> Reader)> OpenAsync(string name)
    {
        await Grid.ConfigureKeyspaceAsync(name, Leased);
        return (Grid.GetKeyspace<string, string>(name), (await silos.ConnectAsync(zone: null)).GetKeyspace<string, string>(name));
    }
}

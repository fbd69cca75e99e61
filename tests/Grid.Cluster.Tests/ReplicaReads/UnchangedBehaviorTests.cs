using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Cluster.Tests.Embedding;
using Grid.Cluster.Tests.Resp;
using Grid.Formats.Operations;
using Grid.Replication.HotKeys;
using Grid.Silo;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Xunit;

namespace Grid.Cluster.Tests.ReplicaReads;

/// <summary>Tests that a program can't tell from its results whether a replica has answered.</summary>
[Collection(SharedZonedSilos.Name)]
public sealed class UnchangedBehaviorTests(ZonedSilos silos)
{
    private IGrid Grid => EmbeddedHost.GridOf(silos.Writer);

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_client_sees_its_own_writes_without_awaiting_them(bool isExternal)
    {
        IGrid grid = isExternal ? await silos.ConnectAsync(ZonedSilos.ReaderZone) : EmbeddedHost.GridOf(silos.Reader);
        IKeyspace<string, int> own = grid.GetKeyspace<string, int>($"own-{isExternal}");
        GridHash<string, int> hash = grid.GetKeyspace(own.Name).GetHash<string, int>("hash");
        string[] keys = [.. Enumerable.Range(0, 8).Select(static key => $"{key}")];
        Func<int, Task>[] writes =
        [
            value => own.SetAsync("0", value).AsTask(),
            value => own.SetManyAsync([.. keys.Select(key => KeyValuePair.Create(key, value))]).AsTask(),
            value =>
            {
                GridBatch batch = new();
                Array.ForEach(keys, key => batch.Set(own, key, value));
                return batch.ExecuteAsync().AsTask();
            },
        ];
        for (int value = 1; value <= writes.Length; value++)
        {
            await silos.UntilAnsweredAsync(async () => await own.GetManyAsync(keys), keys.Length);
            Task write = writes[value - 1](value);
            Assert.Equal(value, (await own.GetAsync("0")).Value);
            await write;
        }

        await silos.UntilAnsweredAsync(async () => await own.GetManyAsync(keys), keys.Length);
        Task field = hash.SetAsync("field", 1).AsTask();
        Assert.Equal(1, (await hash.GetAsync("field")).Value);
        await field;
        await silos.UntilAnsweredAsync(async () => await own.GetManyAsync(keys), keys.Length);
        Task clear = own.ClearAsync().AsTask();
        Assert.False((await own.GetAsync("0")).Found);
        await clear;
    }

    [Fact]
    public async Task A_Redis_pipeline_sees_its_own_writes()
    {
        using RespClient client = await silos.ConnectRespAsync(silos.Reader);
        await silos.UntilAnsweredAsync(() => client.CallAsync("GET own", "HGET owned field"), reads: 2);
        const string Pipeline = "GET own;SET own 1;GET own;HSET owned field 2;HGET owned field;DEL own owned;GET own;HGET owned field";
        Assert.Equal("nil;OK;1;1;2;2;nil;nil", await client.CallAsync(Pipeline.Split(';')));
    }

    /// <summary>The writer's calls have returned before each read begins, so no copy may return an older number.</summary>
    [Fact]
    public async Task No_copy_returns_a_value_older_than_one_that_was_written_or_read()
    {
        string[] keys = [.. Enumerable.Range(0, 8).Select(static key => $"{key}")];
        IKeyspace<string, int>[] copies =
            [.. silos.Hosts.Select(static host => EmbeddedHost.GridOf(host).GetKeyspace<string, int>("races"))];
        await silos.UntilLeasedAsync();
        int latest = 0;
        Task writing = WriteAsync();
        await Task.WhenAll(copies.Select(async copy =>
        {
            for (int read = 0; !writing.IsCompleted; read++)
            {
                int before = Volatile.Read(ref latest);
                int value = (await copy.GetAsync(keys[read % keys.Length])).Value;
                Assert.True(value >= before, $"Read {value} after {before}.");
                Observe(value);
                await Task.Yield();
            }
        }));
        await writing;

        // One transaction writes all keys, so a value of one key is a lower limit for the others.
        async Task WriteAsync()
        {
            long answered = silos.Answered;
            for (int value = 1; value <= 50 || (silos.Answered == answered && value <= 50_000); value++)
            {
                GridBatch batch = new();
                Array.ForEach(keys, key => batch.Set(copies[0], key, value));
                await batch.ExecuteAsync();
                Observe(value);
            }

            Assert.True(silos.Answered > answered, "No replica has answered a read.");
        }

        void Observe(int value)
        {
            lock (keys)
                latest = Math.Max(latest, value);
        }
    }

    [Fact]
    public async Task No_command_finds_a_key_or_a_field_after_its_expiry()
    {
        using RespClient writer = await silos.ConnectRespAsync(silos.Writer), reader = await silos.ConnectRespAsync(silos.Reader);
        await writer.CallAsync("SET brief 1", "HSET fields kept 1 brief 1", "SADD members 1");
        await silos.UntilAnsweredAsync(() => reader.CallAsync("GET brief", "HLEN fields", "SCARD members"), reads: 3);
        await writer.CallAsync("PEXPIRE brief 600", "HPEXPIRE fields 600 FIELDS 1 brief", "PEXPIRE members 600");
        DateTimeOffset expired = DateTimeOffset.UtcNow.AddMilliseconds(610);

        // A read at the primary would log the deletes, so only the clock shows the expiry.
        await Until.TrueAsync("the time has passed", () => DateTimeOffset.UtcNow > expired);
        Assert.Equal(
            "0;nil;nil;0;-2", await reader.CallAsync("SCARD members", "HGET fields brief", "GET brief", "EXISTS brief", "TTL brief"));
    }

    [Fact]
    public async Task Reads_at_a_replica_count_as_hits_and_misses_and_make_a_key_hot()
    {
        (IKeyspace<string, int> writer, IKeyspace<string, int> reader) = silos.Open<int>("counted");

        // A shard counts misses only in the keyspaces that it has.
        await writer.SetManyAsync([new("hot", 1), new("missing", 1)]);
        await writer.DeleteAsync("missing");
        const int Hits = 20 * KeySampler.UsesPerSample;
        int rounds = 0;
        await silos.UntilAnsweredAsync(
            async () =>
            {
                rounds++;
                for (int read = 0; read < Hits; read++)
                    await reader.GetAsync("hot");
                await reader.GetAsync("missing");
            },
            reads: Hits + 1);

        KeyActivity activity = KeyActivity.Merge((await silos.Operator.GetSamplesAsync(null)).Select(static silo => silo.Activity));
        Assert.Single(activity.HotKeys, static hot => hot.Key is { Keyspace: "counted", Text: "hot" });
        KeyspaceCounts counts = default;
        await Until.AnswersAsync(
            "the primaries count each read once",
            async () => (counts = await writer.GetStatisticsAsync()).Hits == rounds * Hits && counts.Misses == rounds,
            () => $"{counts} after {rounds} rounds");
    }

    [Fact]
    public async Task Reads_at_a_replica_protect_their_keys_from_eviction()
    {
        const int Capacity = 200;
        await Grid.ConfigureKeyspaceAsync("recent", new() { EntriesMax = Capacity, Eviction = KeyspaceEviction.LeastRecentlyUsed });
        (IKeyspace<string, int> writer, IKeyspace<string, int> reader) = silos.Open<int>("recent");
        string[] used = Names("used", 8), unused = Names("unused", 8);
        await AddAsync([.. used, .. unused]);
        for (int round = 0; round < 10; round++)
        {
            // Read only what a replica answers, because a read at the primary is a use too.
            await silos.UntilAnsweredAsync(async () => await reader.GetManyAsync(Names("missing", 64)), 64);
            long hits = (await writer.GetStatisticsAsync()).Hits;
            Assert.All(await reader.GetManyAsync(used), static found => Assert.True(found.Found));
            await Until.AnswersAsync("the reads are reported", async () => (await writer.GetStatisticsAsync()).Hits >= hits + used.Length);
            await AddAsync(Names($"new-{round}", Capacity / 5));
        }

        Assert.True((await reader.GetManyAsync(unused)).Count(static found => found.Found) < unused.Length / 2);

        static string[] Names(string prefix, int count) => [.. Enumerable.Range(0, count).Select(key => $"{prefix}:{key}")];

        async Task AddAsync(string[] keys) => await writer.SetManyAsync([.. keys.Select(static key => KeyValuePair.Create(key, 1))]);
    }

    [Fact]
    public async Task A_keyspace_that_gets_an_idle_time_is_read_at_the_primary()
    {
        (IKeyspace<string, int> writer, IKeyspace<string, int> reader) = silos.Open<int>("idle");
        await writer.SetAsync("key", 1);
        await silos.UntilAnsweredAsync(async () => await reader.GetAsync("key"));

        await Grid.ConfigureKeyspaceAsync("idle", new() { IdleTime = TimeSpan.FromHours(1) });

        await Until.AnswersAsync("only the other keyspaces are read at replicas", async () =>
        {
            await silos.UntilLeasedAsync();
            return !await IsAnsweredAsync(async () => Assert.Equal(1, (await reader.GetAsync("key")).Value));
        });
    }

    [Fact]
    public async Task A_keyspace_with_a_backing_store_is_read_at_the_primary()
    {
        IKeyspace<string, string> reader = silos.Open<string>(ZonedSilos.Backed).Reader;
        silos.Database.Rows["row"] = "stored";
        for (int read = 0; read < 2; read++)
        {
            await silos.UntilLeasedAsync();
            Assert.False(await IsAnsweredAsync(async () => Assert.Equal("stored", (await reader.GetAsync("row")).Value)));
        }

        // A client in the replica's zone does not even ask it.
        IGrid near = await silos.ConnectAsync(ZonedSilos.ReaderZone);
        await silos.UntilAnsweredAsync(async () => await near.GetKeyspace<string, int>("empty").GetAsync("key"));
        long declined = silos.Declined;
        Assert.Equal("stored", (await near.GetKeyspace<string, string>(ZonedSilos.Backed).GetAsync("row")).Value);
        Assert.Equal(declined, silos.Declined);
    }

    [Fact]
    public async Task A_replica_checks_the_current_permissions_of_each_reader()
    {
        await silos.SetUserAsync("shop", isNew: true, "open=read", "vault=read");
        IKeyspace<string, int> vault = (await silos.ConnectAsync(ZonedSilos.ReaderZone, "shop")).GetKeyspace<string, int>("vault");
        using RespClient writer = await silos.ConnectRespAsync(silos.Writer), reader = await silos.ConnectRespAsync(silos.Reader, "shop");
        await writer.CallAsync("SELECT 2", "SET text 1", "HSET hash field 1");
        Assert.Equal("OK", await reader.CallAsync("SELECT 2"));
        await silos.UntilAnsweredAsync(async () => await vault.GetAsync("key"));
        await silos.UntilAnsweredAsync(async () => Assert.Equal("1;1", await reader.CallAsync("GET text", "HGET hash field")), reads: 2);

        await silos.SetUserAsync("shop", isNew: false, "open=read");

        await Assert.ThrowsAsync<GridAccessDeniedException>(async () => await vault.GetAsync("key"));
        Assert.Matches("^NOPERM[^;]*(;.*)?;NOPERM", await reader.CallAsync("GET text", "HGET hash field"));
    }

    /// <summary>The primaries' silos and the replica's can each turn the leases off.</summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_setting_takes_effect_at_run_time(bool onReader)
    {
        (IKeyspace<string, int> writer, IKeyspace<string, int> reader) = silos.Open<int>("switched");
        await writer.SetAsync("key", 1);
        await silos.UntilAnsweredAsync(ReadAsync);
        try
        {
            Switch(isOn: false);
            await Until.TrueAsync("no replica has a lease", () => silos.Reader.Services.GetRequiredService<Node.Copies.CopyHost>().All
                .All(static hosted => hosted.Copy.ReadLease is null));
            Assert.False(await IsAnsweredAsync(ReadAsync));
        }
        finally
        {
            Switch(isOn: true);
        }

        await silos.UntilAnsweredAsync(ReadAsync);

        async Task ReadAsync() => Assert.Equal(1, (await reader.GetAsync("key")).Value);

        void Switch(bool isOn)
        {
            foreach (IHost host in silos.Hosts.Where(host => host == silos.Reader == onReader))
                Assert.Empty(host.Services.GetRequiredService<GridSettings>().Change(options => options.ReplicaReads = isOn));
        }
    }

    private async Task<bool> IsAnsweredAsync(Func<Task> read)
    {
        long before = silos.Answered;
        await read();
        return silos.Answered > before;
    }
}

using System.Buffers;
using System.Diagnostics;
using Grid.Client;
using Grid.Client.Contracts;
using Grid.Client.Telemetry;
using Grid.Cluster.Tests.Embedding;
using Grid.Cluster.Tests.EntityFramework;
using Grid.Cluster.Tests.EntityFramework.Caching;
using Grid.Cluster.Tests.Resp;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Session;
using Microsoft.EntityFrameworkCore;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging.Abstractions;
using Xunit;

namespace Grid.Cluster.Tests.ReplicaReads;

/// <summary>Tests that a replica answers each kind of read, and that the first read after a write elsewhere already returns it.</summary>
[Collection(SharedZonedSilos.Name)]
public sealed class NearestCopyTests(ZonedSilos silos, SqliteDatabase sqlite) : IClassFixture<SqliteDatabase>
{
    private static readonly int[] Values = [1, 2];
    private static readonly string[] Keys = [.. Enumerable.Range(0, 20).Select(static key => $"key:{key}")];

    [Fact]
    public async Task A_get_completes_synchronously()
    {
        (IKeyspace<string, int> writer, IKeyspace<string, int> reader) = silos.Open<int>("gets");
        foreach (int value in Values)
        {
            await writer.SetAsync("key", value, SetOptions.ExpireAfter(TimeSpan.FromHours(value)));
            GridEntry<int> expected = await writer.GetEntryAsync("key");
            bool isSynchronous = false;
            await silos.UntilAnsweredAsync(async () =>
            {
                ValueTask<GridEntry<int>> get = reader.GetEntryAsync("key");
                isSynchronous = get.IsCompletedSuccessfully;
                GridEntry<int> entry = await get;
                Assert.Equal((value, expected.Version), (entry.Value, entry.Version));
                Assert.Equal(expected.ExpiresAt!.Value, entry.ExpiresAt!.Value, TimeSpan.FromSeconds(1));
            });
            Assert.True(isSynchronous);
        }

        await writer.DeleteAsync("key");
        await silos.UntilAnsweredAsync(async () => Assert.False(await reader.ExistsAsync("key")));
    }

    [Fact]
    public async Task A_traced_get_gains_too()
    {
        (IKeyspace<string, int> writer, IKeyspace<string, int> reader) = silos.Open<int>("traced");
        await writer.SetAsync("key", 1);
        using Activity request = new Activity("request") { ActivityTraceFlags = ActivityTraceFlags.Recorded }.Start();
        int spans = 0;
        using ActivityListener listener = new()
        {
            ShouldListenTo = static source => source.Name == GridTelemetry.ActivitySourceName,
            Sample = (ref options) =>
                options.Parent.TraceId == request.TraceId ? ActivitySamplingResult.AllDataAndRecorded : ActivitySamplingResult.None,
            ActivityStopped = span => Interlocked.Add(ref spans, span.TraceId == request.TraceId ? 1 : 0),
        };
        ActivitySource.AddActivityListener(listener);
        await silos.UntilAnsweredAsync(async () =>
        {
            spans = 0;
            Assert.Equal(1, (await reader.GetAsync("key")).Value);
        });
        Assert.Equal(1, spans);
    }

    [Fact]
    public async Task A_multi_get_sees_writes_and_a_clear()
    {
        (IKeyspace<string, int> writer, IKeyspace<string, int> reader) = silos.Open<int>("many");
        foreach (int value in Values)
        {
            await writer.SetManyAsync([.. Keys.Select(key => KeyValuePair.Create(key, value))]);
            await silos.UntilAnsweredAsync(
                async () => Assert.All(await reader.GetManyAsync(Keys), found => Assert.Equal(value, found.Value)), Keys.Length);
        }

        await writer.ClearAsync();
        await silos.UntilAnsweredAsync(
            async () => Assert.All(await reader.GetManyAsync(Keys), static found => Assert.False(found.Found)), Keys.Length);
    }

    [Fact]
    public async Task Reads_of_one_collection()
    {
        IKeyspace writer = EmbeddedHost.GridOf(silos.Writer).GetKeyspace("collections");
        IKeyspace reader = EmbeddedHost.GridOf(silos.Reader).GetKeyspace("collections");
        foreach (int value in Values)
        {
            await writer.GetHash<string, int>("hash").SetAsync("field", value);
            await silos.UntilAnsweredAsync(
                async () => Assert.Equal(value, (await reader.GetHash<string, int>("hash").GetAsync("field")).Value));
            await writer.GetList<int>("list").PushAsync(value);
            await silos.UntilAnsweredAsync(async () => Assert.Equal(value, await reader.GetList<int>("list").CountAsync()));
        }

        await silos.UntilAnsweredAsync(async () => Assert.Empty(await reader.GetHash<string, int>("missing").GetAllAsync()));
        await Assert.ThrowsAsync<GridWrongTypeException>(async () => await reader.GetList<int>("hash").CountAsync());
    }

    [Fact]
    public async Task The_distributed_cache_with_a_sliding_expiration()
    {
        DistributedCacheEntryOptions sliding = new() { SlidingExpiration = TimeSpan.FromHours(1) };
        var reader = (IBufferDistributedCache)Get<IDistributedCache>(silos.Reader);
        foreach (int value in Values)
        {
            await Get<IDistributedCache>(silos.Writer).SetStringAsync("page", $"{value}", sliding);
            await silos.UntilAnsweredAsync(async () => Assert.Equal($"{value}", await reader.GetStringAsync("page")));
            await silos.UntilAnsweredAsync(
                async () => Assert.True(await reader.TryGetAsync("page", new ArrayBufferWriter<byte>())), reads: 2);
        }
    }

    [Fact]
    public async Task The_hybrid_cache()
    {
        HybridCacheEntryOptions shared = new() { Flags = HybridCacheEntryFlags.DisableLocalCache };
        foreach (int value in Values)
        {
            await Get<HybridCache>(silos.Writer).SetAsync("hybrid", value);
            await silos.UntilAnsweredAsync(async () => Assert.Equal(
                value, await Get<HybridCache>(silos.Reader).GetOrCreateAsync("hybrid", static _ => ValueTask.FromResult(0), shared)));
        }
    }

    [Fact]
    public async Task A_request_that_only_reads_its_session_stays_in_the_process()
    {
        foreach (int value in Values)
        {
            DistributedSession written = Open(silos.Writer);
            await written.LoadAsync();
            written.SetInt32("cart", value);
            await written.CommitAsync();

            // The commit of an unchanged session refreshes it, which is the second read.
            await silos.UntilAnsweredAsync(
                async () =>
                {
                    DistributedSession session = Open(silos.Reader);
                    await session.LoadAsync();
                    Assert.Equal(value, session.GetInt32("cart"));
                    await session.CommitAsync();
                },
                reads: 2);
        }

        static DistributedSession Open(IHost host) => new(
            Get<IDistributedCache>(host), "session", TimeSpan.FromHours(1), Until.Limit, static () => true, NullLoggerFactory.Instance,
            isNewSessionKey: false);
    }

    [Fact]
    public async Task The_entity_cache()
    {
        await using ClinicContext context = ClinicApp.OpenPlain(Use);
        await context.Database.EnsureCreatedAsync();
        using ClinicApp writer = new(EmbeddedHost.GridOf(silos.Writer), Use), reader = new(EmbeddedHost.GridOf(silos.Reader), Use);
        Ward ward = new();
        await writer.SaveAsync(own => own.Add(ward));
        foreach (int beds in Values)
        {
            await writer.SaveAsync(own => own.Wards.Single().Beds = beds);
            await Until.AnswersAsync("a replica answers a hit", async () =>
            {
                (int hits, long answered) = (reader.Hits, silos.Answered);
                Assert.Equal(beds, (await reader.FindAsync<Ward>(ward.Id))!.Beds);
                return reader.Hits > hits && silos.Answered > answered;
            });
        }

        void Use(DbContextOptionsBuilder options) => sqlite.Use(options, "clinic");
    }

    [Fact]
    public async Task The_keyspace_grain()
    {
        byte[] key = [1];
        IKeyspaceGrain reader = Get<IGrainFactory>(silos.Reader).GetGrain<IKeyspaceGrain>("grains");
        foreach (int value in Values)
        {
            await EmbeddedHost.GridOf(silos.Writer).GetKeyspace("grains").SetAsync(key, [(byte)value]);
            await silos.UntilAnsweredAsync(async () => Assert.Equal(value, (await reader.GetAsync(new() { Key = key })).Value.Span[0]));
            await silos.UntilAnsweredAsync(
                async () => Assert.Equal(value, (await reader.GetManyAsync(new() { Keys = [key] }))[0].Value.Span[0]));
        }
    }

    [Theory]
    [InlineData("SET text #", "GET text", "#", 1)]
    [InlineData("MSET one # two #", "GET one;GET two", "#;#", 2)]
    [InlineData("HSET hash field #", "HGETALL hash", "field #", 1)]
    [InlineData("ZADD scores # member", "ZSCORE scores member", "#", 1)]
    [InlineData("RPUSH list any", "LLEN list", "#", 1)]
    [InlineData("SET single #", "MGET single;EXISTS single", "#;1", 2)]
    public async Task The_Redis_port(string write, string read, string expected, int reads)
    {
        using RespClient writer = await silos.ConnectRespAsync(silos.Writer), reader = await silos.ConnectRespAsync(silos.Reader);
        foreach (int value in Values)
        {
            await writer.CallAsync(write.Replace("#", $"{value}"));
            await silos.UntilAnsweredAsync(
                async () => Assert.Equal(expected.Replace("#", $"{value}"), await reader.CallAsync(read.Split(';'))), reads);
        }
    }

    [Fact]
    public async Task An_external_client_reads_in_its_zone()
    {
        IKeyspace<string, int> writer = silos.Open<int>("near").Writer;
        IKeyspace<string, int> near = (await silos.ConnectAsync(ZonedSilos.ReaderZone)).GetKeyspace<string, int>("near");
        foreach (int value in Values)
        {
            await writer.SetManyAsync([.. Keys.Select(key => KeyValuePair.Create(key, value))]);
            await silos.UntilAnsweredAsync(
                async () => Assert.All(await near.GetManyAsync(Keys), found => Assert.Equal(value, found.Value)), Keys.Length);
        }

        IKeyspace<string, int> elsewhere = (await silos.ConnectAsync("no-silos")).GetKeyspace<string, int>("near");
        long before = silos.Answered;
        foreach (string key in Keys)
            Assert.Equal(Values[^1], (await elsewhere.GetAsync(key)).Value);
        Assert.Equal(before, silos.Answered);
    }

    private static T Get<T>(IHost host)
        where T : notnull => host.Services.GetRequiredService<T>();
}

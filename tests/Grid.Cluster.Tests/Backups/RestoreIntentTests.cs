using System.Text.Json;
using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Cluster.Tests.Server;
using Xunit;

namespace Grid.Cluster.Tests.Backups;

/// <summary>Tests restores into keyspaces that are in use.</summary>
[Collection(FewProcesses.Name)]
public sealed class RestoreIntentTests(OneSilo shared)
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Missing_keys_are_added_newer_entries_stay_and_a_watcher_is_reset()
    {
        using TemporaryDirectory home = new();
        GridProcesses cluster = await shared.StartedAsync();
        IKeyspace<int, Seat> plain = cluster.Grid.GetKeyspace<int, Seat>("intent-plain");
        IKeyspace<int, Seat> unique = cluster.Grid.GetKeyspace<int, Seat>("intent-unique");
        GridList<int> list = plain.Bytes.GetList<int>("list");
        await unique.Bytes.SetAsync("unreadable"u8, "not JSON"u8, cancellationToken: Token);
        await unique.SetAsync(4, new Seat(new string('x', 5000)), cancellationToken: Token);
        await list.PushAsync(1, cancellationToken: Token);
        await ReplaceBothAsync((1, "ada"), (2, "bob"), (3, "eve"));
        await plain.ExpireAsync(1, TimeSpan.FromHours(1), cancellationToken: Token);
        (await cluster.RunAsync("backup", home.Sub("backups"))).Expect(0);
        await list.DeleteAsync(default, Token);
        await unique.ClearAsync(cancellationToken: Token);
        await unique.CreateUniqueIndexAsync(seat => seat.Guest, cancellationToken: Token);
        await ReplaceBothAsync((2, "eve"));
        ChangePosition position = await plain.GetPositionAsync(default, Token);
        Task<GridChangeKind> first = plain.WatchAsync(new WatchOptions { Position = position }, Token)
            .Select(static change => change.Kind).FirstAsync(Token).AsTask();

        string[] options = ["-k", plain.Name, "-k", unique.Name, "--missing", "--revive", "30d", "--json"];
        CommandOutcome outcome = (await cluster.RunAsync(["restore", home.Sub("backups"), .. options])).Expect(4);

        JsonElement report = outcome.Json;
        Assert.Equal((4, 2), (report.GetProperty("written").GetInt32(), report.GetProperty("kept").GetInt32()));
        Assert.Contains("a unique index refused 3 ", outcome.Errors);
        Assert.DoesNotContain("partly restored", outcome.Errors);
        Assert.Equal(("ada,eve,eve", "ada,eve,"), (await GuestsAsync(plain), await GuestsAsync(unique)));
        Assert.Equal(1, await list.CountAsync(default, Token));
        Assert.True((await plain.GetEntryAsync(1, default, Token)).ExpiresAt > DateTimeOffset.UtcNow.AddDays(29));
        Assert.Equal(GridChangeKind.Missed, await first.WaitAsync(Until.Limit, Token));

        async Task ReplaceBothAsync(params (int Key, string Guest)[] seats)
        {
            foreach (IKeyspace<int, Seat> keyspace in new[] { plain, unique })
            {
                await keyspace.DeleteManyAsync([1, 2, 3], default, Token);
                foreach ((int key, string guest) in seats)
                    await keyspace.SetAsync(key, new Seat(guest), cancellationToken: Token);
            }
        }
    }

    [Fact]
    public async Task The_largest_value_is_restored_and_its_merge_is_refused_before_the_keyspace_closes()
    {
        using TemporaryDirectory home = new();
        GridProcesses cluster = await shared.StartedAsync();
        IKeyspace large = cluster.Grid.GetKeyspace("intent-large");
        string[] restore = ["restore", home.Sub("backups"), "-k", large.Name];
        byte[] value = new byte[64 << 20];
        value[^1] = 1;
        await large.SetAsync("large"u8, value, cancellationToken: Token);
        (await cluster.RunAsync("backup", home.Sub("backups"))).Expect(0);
        await large.SetAsync("large"u8, "newer"u8, cancellationToken: Token);

        Assert.Contains("62 MiB", (await cluster.RunAsync([.. restore, "--missing"])).Expect(4).Errors);
        Assert.True(await large.ExistsAsync("large"u8, default, Token));

        (await cluster.RunAsync([.. restore, "--exact"])).Expect(0);
        GridEntry<byte[]> restored = await large.GetEntryAsync("large"u8, default, Token);
        await large.ClearAsync(cancellationToken: Token);
        Assert.True(value.AsSpan().SequenceEqual(restored.Value));
    }

    [Fact]
    public async Task A_live_query_waits_for_a_restore()
    {
        using TemporaryDirectory home = new();
        GridProcesses cluster = await shared.StartedAsync();
        IKeyspace<int, Seat> seats = cluster.Grid.GetKeyspace<int, Seat>("intent-live");
        await using IAsyncEnumerator<QueryChange<int, Seat>> live = seats.Query().WatchAsync(Token).GetAsyncEnumerator(Token);
        foreach (string guest in (string[])["ada", "bob"])
        {
            await seats.SetAsync(1, new Seat(guest), cancellationToken: Token);
            Assert.True(await live.MoveNextAsync());
        }

        // The query learns of this change at once, but reads the entry only when it is asked for the next result.
        await seats.SetAsync(1, new Seat("eve"), cancellationToken: Token);
        (await cluster.RunAsync("backup", home.Sub("backups"))).Expect(0);
        RestoreRequest closing = new("backups", [seats.Name], RestoreMode.Exact, MinEpoch: 0, Lineages: [], "the same command");
        await cluster.Grains.GetGrain<IRestoreGrain>(0).BeginRestoreAsync(closing);
        Task<bool> next = live.MoveNextAsync().AsTask();
        (await cluster.RunAsync("restore", home.Sub("backups"), "-k", seats.Name, "--exact")).Expect(0);

        Assert.True(await next.WaitAsync(Until.Limit, Token));
        Assert.Equal("eve", live.Current.Value?.Guest);
    }

    private static async Task<string> GuestsAsync(IKeyspace<int, Seat> seats) =>
        string.Join(',', (await seats.GetManyAsync([1, 2, 3], default, Token)).Select(static seat => seat.Value?.Guest));

    public sealed record Seat(string Guest);
}

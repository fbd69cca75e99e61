using System.Text.Json;
using Grid.Client;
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
        await unique.CreateUniqueIndexAsync(seat => seat.Guest, cancellationToken: Token);
        await list.PushAsync(1, cancellationToken: Token);
        await ReplaceBothAsync((1, "ada"), (2, "bob"), (3, "eve"));
        await plain.ExpireAsync(1, TimeSpan.FromHours(1), cancellationToken: Token);
        (await cluster.RunAsync("backup", home.Sub("backups"))).Expect(0);
        await list.DeleteAsync(default, Token);
        await ReplaceBothAsync((2, "eve"));
        ChangePosition position = await plain.GetPositionAsync(default, Token);
        Task<GridChangeKind> first = plain.WatchAsync(new WatchOptions { Position = position }, Token)
            .Select(static change => change.Kind).FirstAsync(Token).AsTask();

        string[] options = ["-k", plain.Name, "-k", unique.Name, "--missing", "--revive", "30d", "--json"];
        CommandOutcome outcome = (await cluster.RunAsync(["restore", home.Sub("backups"), .. options])).Expect(4);

        JsonElement report = outcome.Json;
        Assert.Equal((4, 2), (report.GetProperty("written").GetInt32(), report.GetProperty("kept").GetInt32()));
        Assert.Contains("a unique index refused 1 ", outcome.Errors);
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

    private static async Task<string> GuestsAsync(IKeyspace<int, Seat> seats) =>
        string.Join(',', (await seats.GetManyAsync([1, 2, 3], default, Token)).Select(static seat => seat.Value?.Guest));

    public sealed record Seat(string Guest);
}

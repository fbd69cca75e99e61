using System.Text;
using Grid.Client;
using Grid.Client.Commands;
using Grid.Client.Contracts.Operator;
using Grid.Client.Keyspaces;
using Grid.Client.Routing;
using Grid.Cluster.Tests.Server;
using Grid.Formats.Following;
using Grid.Server.Restores;
using Xunit;

namespace Grid.Cluster.Tests.Backups;

/// <summary>Tests the calls of an application during <c>grid restore --overwrite</c>.</summary>
[Collection(FewProcesses.Name)]
public sealed class LiveOverwriteTests(OneSilo shared)
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Reads_of_other_keys_never_fail_and_with_the_online_option_no_call_does()
    {
        using TemporaryDirectory home = new();
        GridProcesses cluster = await shared.StartedAsync();
        IKeyspace<string, string> keys = cluster.Grid.GetKeyspace<string, string>("overwrite-live");
        await keys.SetAsync("saved", "old", cancellationToken: Token);
        (await cluster.RunAsync("backup", home.Sub("backups"))).Expect(0);
        await keys.SetAsync("live", "1", cancellationToken: Token);

        await OverwriteAsync([], async () => Assert.Equal("1", (await keys.GetEntryAsync("live", default, Token)).Value));
        await OverwriteAsync(["--online"], async () =>
        {
            await keys.SetAsync("live", "2", cancellationToken: Token);
            Assert.True(await keys.ExistsAsync("saved", default, Token));
        });

        async Task OverwriteAsync(string[] options, Func<Task> call)
        {
            await keys.SetAsync("saved", "new", cancellationToken: Token);
            Task<CommandOutcome> restore = cluster.RunAsync(["restore", home.Sub("backups"), "-k", keys.Name, "--overwrite", .. options]);
            while (!restore.IsCompleted)
                await call();
            (await restore).Expect(0);
            Assert.Equal("old", (await keys.GetEntryAsync("saved", default, Token)).Value);
        }
    }

    [Fact]
    public async Task No_call_sees_a_restored_entry_before_the_end()
    {
        GridProcesses cluster = await shared.StartedAsync();
        IKeyspace<string, string> keys = cluster.Grid.GetKeyspace<string, string>("overwrite-hidden");
        string[] others = ["a", "b", "c", "d", "e", "f"];
        foreach (string key in others.Append("saved"))
            await keys.SetAsync(key, "new", cancellationToken: Token);
        KeyspaceCalls calls = Keyspace.Of(keys.Bytes).Calls;
        NumberedShards shards = new(calls, OneSilo.Shards);
        IRestoreGrain grain = cluster.Grains.GetGrain<IRestoreGrain>(0);
        RestoreRunInfo run = await grain.BeginRestoreAsync(
            new RestoreRequest("backups", [keys.Name], RestoreMode.Overwrite, MinEpoch: 0, Lineages: [], "") { Readable = [keys.Name] });
        RestoreLoader loader = new(new FollowFence(run.Link, run.Token, run.Run), calls.Dispatcher.Routing, OneSilo.Shards, Call, Token)
        {
            Empty = new HashSet<string>(),
            Checked = new HashSet<string>(),
        };
        loader.OnString(keys.Name, "saved"u8, "old"u8, expiryUnixMs: 0);
        byte[][] positions = await loader.FlushAsync();
        try
        {
            Assert.False(await keys.ExistsAsync("absent", default, Token));
            await ExpectLoadingAsync(async () => await keys.GetEntryAsync("saved", default, Token));
            await ExpectLoadingAsync(async () => await keys.SetAsync("a", "1", cancellationToken: Token));
            await ExpectLoadingAsync(async () => await keys.ScanAsync(cancellationToken: Token).CountAsync(Token));
            foreach (string other in others)
            {
                Assert.Equal("*2\r\n$3\r\nnew\r\n$3\r\nnew\r\n", await GetBothAsync(other, "a"));
                Assert.StartsWith("-LOADING", await GetBothAsync(other, "saved"), StringComparison.Ordinal);
                Assert.StartsWith("-LOADING", await GetBothAsync("saved", other), StringComparison.Ordinal);
            }
        }
        finally
        {
            await grain.CompleteRestoreAsync(run, positions);
        }

        Assert.Equal("old", (await keys.GetEntryAsync("saved", default, Token)).Value);

        Task<byte[]> Call(int shard, ReadOnlySpan<byte> command) => shards.CallAsync(shard, command, Durability.Replicated, Token);

        async Task<string> GetBothAsync(string first, string second) =>
            Encoding.UTF8.GetString(await SendMultiGet(Encoding.UTF8.GetBytes(first), Encoding.UTF8.GetBytes(second)));

        Task<byte[]> SendMultiGet(byte[] first, byte[] second)
        {
            using CommandBuilder command = CommandBuilder.Start("MGET"u8).Add(first).Add(second);
            return Call(calls.Dispatcher.Routing.ShardOf(keys.Name, first, OneSilo.Shards), command.Written);
        }
    }

    private static async Task ExpectLoadingAsync(Func<Task> call) =>
        Assert.Equal("LOADING", (await Assert.ThrowsAsync<GridCommandException>(call)).Code);
}

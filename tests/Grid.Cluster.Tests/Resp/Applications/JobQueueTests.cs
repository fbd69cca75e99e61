using Grid.Cluster.Tests.Observability;
using Grid.Cluster.Tests.Server;
using Grid.Testing;
using Xunit;

namespace Grid.Cluster.Tests.Resp.Applications;

/// <summary>Runs job queues with their default settings, which put their keys on many shards.</summary>
public sealed class JobQueueTests(RespSilo silo) : IClassFixture<RespSilo>
{
    private static readonly string Folder = Path.Combine(Deployed.Root, "tests/Grid.Cluster.Tests/Resp/Applications");

    [Fact]
    public async Task Rq_runs_its_jobs()
    {
        // The interpreter that has RQ need not be the first on the path.
        string python = File.ReadLines(Tool.Need("rq")).First()["#!".Length..].Trim();
        Assert.StartsWith("sum 89, failed 1, unfinished 0\n", await RunAsync(python, "rq_jobs.py", $"{silo.Port}", "10"), StringComparison.Ordinal);
    }

    [Fact]
    public async Task BullMQ_runs_its_jobs()
    {
        string node = Directory.Exists(Path.Combine(Modules, "bullmq")) ? Tool.Need("node") : Tool.Miss("npm", " and BullMQ in artifacts/npm");
        Assert.StartsWith(
            "completed 50, failed 0, unfinished 0\n", await RunAsync(node, "bullmq-jobs.js", $"{silo.Port}", "mail", "50"), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Blocking_commands_wait_for_keys_of_any_shards()
    {
        using RespClient writer = await RespClient.ConnectAsync(silo.Port), waiter = await RespClient.ConnectAsync(silo.Port);
        await writer.CallAsync("SELECT 3");
        await waiter.CallAsync("SELECT 3");
        (string Wait, string Write, string Reply)[] steps =
        [
            ("BLMOVE a b LEFT LEFT 0", "RPUSH a x", "x"),
            ("BLMPOP 0 3 c d e LEFT", "LMOVE b e LEFT LEFT", "e x"),
            ("BZPOPMIN f g h 0", "ZADD h 1 y", "h y 1"),
            ("XREAD BLOCK 0 STREAMS i j k $ $ $", "XADD k 1-0 f v", "k 1-0 f v"),
        ];
        foreach ((string wait, string write, string reply) in steps)
        {
            await waiter.SendAsync(wait);
            await writer.WaitForBlockedAsync(1);
            await writer.CallAsync(write);
            Assert.Equal(reply, await waiter.ReadAsync());
        }
    }

    private static string Modules => Path.Combine(Deployed.Root, "artifacts/npm/node_modules");

    private static async Task<string> RunAsync(string program, params string[] arguments)
    {
        await using ChildProcess child = ChildProcess.Start(program, arguments, Folder, new Dictionary<string, string> { ["NODE_PATH"] = Modules });
        Assert.True(await child.ExitAsync(Until.Limit) == 0, child.Errors);
        return child.Output;
    }
}

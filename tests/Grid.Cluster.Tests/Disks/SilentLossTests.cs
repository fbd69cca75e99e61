using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Cluster.Tests.Server;
using Grid.Server;
using Xunit;

namespace Grid.Cluster.Tests.Disks;

/// <summary>Tests that a silo reports the writes that it has acknowledged from memory and lost with its full disk.</summary>
[Collection(FewProcesses.Name)]
public sealed class SilentLossTests
{
    [Fact]
    public async Task A_stop_with_unsaved_writes_fails_and_the_next_start_reports_them()
    {
        using TemporaryDirectory home = new();
        using SmallDisk disk = new(home.Sub("small"), megabytes: 16);
        await using GridProcesses cluster = await DiskCluster.StartAsync(
            home, 1, "--Grid:ShardCount=1", "--Grid:Replicas=0", "--Grid:ReplicaTimeoutMs=20000", $"--Grid:DataDirectory={disk.Folder}");
        await DiskCluster.UntilHealthyAsync(cluster, 1, copies: 1);
        int written = 0;
        await WriteAsync(Durability.Persisted);
        disk.Fill();
        await Until.AnswersAsync("the disk fails", async () =>
        {
            await WriteAsync(Durability.Primary);
            return (await cluster.StatusAsync()).Silos[0].Disk?.Trouble is not null;
        });

        cluster.Silo(0).Terminate();
        Assert.Equal(ExitCode.Failed, await cluster.Silo(0).ExitAsync(Until.Limit));
        Assert.Contains("writes that are on no disk", cluster.Silo(0).Errors);

        disk.Empty();
        ChildProcess next = cluster.Silo(cluster.StartSilo(sameAs: 0));
        await cluster.ConnectAsync(0);

        // If the shard record has noted the failure before the stop, the copy on disk is used only with an operator's consent.
        ClusterStatus status = await cluster.UntilAsync(
            "the shard is back or lost", Until.Limit, static now => now.Warnings.Any(IsLoss) || now.Warnings.Any(NeedsConsent));
        if (status.Warnings.Any(NeedsConsent))
            Assert.Contains("best surviving copy", (await cluster.RunAsync("shard", "accept-loss", "all", "--yes")).Expect(0).Output);
        status = await cluster.UntilAsync("the loss is reported", Until.Limit, static now => now.Warnings.Any(IsLoss));
        long lost = written - status.Shards[0].Copies[0].Entries;
        Assert.Contains($"At least {lost} changes in 1 shards", status.Warnings.Single(IsLoss));
        Assert.Contains("[writes.lost]", (await cluster.RunAsync("doctor")).Output);
        next.Terminate();
        Assert.Equal(ExitCode.Done, await next.ExitAsync(Until.Limit));

        async Task WriteAsync(Durability durability) => await cluster.Grid.GetKeyspace<int, byte[]>("default").SetAsync(
            written++,
            new byte[200_000],
            options: new CallOptions { Durability = durability },
            cancellationToken: TestContext.Current.CancellationToken);
    }

    private static bool NeedsConsent(string warning) => warning.Contains("accept-loss all", StringComparison.Ordinal);

    private static bool IsLoss(string warning) => warning.Contains("no disk had them", StringComparison.Ordinal);
}

using System.Text;
using Grid.Client;
using Grid.Cluster.Tests.Server;
using Xunit;

namespace Grid.Cluster.Tests.Disks;

/// <summary>Tests persistence with real processes that are killed, restarted one by one, or out of disk space.</summary>
[Collection(Processes.Name)]
public sealed class DiskTests
{
    private const int Silos = 3;

    /// <summary>
    /// Kills all silos, then restarts them one by one as in an upgrade, killing one and stopping the others. Only the data written in the
    /// meantime may be transferred.
    /// </summary>
    [Fact]
    public async Task Silos_that_are_killed_at_once_or_restarted_one_by_one_bring_their_copies_back_from_disk_and_need_no_others()
    {
        using TemporaryDirectory home = new();

        // A copy that is silent for the replica timeout while its silo still counts as active is replaced, by design.
        await using GridProcesses cluster = await DiskCluster.StartAsync(home, Silos, "--Grid:ReplicaTimeoutMs=12000");
        await DiskCluster.UntilHealthyAsync(cluster, Silos);
        await using NumberWriter persisted = new(cluster.Grid, "persisted", Durability.Persisted), replicated = new(cluster.Grid, "replicated", Durability.Replicated);
        await Until.TrueAsync(() => persisted.Count > 100 && replicated.Count > 100, () => $"{persisted.Count} and {replicated.Count} writes were acknowledged; {persisted.Failure}; {replicated.Failure}");

        for (int silo = 0; silo < Silos; silo++)
            cluster.Silo(silo).Kill();
        await Task.WhenAll(persisted.StopAsync(), replicated.StopAsync());

        // Until a process has exited, it holds its ports and its folder, and its output may be incomplete.
        for (int silo = 0; silo < Silos; silo++)
            await cluster.Silo(silo).ExitAsync(DiskCluster.WaitLimit);
        string[] before = DiskCluster.FullSyncs(cluster, Silos);
        for (int silo = 0; silo < Silos; silo++)
            cluster.StartSilo(sameAs: silo);
        await cluster.ConnectAsync(0);
        await DiskCluster.UntilHealthyAsync(cluster, Silos);

        await persisted.ExpectAsync(cluster.Grid);
        await replicated.ExpectAsync(cluster.Grid);
        DiskCluster.ExpectNoFullSync(cluster, 2 * Silos, before);
        Assert.True((await cluster.RunAsync("digest", "--json", "--wait", "30")).Expect(0).Json.GetProperty("equal").GetBoolean());
        await RestartOneByOneAsync(cluster, [.. Enumerable.Range(Silos, Silos)]);
    }

    [Fact]
    [Trait(Suite.Name, Suite.Extended)]
    public async Task A_restarted_silo_resumes_from_the_backlogs_that_the_others_have_moved_to_disk()
    {
        using TemporaryDirectory home = new();
        await using GridProcesses cluster = await DiskCluster.StartAsync(
            home, Silos, "--Grid:Replicas=2", "--Grid:DeltaSync=false", "--Grid:ReplicaTimeoutMs=12000");
        await DiskCluster.UntilHealthyAsync(cluster, Silos, copies: 3);
        await DiskCluster.UntilOnDiskAsync(cluster);
        await cluster.ConnectAsync(0);
        cluster.Silo(2).Kill();
        await cluster.Silo(2).ExitAsync(DiskCluster.WaitLimit);
        string[] before = DiskCluster.FullSyncs(cluster, Silos);

        IKeyspace keyspace = cluster.Grid.GetKeyspace("archived");
        for (int i = 0; i < 2000; i++)
            await keyspace.SetAsync(BitConverter.GetBytes(i), new byte[10_000], cancellationToken: TestContext.Current.CancellationToken);
        await Until.TrueAsync(() => ArchivedBytes() > 36_000_000, () => $"{ArchivedBytes()} bytes are archived");

        cluster.StartSilo(sameAs: 2);
        await DiskCluster.UntilHealthyAsync(cluster, Silos, copies: 3);
        DiskCluster.ExpectNoFullSync(cluster, Silos + 1, before);
        Assert.True((await cluster.RunAsync("digest", "--json", "--wait", "30")).Expect(0).Json.GetProperty("equal").GetBoolean());

        long ArchivedBytes() =>
            new DirectoryInfo(home.Sub("data")).EnumerateFiles("backlog-*", SearchOption.AllDirectories).Sum(static file => file.Length);
    }

    /// <param name="cluster">The cluster.</param>
    /// <param name="processes">The process number of each silo.</param>
    private static async Task RestartOneByOneAsync(GridProcesses cluster, int[] processes)
    {
        string[] before = DiskCluster.FullSyncs(cluster, processes.Max() + 1);
        foreach ((int silo, bool isKilled) in ((int, bool)[])[(2, true), (0, false), (1, false)])
        {
            await cluster.ConnectAsync((silo + 1) % Silos);
            await using NumberWriter writer = new(cluster.Grid, $"while {silo} is away, {isKilled}", Durability.Replicated);
            ChildProcess process = cluster.Silo(processes[silo]);
            if (isKilled)
                process.Kill();
            else
                process.Terminate();
            await process.ExitAsync(DiskCluster.WaitLimit);
            int count = writer.Count;
            await Until.TrueAsync(() => writer.Count > count + 50, () => $"{writer.Count - count} writes were acknowledged while a silo was away; {writer.Failure}");
            processes[silo] = cluster.StartSilo(sameAs: silo);
            await DiskCluster.UntilHealthyAsync(cluster, Silos);
            await writer.StopAsync();
            await writer.ExpectAsync(cluster.Grid);
            DiskCluster.ExpectNoFullSync(cluster, processes.Max() + 1, before);
        }
    }

    /// <summary>The silo would not flush on its own before it stops, so the shard records would not list its copies as on disk.</summary>
    [Fact]
    public async Task A_silo_that_stops_right_after_its_first_writes_has_them_at_its_next_start()
    {
        using TemporaryDirectory home = new();
        await using GridProcesses cluster = await DiskCluster.StartAsync(home, 1, "--Grid:Replicas=0", "--Grid:FlushMs=60000");
        byte[][] keys = [.. Enumerable.Range(0, 16).Select(static key => Encoding.UTF8.GetBytes($"first:{key}"))];
        foreach (byte[] key in keys)
            await cluster.Grid.GetKeyspace("default").SetAsync(key, key, cancellationToken: TestContext.Current.CancellationToken);

        cluster.Silo(0).Terminate();
        await cluster.Silo(0).ExitAsync(DiskCluster.WaitLimit);
        cluster.StartSilo(sameAs: 0);
        await cluster.ConnectAsync(0);
        await cluster.UntilAsync("all shards are back from disk", DiskCluster.WaitLimit, static status => GridProcesses.IsWhole(status, 1));
        foreach (byte[] key in keys)
            Assert.Equal(key, await cluster.Grid.GetKeyspace("default").GetAsync(key, cancellationToken: TestContext.Current.CancellationToken));
    }

    /// <summary>The machine has run for ten more hours, but its wall clock was set back and shows no elapsed time.</summary>
    [Fact]
    public async Task Entries_expire_when_they_were_to_although_the_clock_was_set_while_all_silos_were_off()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux() && Environment.IsPrivilegedProcess, "This test gives a process a clock of its own, which takes root.");
        using TemporaryDirectory home = new();
        await using GridProcesses cluster = await DiskCluster.StartAsync(home, 1, "--Grid:Replicas=0");
        await DiskCluster.UntilHealthyAsync(cluster, 1, copies: 1);
        await SetAsync("short", hours: 5);
        await SetAsync("long", hours: 15);

        cluster.Silo(0).Kill();
        await cluster.Silo(0).ExitAsync(DiskCluster.WaitLimit);
        cluster.Within = ["unshare", "--time", "--boottime", "36000"];
        cluster.StartSilo(sameAs: 0);
        await cluster.ConnectAsync(0);
        await DiskCluster.UntilHealthyAsync(cluster, 1, copies: 1);
        Assert.False(await HasAsync("short"));
        Assert.True(await HasAsync("long"));

        async Task SetAsync(string key, int hours) => await cluster.Grid.GetKeyspace("default").SetAsync(
            Encoding.UTF8.GetBytes(key), new byte[8], SetOptions.ExpireAfter(TimeSpan.FromHours(hours)), new CallOptions { Durability = Durability.Persisted }, TestContext.Current.CancellationToken);

        async Task<bool> HasAsync(string key) => await cluster.Grid.GetKeyspace("default").GetAsync(Encoding.UTF8.GetBytes(key), cancellationToken: TestContext.Current.CancellationToken) is not null;
    }

    /// <summary>
    /// A flush may take as long as the replica timeout, so that a write that is only slow on a busy machine is not rejected.
    /// </summary>
    [Fact]
    [Trait(Suite.Name, Suite.Extended)]
    public async Task A_full_disk_rejects_the_writes_that_must_survive_until_there_is_space()
    {
        using TemporaryDirectory home = new();
        using SmallDisk disk = new(home.Sub("small"), megabytes: 16);
        await using GridProcesses cluster = await DiskCluster.StartAsync(home, 1, "--Grid:Replicas=0", "--Grid:ReplicaTimeoutMs=20000", $"--Grid:DataDirectory={disk.Folder}");
        await DiskCluster.UntilHealthyAsync(cluster, 1, copies: 1);
        IKeyspace keyspace = cluster.Grid.GetKeyspace("default");
        await SetAsync(Durability.Persisted);

        // The first write to a shard updates its record, which the only voter cannot do once its disk is full.
        await SetAsync(Durability.Replicated);
        disk.Fill();
        await cluster.UntilAsync("the silo says that its disk takes nothing", DiskCluster.WaitLimit, status =>
        {
            SetAsync(Durability.Primary).Wait(TestContext.Current.CancellationToken);
            return status.Silos[0].Disk?.Trouble is not null;
        });
        GridNotPersistedException refused = await Assert.ThrowsAsync<GridNotPersistedException>(() => SetAsync(Durability.Persisted));
        Assert.Contains("disk", refused.Message);
        await Assert.ThrowsAsync<GridNotPersistedException>(() => SetAsync(Durability.Replicated));
        await SetAsync(Durability.Primary);

        disk.Empty();
        await cluster.UntilAsync("the silo's data are on its disk again", DiskCluster.WaitLimit, static status => status.Silos[0].Disk is { Trouble: null, CopiesMissing: 0 });
        await SetAsync(Durability.Persisted);

        async Task SetAsync(Durability durability) =>
            await keyspace.SetAsync(Encoding.UTF8.GetBytes($"{durability}"), new byte[8000], options: new CallOptions { Durability = durability }, cancellationToken: TestContext.Current.CancellationToken);
    }
}

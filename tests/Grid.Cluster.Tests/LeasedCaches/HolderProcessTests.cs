using Grid.Cluster.Tests.Server;
using Grid.Harness.Chaos.Holders;
using Grid.Harness.Networks;
using Grid.Histories;
using Xunit;

namespace Grid.Cluster.Tests.LeasedCaches;

/// <summary>Tests that the cached reads of real client processes stay linearizable, also on the client that a fault cuts off.</summary>
[Collection(Exclusive.Name)]
public sealed class HolderProcessTests(ITestOutputHelper output)
{
    /// <summary>Longer than a lease, so that writes commit while the faulty reader cannot learn of them.</summary>
    private static readonly TimeSpan FaultTime = TimeSpan.FromSeconds(2.5);

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Cached_reads_survive_kills_freezes_one_way_partitions_a_failover_and_a_restore()
    {
        if (await NetworkNamespace.FindProblemAsync() is { } problem)
            Assert.Skip($"This test needs network namespaces: {problem}.");
        using TemporaryDirectory home = new();
        await using HolderNetwork network = await HolderNetwork.CreateAsync(home.Sub("run"));
        for (int silo = 0; silo < HolderNetwork.Silos; silo++)
            network.StartSilo(silo);
        await UntilHealthyAsync(network);
        ChildProcess writer = network.StartClient(HolderNetwork.Healthy, "write");
        ChildProcess healthy = network.StartClient(HolderNetwork.Healthy, "read");

        // A new process for each fault saves waiting for the end of the previous one's bar.
        await InjectAsync("a freeze", network, writer, async static reader =>
        {
            reader.Freeze();
            await Task.Delay(FaultTime, Token);
            reader.Thaw();
        });
        foreach (bool isOutgoing in (bool[])[true, false])
        {
            long hits = await InjectAsync(isOutgoing ? "an outgoing cut" : "an incoming cut", network, writer, async _ =>
            {
                await network.CutFaultyAsync(isOutgoing, isCut: true);
                await Task.Delay(FaultTime, Token);
                await network.CutFaultyAsync(isOutgoing, isCut: false);
            });
            Assert.True(hits > 0, "The reader that was cut off answered nothing from its cache.");
        }

        await InjectAsync("a kill", network, writer, async static reader =>
        {
            reader.Kill();
            await Task.Delay(FaultTime, Token);
        });
        await InjectAsync("a failover", network, writer, async _ =>
        {
            await network.KillSiloAsync(0);
            await Task.Delay(FaultTime, Token);
            network.StartSilo(0);
            await UntilHealthyAsync(network);
        });

        HistoryOperation[] restored = await RestoreAsync(network, writer, healthy, home.Sub("backups"));
        await HolderNetwork.StopAsync(healthy);
        History history = new(0, [.. network.AllCalls(), .. restored]);
        Assert.All(
            LinearizabilityChecker.Check(history), static key => Assert.True(key.Verdict == LinearizabilityVerdict.Linearizable, key.Excerpt));
        output.WriteLine($"{history.Operations.Count} calls are linearizable. The healthy reader had {HolderNetwork.HitsOf(healthy, 0)} hits.");
    }

    private static Task UntilHealthyAsync(HolderNetwork network) =>
        Until.AnswersAsync("the cluster is healthy", async () => (await network.RunAsync("status")).ExitCode == 0);

    /// <summary>Waits until a reader answers most of its reads itself.</summary>
    private static async Task UntilHittingAsync(HolderNetwork network, ChildProcess reader)
    {
        long fromUs = network.Clock.NowUs;
        await Until.TrueAsync(
            () => HolderNetwork.HitsOf(reader, fromUs) > 10 * CacheClient.Keys, () => $"the reader has too few hits: {reader.Errors}");
    }

    /// <summary>Restores the values of a backup while a reader has cached newer ones. Returns that as writes of the history.</summary>
    private static async Task<HistoryOperation[]> RestoreAsync(HolderNetwork network, ChildProcess writer, ChildProcess reader, string folder)
    {
        await HolderNetwork.StopAsync(writer);
        (await network.RunAsync("backup", folder)).Expect(0);
        HistoryOperation[] saved = await ReadAllKeysAsync(network, reader);
        ChildProcess later = network.StartClient(HolderNetwork.Healthy, "write");
        await Until.TrueAsync("every key is overwritten", () => HolderNetwork.CallsOf(later).Count >= CacheClient.Keys);
        await HolderNetwork.StopAsync(later);
        await UntilHittingAsync(network, reader);

        long fromUs = network.Clock.NowUs;
        (await network.RunAsync("restore", folder, "-k", CacheClient.Keyspace, "--overwrite")).Expect(0);
        long toUs = network.Clock.NowUs;
        await UntilHittingAsync(network, reader);
        return Array.ConvertAll(
            saved, read => read with { Action = HistoryAction.Set, Value = read.Found!, Found = null, CallUs = fromUs, ReturnUs = toUs });
    }

    private static async Task<HistoryOperation[]> ReadAllKeysAsync(HolderNetwork network, ChildProcess reader)
    {
        long fromUs = network.Clock.NowUs;
        await Until.TrueAsync("every key is read", () => ReadsSince().Length == CacheClient.Keys);
        return ReadsSince();

        HistoryOperation[] ReadsSince() =>
            [.. HolderNetwork.CallsOf(reader).Where(read => read.CallUs > fromUs).DistinctBy(static read => read.Key)];
    }

    /// <summary>Injects a fault while a new reader hits its cache, and returns that reader's hits during the fault.</summary>
    private async Task<long> InjectAsync(string name, HolderNetwork network, ChildProcess writer, Func<ChildProcess, Task> fault)
    {
        ChildProcess reader = network.StartClient(HolderNetwork.Faulty, "read");
        await UntilHittingAsync(network, reader);
        long fromUs = network.Clock.NowUs;
        await fault(reader);
        long toUs = network.Clock.NowUs;
        await Until.TrueAsync("the reader reads again", () => reader.HasExited || HolderNetwork.CallsOf(reader).Any(read => read.CallUs > toUs));
        if (!reader.HasExited)
            await HolderNetwork.StopAsync(reader);
        HistoryOperation[] writes = [.. HolderNetwork.CallsOf(writer).Where(write => write.CallUs > fromUs && write.ReturnUs < toUs)];
        Assert.True(writes.Length > 0, $"No write succeeded during {name}.");
        long hits = HolderNetwork.HitsOf(reader, fromUs, toUs);
        long? longestMs = writes.Max(static write => write.ReturnUs - write.CallUs) / 1000;
        output.WriteLine($"During {name}: {hits} hits, and {writes.Length} writes of at most {longestMs} ms.");
        return hits;
    }
}

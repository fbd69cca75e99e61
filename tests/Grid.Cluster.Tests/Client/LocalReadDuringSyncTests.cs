using System.Text;
using Grid.Client;
using Grid.Cluster.Tests.Replication;
using Grid.Formats.Links;
using Grid.Node.Copies;
using Grid.Node.Telemetry;
using Grid.Node.Time;
using Grid.Replication.Links;
using Grid.Silo;
using Grid.Streams;
using Microsoft.Extensions.DependencyInjection;
using Orleans.TestingHost;
using Xunit;

namespace Grid.Cluster.Tests.Client;

/// <summary>Tests local reads on a silo whose copy is in a full sync that never completes.</summary>
public sealed class LocalReadDuringSyncTests
{
    private static readonly byte[] Key = "key"u8.ToArray();
    private static readonly CallOptions Fresh = new() { ReadMode = ReadMode.Local, MaxStaleness = TimeSpan.FromMilliseconds(500) };
    private static readonly CallOptions HoweverOld = new() { ReadMode = ReadMode.Local, MaxStaleness = TimeSpan.FromHours(1) };

    /// <summary>
    /// The replica is cut off until it falls out of the backlog. The end of every snapshot is dropped, starting before the first sync.
    /// </summary>
    [Theory]
    [InlineData(LoadMode.Swap)]
    [InlineData(LoadMode.Discard)]
    public async Task During_a_load_old_data_is_served_only_within_the_staleness_limit_and_never_if_it_will_be_discarded(LoadMode mode)
    {
        StreamFaults faults = new(seed: 1);
        await using GridCluster cluster = await GridCluster.StartAsync(
            2,
            options =>
            {
                options.ShardCount = 1;
                options.SyncWindowMs = 200;
                options.ReplicaTimeoutMs = 1000;
                options.BacklogBytesMax = 64 << 10;
                options.LoadMode = mode;
            },
            faults);
        await cluster.UntilHealthyAsync(copies: 2);
        InProcessSiloHandle silo = Assert.Single(cluster.ReplicasOf(0));
        HostedCopy replica = cluster.ServicesOf(silo).GetRequiredService<CopyHost>().Find(0)!;
        IKeyspace keyspace = cluster.ServicesOf(silo).GetRequiredService<IGrid>().GetKeyspace("k");
        LocalReadCounters counters = cluster.ServicesOf(silo).GetRequiredService<LocalReadCounters>();
        await keyspace.SetAsync(Key, "old"u8, cancellationToken: TestContext.Current.CancellationToken);
        await Until.TrueAsync("the replica shows what was written", () => Answered(counters, keyspace, Fresh) == "old");

        // There is one full sync at startup, or more if the machine stalled.
        await Until.TrueAsync("the replica's first full sync is counted", () => cluster.Counters.Syncs("full", "completed") > 0);
        long synced = cluster.Counters.Syncs("full", "completed");
        _ = faults.Trap(GridConstants.SnapshotStreams, LinkItemKind.SnapshotEnd, GridStreamFaultKind.Drop, times: int.MaxValue);
        foreach (LinkItemKind kind in (LinkItemKind[])[LinkItemKind.Continue, LinkItemKind.FullSync, LinkItemKind.Mutations, LinkItemKind.PackedMutations, LinkItemKind.Heartbeat])
            _ = faults.Trap(GridConstants.CommandStreams, kind, GridStreamFaultKind.Drop, times: int.MaxValue);
        await Until.TrueAsync(() => cluster.IsWhole(copies: 1, out _), () => cluster.Describe(0));
        await keyspace.SetAsync(Key, "new"u8, cancellationToken: TestContext.Current.CancellationToken);

        // A replica's attach attempt pins the log until it times out.
        HostedCopy primary = cluster.ServicesOf(cluster.PrimaryOf(0)).GetRequiredService<CopyHost>().Find(0)!;
        long needed = replica.Use(static copy => copy.Log.EndOffset) + 1;
        for (int i = 0; i < 40 || primary.Use(static copy => copy.Log.FirstOffset) <= needed; i++)
            await keyspace.SetAsync(Encoding.ASCII.GetBytes($"filler:{i % 40}"), new byte[4000], cancellationToken: TestContext.Current.CancellationToken);
        faults.EndTraps(GridConstants.CommandStreams);
        await UntilLoadingAsync(replica, () => replica.Copy.FreshAtMs < TimeProvider.System.Now.MonotonicMs - Fresh.MaxStaleness!.Value.TotalMilliseconds);

        if (mode == LoadMode.Swap)
        {
            await UntilLoadingAsync(replica, () => Answered(counters, keyspace, HoweverOld) == "old");
            long answered = counters.Of(LocalReadOutcome.Answered);
            Assert.Equal("new", Text(await keyspace.GetAsync(Key, Fresh, TestContext.Current.CancellationToken)));
            Assert.Equal(answered, counters.Of(LocalReadOutcome.Answered));
        }
        else
        {
            await UntilLoadingAsync(replica, () => Answered(counters, keyspace, HoweverOld) is null);
            long answered = counters.Of(LocalReadOutcome.Answered);
            Assert.Equal("new", Text(await keyspace.GetAsync(Key, HoweverOld, TestContext.Current.CancellationToken)));
            Assert.Equal(answered, counters.Of(LocalReadOutcome.Answered));
        }

        Assert.Equal(synced, cluster.Counters.Syncs("full", "completed"));
        faults.Stop();
        await Until.TrueAsync("the loaded copy answers", () => Answered(counters, keyspace, Fresh) == "new");
    }

    /// <summary>
    /// Waits until a condition holds with a load in progress both before and after the check. No load runs between attempts.
    /// </summary>
    private static Task UntilLoadingAsync(HostedCopy replica, Func<bool> condition)
    {
        return Until.TrueAsync(() => Loading() is { } one && condition() && Loading() == one, () => $"the replica is {replica.Replica?.Phase}, its copy {replica.Copy.State}, fresh at {replica.Copy.FreshAtMs}");

        long? Loading() => replica.Use(_ => replica.Replica?.Load?.SnapshotId);
    }

    /// <summary>Returns the result of a local read, or null if no local copy served it.</summary>
    private static string? Answered(LocalReadCounters counters, IKeyspace keyspace, CallOptions how)
    {
        long before = counters.Of(LocalReadOutcome.Answered);
        Task<byte[]?> call = keyspace.GetAsync(Key, how).AsTask();
        return call.IsCompletedSuccessfully && counters.Of(LocalReadOutcome.Answered) == before + 1 ? Text(call.GetAwaiter().GetResult()) : null;
    }

    private static string? Text(byte[]? value) => value is null ? null : Encoding.UTF8.GetString(value);
}

using Grid.Cluster.Tests.Server;
using Grid.Cluster.Tests.WorkQueues;
using Grid.Server;
using Xunit;
using static Grid.Cluster.Tests.Capacity.Degradations;

namespace Grid.Cluster.Tests.Capacity;

/// <summary>
/// Runs every command that changes the cluster in each degraded state. A command either refuses and changes nothing, or leaves the writes
/// working and loses none.
/// </summary>
[Collection(Processes.Name)]
public sealed class HarmlessCommandTests
{
    private const Degradations Always = NearlyFull | UnequalSilos | OneDiskFails | AllDisksFail | OneSiloDown;
    private const Degradations FailingDisk = OneDiskFails | AllDisksFail;
    private const Degradations NoSpareSilo = NearlyFull | UnequalSilos;

    /// <summary>A file of 96 MB, and entries whose index would need more than 100 MB.</summary>
    private const string WriteFiles = """
        awk 'BEGIN { print "id,text"; for (i = 0; i < 12000; i++) printf "%d,%08000d\n", i, 1 }' >large.csv
        awk 'BEGIN { for (i = 1; i < 500; i++) t = t "," i;
            for (i = 0; i < 500; i++) printf "{\"id\":\"%0200dx\",\"tags\":[0%s]}\n", i, t }' >tagged.jsonl
        echo '{"reader":{"grants":["ledger=read"]}}' >users.json
        echo a-password >password
        """;

    private const string Subscription = $"scans {StuckSubscription.Id}";
    private const string Store = ApplicationData.Store;

    /// <summary>The upgrade installs the plain server, which registers no backing store.</summary>
    private static readonly Step[] Steps =
    [
        new("set", "k v") { RejectedIn = AllDisksFail },
        new("incr", "n") { RejectedIn = AllDisksFail },
        new("del", "k") { RejectedIn = AllDisksFail },
        new("import", "tagged.jsonl --key id -k tagged") { RejectedIn = AllDisksFail },
        new("import", "large.csv --key id -k imported") { RefusedIn = Always },
        new("restore", "backups -k ledger --map ledger=restored") { FailsIn = AllDisksFail },
        new("index create", "id:text -k tagged") { FailsIn = AllDisksFail },
        new("index drop", "id -k tagged") { FailsIn = AllDisksFail },
        new("index create", "'tags[]' -k tagged") { RefusedIn = Always },
        new("keyspace set", "limited --entries-max 5") { FailsIn = AllDisksFail },
        new("keyspace reset", "limited") { FailsIn = AllDisksFail },
        new("keyspace route", "routed --add jobs:{}:") { FailsIn = AllDisksFail },
        new("queue replay", "post --all") { RejectedIn = AllDisksFail, Prints = "Replayed 1" },
        new("queue discard", "mail --all") { RejectedIn = AllDisksFail, Prints = "Discarded 1" },
        new("queue skip", Subscription) { RejectedIn = AllDisksFail },
        new("queue rewind", $"{Subscription} --to 2020-01-01") { RejectedIn = AllDisksFail },
        new("queue unsubscribe", Subscription) { RejectedIn = AllDisksFail },
        new("queue retire", $"scans {StuckSubscription.DeletedType}") { RejectedIn = AllDisksFail },
        new("queue pause", "post") { RejectedIn = AllDisksFail },
        new("queue cancel", "post order-1") { RejectedIn = AllDisksFail },
        new("queue trigger", "post report") { RejectedIn = AllDisksFail, Prints = "Added a job" },
        new("queue unschedule", "post report") { RejectedIn = AllDisksFail },
        new("queue resume", "post") { RejectedIn = AllDisksFail },
        new("store discard", $"{Store} 1") { RejectedIn = AllDisksFail, Prints = "1 discarded" },
        new("store retry", Store) { Prepare = static application => application.AcceptRowsAsync(), Prints = "is flushed" },
        new("store evict", $"{Store} 2") { RejectedIn = AllDisksFail, Prints = "1 evicted" },
        new("user add", "app ledger=read --certificate") { FailsIn = AllDisksFail },
        new("user grant", "app tagged=read --add") { FailsIn = AllDisksFail },
        new("user revoke", "app ledger=read") { FailsIn = AllDisksFail },
        new("user password", "app <password") { FailsIn = AllDisksFail },
        new("user remove", "app") { FailsIn = AllDisksFail },
        new("user apply", "users.json") { FailsIn = AllDisksFail },

        // The cluster has no other metadata store, and has lost nothing.
        new("records move", "") { FailsIn = Always },
        new("records renew", "--yes --config grid-cluster/silos/127.0.0.1/silo.json") { FailsIn = Always },
        new("shard accept-loss", "all --yes"),
        new("shard move", "0 $REPLICA") { RefusedIn = AllDisksFail },
        new("shard release", "0"),
        new("drop", "1 $HOLDER") { RefusedIn = AllDisksFail },
        new("drain", "127.0.0.1")
        {
            RefusedIn = NoSpareSilo | FailingDisk, FailsIn = OneSiloDown, Undo = "grid drain 127.0.0.1 --cancel $ADMIN",
        },
        new("cluster apply", "--set Grid:Replicas=3") { RefusedIn = NoSpareSilo, OnlyIn = NoSpareSilo },
        new("cluster apply", "--set Grid:MemoryMax=17MiB") { RefusedIn = NoSpareSilo, OnlyIn = NoSpareSilo },
        new("cluster apply", "--set Grid:MovesMax=3") { FailsIn = FailingDisk },
        new("cluster renew", "") { FailsIn = FailingDisk | OneSiloDown },
        new("cluster backup", "\"$PWD/continuous\" --backup-port $BACKUP_PORT") { FailsIn = AllDisksFail },
        new("cluster remove", "127.0.0.1") { RefusedIn = NoSpareSilo | FailingDisk, FailsIn = OneSiloDown },
        new("cluster restart", "") { RefusedIn = AllDisksFail, FailsIn = OneDiskFails },
        new("cluster upgrade", "") { RefusedIn = AllDisksFail, FailsIn = OneDiskFails },
        new("store remove", Store) { FailsIn = FailingDisk, Prints = "is removed" },
        new("cluster start", "") { FailsIn = FailingDisk },
        new("cluster add", "127.0.0.5") { FailsIn = FailingDisk | OneSiloDown },
        new("cluster stop", "") { RefusedIn = AllDisksFail, Undo = "rm -f grid-cluster/data/*/filler; grid cluster start" },
    ];

    [Fact]
    public void The_table_has_every_changing_command() =>
        Assert.Equal(ChangingCommands.Checks.Keys.Order(), Steps.Select(static step => step.Command).Distinct().Order());

    [Theory]
    [Trait(Suite.Name, Suite.Extended)]
    [InlineData(NearlyFull)]
    [InlineData(UnequalSilos)]
    [InlineData(OneDiskFails)]
    [InlineData(AllDisksFail)]
    [InlineData(OneSiloDown)]
    public async Task No_command_harms_the_cluster(Degradations state)
    {
        await using ApplicationData application = await ApplicationData.StartAsync();
        await using DegradedCluster cluster = new(state, application);
        await cluster.StartAsync();
        await cluster.ExpectAsync(WriteFiles);
        List<string> surprises = [];
        foreach (Step step in Steps.Where(step => step.OnlyIn.HasFlag(state)))
        {
            await step.Prepare(application);
            if (await RunAsync(cluster, step, state) is { } surprise)
            {
                TestContext.Current.TestOutputHelper?.WriteLine($"Unexpected: {surprise}");
                surprises.Add(surprise);
            }

            await cluster.ExpectIntactAsync(step.Command);
            await cluster.DegradeAsync();
        }

        Assert.True(surprises.Count == 0, string.Join('\n', surprises));

        // Without a working disk, the discard is rejected, so the retry stores both entries.
        string[] rows = state == AllDisksFail ? ["discarded", "retried"] : ["retried"];
        Assert.Equal(rows, (await application.ReadRowsAsync()).Order(StringComparer.Ordinal));

        // Both remedies that the refused stop names work.
        if (state == AllDisksFail)
        {
            await cluster.ExpectAsync("grid backup rescued $ADMIN");
            await cluster.RepairDisksAsync();
            await cluster.ExpectAsync("grid cluster stop; grid cluster start");
            await cluster.ExpectIntactAsync("a stop with repaired disks");
        }
    }

    /// <summary>The host is already gone, so its removal makes nothing worse, although the data no longer fits.</summary>
    [Fact]
    [Trait(Suite.Name, Suite.Extended)]
    public async Task A_lost_host_can_be_removed_from_a_full_cluster()
    {
        await using ApplicationData application = await ApplicationData.StartAsync();
        await using DegradedCluster cluster = new(NearlyFull, application);
        await cluster.StartAsync();
        (await cluster.RunAsync($"grid cluster remove {DegradedCluster.Weakest}")).Expect(ExitCode.No);
        await cluster.LoseSiloAsync();

        await cluster.ExpectAsync($"grid cluster remove {DegradedCluster.Weakest} --lost --wait 120");

        await cluster.ExpectAsync($"test ! -e grid-cluster/silos/{DegradedCluster.Weakest}");
        await cluster.ExpectNoLossAsync("the removal");
    }

    /// <summary>Returns how the outcome of a step differs from the table, or null.</summary>
    private static async Task<string?> RunAsync(DegradedCluster cluster, Step step, Degradations state)
    {
        string? before = step.RefusedIn.HasFlag(state) ? await cluster.DescribeAsync() : null;
        CommandOutcome outcome = await cluster.RunAsync($"{await cluster.DefineSilosAsync()}; {step.LineIn(state)}");
        string surprise = $"'{step.LineIn(state)}' exited with {outcome.ExitCode}: {outcome.Output}{outcome.Errors}";
        if (outcome.ExitCode == ExitCode.Usage)
            return surprise;
        if (step.RejectedIn.HasFlag(state))
            return outcome.ExitCode == ExitCode.Done ? surprise : null;
        if (before is not null)
        {
            // Without a working disk, a command can fail earlier, because it cannot read the metadata.
            bool hasReason = outcome.Errors.Contains(" would ") || state == AllDisksFail;
            string after = await cluster.DescribeAsync();
            return outcome.ExitCode == ExitCode.Done || !hasReason ? surprise
                : after != before ? $"{surprise} It changed {before} to {after}."
                : null;
        }

        await (step.Undo is null ? Task.CompletedTask : cluster.ExpectAsync(step.Undo));
        bool isExpected = outcome.ExitCode == ExitCode.Done
            ? outcome.Output.Contains(step.Prints, StringComparison.Ordinal)
            : step.FailsIn.HasFlag(state) && !outcome.Errors.Contains("refused:");
        return isExpected ? null : surprise;
    }

    /// <summary>A command that must succeed, except in the states that it lists as refused, rejected or failing.</summary>
    private sealed record Step(string Command, string Arguments)
    {
        /// <summary>The states in which the command is known to do harm.</summary>
        public Degradations RefusedIn { get; init; }

        /// <summary>The states in which it must fail, because the cluster rejects its writes.</summary>
        public Degradations RejectedIn { get; init; }

        /// <summary>The states in which it does no harm, but may be unable to finish.</summary>
        public Degradations FailsIn { get; init; }

        public Degradations OnlyIn { get; init; } = Always;

        /// <summary>Output that proves that a command which succeeds has had an effect.</summary>
        public string Prints { get; init; } = "";

        public Func<ApplicationData, Task> Prepare { get; init; } = static _ => Task.CompletedTask;

        /// <summary>A command that lets the test continue.</summary>
        public string? Undo { get; init; }

        /// <summary>A rollout that cannot finish stops after the time of <c>--wait</c>.</summary>
        public string LineIn(Degradations state) => Command.StartsWith("cluster", StringComparison.Ordinal)
            ? $"grid {Command} {Arguments} --wait {(FailsIn.HasFlag(state) ? 20 : 180)}"
            : $"grid {Command} {Arguments} {(Arguments.Contains("--config") ? "" : "$ADMIN")}";
    }
}

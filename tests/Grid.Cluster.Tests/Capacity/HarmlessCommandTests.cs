using Grid.Cluster.Tests.Server;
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

    /// <summary>A file of 80 MB, and entries whose index would need more than 100 MB.</summary>
    private const string WriteFiles = """
        awk 'BEGIN { print "id,text"; for (i = 0; i < 10000; i++) printf "%d,%08000d\n", i, 1 }' >large.csv
        awk 'BEGIN { for (i = 1; i < 500; i++) t = t "," i;
            for (i = 0; i < 500; i++) printf "{\"id\":\"%0200dx\",\"tags\":[0%s]}\n", i, t }' >tagged.jsonl
        echo '{"reader":{"grants":["ledger=read"]}}' >users.json
        """;

    /// <summary>The queue and the backing store do not exist, so their commands must fail without an effect.</summary>
    private static readonly Step[] Steps =
    [
        new("set", "k v"),
        new("incr", "n"),
        new("del", "k"),
        new("import", "tagged.jsonl --key id -k tagged"),
        new("import", "large.csv --key id -k imported") { RefusedIn = Always },
        new("restore", "backups -k ledger --map ledger=restored"),
        new("index create", "id:text -k tagged"),
        new("index drop", "id -k tagged"),
        new("index create", "'tags[]' -k tagged") { RefusedIn = Always },
        new("keyspace set", "limited --entries-max 5"),
        new("keyspace reset", "limited"),
        new("keyspace route", "routed --cancel"),
        new("queue replay", "jobs --all"),
        new("queue discard", "jobs --all"),
        new("queue skip", "events 1"),
        new("queue rewind", "events 1 --to 2026-01-31T10:00Z"),
        new("queue unsubscribe", "events 1"),
        new("queue retire", "events type"),
        new("queue cancel", "jobs 1"),
        new("queue trigger", "jobs nightly"),
        new("queue unschedule", "jobs nightly"),
        new("queue pause", "jobs"),
        new("queue resume", "jobs"),
        new("store retry", "ledger"),
        new("store discard", "ledger 1"),
        new("store evict", "ledger 1"),
        new("store remove", "ledger"),
        new("user add", "app ledger=read --certificate"),
        new("user grant", "app ledger=read --add"),
        new("user revoke", "app ledger=read"),
        new("user password", "app --remove-old"),
        new("user remove", "app"),
        new("user apply", "users.json"),
        new("records move", ""),
        new("records renew", "--yes"),
        new("shard accept-loss", "all --yes"),
        new("shard move", "0 $REPLICA") { RefusedIn = AllDisksFail },
        new("shard release", "0"),
        new("drop", "1 127.0.0.3") { RefusedIn = AllDisksFail },
        new("drain", "127.0.0.1") { RefusedIn = NoSpareSilo | FailingDisk, Undo = "grid drain 127.0.0.1 --cancel $ADMIN" },
        new("cluster apply", "--set Grid:Replicas=3") { RefusedIn = NoSpareSilo, OnlyIn = NoSpareSilo },
        new("cluster apply", "--set Grid:MemoryMax=17MiB") { RefusedIn = NoSpareSilo, OnlyIn = NoSpareSilo },
        new("cluster apply", "--set Grid:MovesMax=3"),
        new("cluster renew", ""),
        new("cluster backup", "$PWD/continuous --backup-port $BACKUP_PORT"),
        new("cluster remove", "127.0.0.1") { RefusedIn = NoSpareSilo | FailingDisk },
        new("cluster restart", "") { RefusedIn = AllDisksFail },
        new("cluster upgrade", "") { RefusedIn = AllDisksFail },
        new("cluster start", ""),
        new("cluster add", "127.0.0.5"),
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
        await using DegradedCluster cluster = new(state);
        await cluster.StartAsync();
        await cluster.ExpectAsync(WriteFiles);
        foreach (Step step in Steps.Where(step => step.OnlyIn.HasFlag(state)))
        {
            bool mustRefuse = step.RefusedIn.HasFlag(state);
            string? before = mustRefuse ? await cluster.DescribeAsync() : null;
            CommandOutcome outcome = await cluster.RunAsync($"REPLICA={await cluster.FindReplicaAsync()}; {step.Line}");
            Assert.DoesNotContain("--help", outcome.Errors);
            if (mustRefuse)
            {
                // Without a working disk, a command can fail earlier, because it cannot read the metadata.
                bool hasReason = outcome.Errors.Contains(" would ") || state == AllDisksFail;
                Assert.True(outcome.ExitCode != ExitCode.Done && hasReason, $"{step.Line}: {outcome.Output}{outcome.Errors}");
                Assert.Equal(before, await cluster.DescribeAsync());
            }
            else
            {
                Assert.DoesNotContain("--force", outcome.Errors);
                await (step.Undo is null ? Task.CompletedTask : cluster.ExpectAsync(step.Undo));
            }

            await cluster.ExpectIntactAsync(step.Line);
            await cluster.DegradeAsync();
        }

        // Once the harm is gone, the refused stop works, and loses nothing.
        if (state == AllDisksFail)
        {
            await cluster.RepairDisksAsync();
            await cluster.ExpectAsync("grid cluster stop; grid cluster start");
            await cluster.ExpectIntactAsync("a stop with repaired disks");
        }
    }

    private sealed record Step(string Command, string Arguments)
    {
        /// <summary>The states in which the command is known to do harm.</summary>
        public Degradations RefusedIn { get; init; }

        public Degradations OnlyIn { get; init; } = Always;

        /// <summary>A command that lets the test continue.</summary>
        public string? Undo { get; init; }

        /// <summary>A rollout that waits for a healthy cluster stops after the time of <c>--wait</c>.</summary>
        public string Line =>
            $"grid {Command} {Arguments} {(Command.StartsWith("cluster", StringComparison.Ordinal) ? "--wait 20" : "$ADMIN")}";
    }
}

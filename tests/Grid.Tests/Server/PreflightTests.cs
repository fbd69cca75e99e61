using Grid.Client.Contracts.Operator;
using Grid.Silo.Operators;
using Xunit;
using SiloStatus = Grid.Client.Contracts.Operator.SiloStatus;

namespace Grid.Tests.Server;

/// <summary>Tests which actions are refused in which state of a cluster with four silos and three copies of each shard.</summary>
public sealed class PreflightTests
{
    private const long MiB = 1 << 20;

    private static readonly string[] Names = ["a", "b", "c", "d"];

    private static readonly (string Name, Func<ClusterStatus, string?> Check)[] Actions =
    [
        ("stop", Preflight.CheckStop),
        ("restart", static status => Preflight.CheckRestart(status, Names)),
        ("restart-a", static status => Preflight.CheckRestart(status, ["a"])),
        ("drain-a", static status => Preflight.CheckDrain(status, ["a"])),
        ("drain-d", static status => Preflight.CheckDrain(status, ["d"])),
        ("replicas", static status => Preflight.CheckReplicas(status, 3)),
        ("min-in-sync", static status => Preflight.CheckMinInSync(status, 3)),
        ("shrink", static status => Preflight.CheckMemoryLimit(status, status.Silos[0], 70 * MiB)),
        ("move", static status => Preflight.CheckMove(status, shard: 0, "d")),
    ];

    [Theory]
    [InlineData("healthy", "")]
    [InlineData("without disks", "")]
    [InlineData("full cache", "")]
    [InlineData("earlier version", "")]
    [InlineData("nearly full", "drain-a drain-d replicas shrink move")]
    [InlineData("nearly full without disks", "restart restart-a drain-a drain-d replicas shrink move")]
    [InlineData("d is small", "drain-a replicas move")]
    [InlineData("d's disk fails", "restart-a drain-a")]
    [InlineData("all disks fail", "stop restart restart-a drain-a drain-d")]
    [InlineData("no quorum", "drain-a drain-d move")]
    [InlineData("d is down", "min-in-sync")]
    public void Only_harmful_actions_are_refused(string state, string refused)
    {
        ClusterStatus status = state switch
        {
            "without disks" => With(Cluster(10), Names, static silo => silo with { Disk = null }),
            "full cache" => Cluster(33, evicts: true),
            "earlier version" => With(Cluster(27, evicts: true), Names, static silo => silo with { CapacityBytes = 0 }),
            "nearly full" => Cluster(27),
            "nearly full without disks" => With(Cluster(27), Names, static silo => silo with { Disk = null }),
            "d is small" => With(Cluster(10), ["d"], static silo => silo with { CapacityBytes = 35 * MiB }),
            "d's disk fails" => With(Cluster(10), ["d"], Fail),
            "all disks fail" => With(Cluster(10), Names, Fail),
            "no quorum" => Cluster(10) with { Records = new RecordsStatus { Keepers = [], Majority = 2 } },
            "d is down" => Cluster(10) with { Silos = [.. Cluster(10).Silos.Take(3)] },
            _ => Cluster(10),
        };

        IEnumerable<string> names = Actions.Where(action => action.Check(status) is not null).Select(static action => action.Name);
        Assert.Equal(refused, string.Join(' ', names));
        Assert.All(Actions.Select(action => action.Check(status)).OfType<string>(), static harm => Assert.Contains(" first", harm));
    }

    [Fact]
    public void Silos_that_leave_together_count_together_and_so_do_last_copies()
    {
        ClusterStatus status = Cluster(30);
        status =
            status with { Replicas = 0, Shards = [.. status.Shards.Select(static shard => shard with { InSync = [Names[shard.Shard]] })] };

        Assert.Null(Preflight.CheckDrain(status, ["a", "b"]));
        Assert.Contains("1 copies of it need 120 MiB", Preflight.CheckDrain(status, ["a", "b", "c"]));
    }

    [Fact]
    public void The_last_silos_that_accept_copies_cannot_leave()
    {
        ClusterStatus status = With(Cluster(10), ["c", "d"], static silo => silo with { Draining = true });

        Assert.Null(Preflight.CheckLeave(status, ["a"]));
        Assert.Contains("no silo would remain", Preflight.CheckLeave(status, ["a", "b"]));
        Assert.Contains("no silo would remain", Preflight.CheckLeave(Cluster(10), Names));
    }

    [Fact]
    public void A_forced_move_is_limited_only_by_the_heap()
    {
        ClusterStatus full = Cluster(27) with { Records = new RecordsStatus { Keepers = [], Majority = 2 } };

        Assert.Null(Preflight.CheckMove(WithHeap(1000), shard: 0, "d", isForced: true));
        Assert.Contains("its copy needs 27 MiB", Preflight.CheckMove(WithHeap(110), shard: 0, "d", isForced: true));

        ClusterStatus WithHeap(long mebibytes) => With(full, Names, silo => silo with { HeapLimitBytes = mebibytes * MiB });
    }

    [Fact]
    public void Silos_that_do_not_report_their_memory_are_named()
    {
        ClusterStatus mixed = With(Cluster(10), ["b", "d"], static silo => silo with { CapacityBytes = 0 });

        Assert.Null(Preflight.FindUncheckedMemory(Cluster(10)));
        Assert.StartsWith("the memory of b, d was not checked", Preflight.FindUncheckedMemory(mixed));
    }

    private static SiloStatus Fail(SiloStatus silo) => silo with { Disk = silo.Disk! with { Trouble = "No space left on device." } };

    private static ClusterStatus With(ClusterStatus status, string[] names, Func<SiloStatus, SiloStatus> change) =>
        status with { Silos = [.. status.Silos.Select(silo => names.Contains(silo.Name) ? change(silo) : silo)] };

    /// <summary>Each of the four shards is missing on another silo, and shard 0 on d.</summary>
    private static ClusterStatus Cluster(long shardMiB, bool evicts = false) => new()
    {
        Replicas = 2,
        Warnings = [],
        Silos = [.. Names.Select(static name => new SiloStatus
        {
            Address = name,
            Name = name,
            State = "Active",
            Weight = 100,
            CapacityBytes = 100 * MiB,
            MemoryBytesMax = 100 * MiB,
            Disk = new DiskStatus { Folder = "/data" },
        })],
        Shards = [.. Enumerable.Range(0, Names.Length).Select(shard => new ShardStatus
        {
            Shard = shard,
            Primary = Names[shard],
            InSync = [.. Enumerable.Range(shard, 3).Select(static silo => Names[silo % Names.Length])],
            CopyBytes = shardMiB * MiB,
            NonEvictableBytes = evicts ? 0 : shardMiB * MiB,
        })],
    };
}

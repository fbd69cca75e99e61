using Grid.Client.Contracts.Operator;
using Grid.Formats.Buffers;
using Grid.Replication.Layout;
using static Grid.Silo.Copies.MemoryText;
using SiloStatus = Grid.Client.Contracts.Operator.SiloStatus;

namespace Grid.Silo.Operators;

/// <summary>
/// Pure functions that predict from a cluster's status whether an operator's action would lose data or stop writes. Each returns the harm
/// and what would prevent it, as text without the final period, or null. What a silo does not report is never a reason to refuse.
/// </summary>
internal static class Preflight
{
    private const string MoreMemory = "Add silos, raise Grid:MemoryMax, or delete entries first";
    private const string RepairDisks = "Free up space or repair the disk first";

    /// <summary>Checks a stop of all silos. A cluster without data directories is meant to lose its data.</summary>
    public static string? CheckStop(ClusterStatus status)
    {
        HashSet<string> failing = [.. FailingDisks(status).Select(static silo => silo.Address)];
        HashSet<string> working =
            [.. status.Silos.Where(static silo => silo.Disk is { Trouble: null }).Select(static silo => silo.Address)];
        int unsaved = status.Shards.Count(shard => shard.InSync.Any(failing.Contains) && !shard.InSync.Any(working.Contains));
        return unsaved == 0 ? null
            : $"the latest writes of {unsaved} shards would be lost, because they are on no disk: " +
                $"{Describe(FailingDisks(status).First())}. {RepairDisks}, or save the data with 'grid backup'";
    }

    /// <summary>Checks a restart of running silos, one at a time. A single silo with a failing disk can restart first.</summary>
    /// <remarks>The other silos replace the copies of one that cannot return with its data.</remarks>
    public static string? CheckRestart(ClusterStatus status, IReadOnlyCollection<string> addresses) => addresses.Count == 0
        ? null
        : CheckOtherDisks(status, [.. FailingDisks(status).Select(static silo => silo.Address).Where(addresses.Contains).Take(1)])
            ?? Active(status)
                .Where(silo => addresses.Contains(silo.Address) && silo.Disk is not { Trouble: null })
                .Select(silo => CheckCopiesFit(status, status.Replicas, [silo.Address]))
                .FirstOrDefault(static harm => harm is not null);

    /// <summary>Checks that the other silos can take the place of some, which are drained or removed.</summary>
    public static string? CheckDrain(ClusterStatus status, IReadOnlyCollection<string> addresses) =>
        CheckMetadata(status) ?? CheckOtherDisks(status, addresses) ?? CheckCopiesFit(status, status.Replicas, addresses);

    /// <summary>Checks that the copies of a drained silo can move. The only copy of a shard always can.</summary>
    public static string? CheckDrainEnds(ClusterStatus status, string address) =>
        status.Replicas > 0 ? CheckCopiesFit(status, status.Replicas, [address]) : null;

    /// <summary>Checks that silos can be drained and then leave for good.</summary>
    public static string? CheckLeave(ClusterStatus status, IReadOnlyCollection<string> addresses) =>
        addresses.Count > 0 && !Staying(status, addresses).Any()
            ? "no silo would remain to take the copies. Add silos or cancel a drain first"
            : CheckDrain(status, addresses);

    /// <summary>Returns a warning, without the final period, if the checks cannot know the memory of some silos. Otherwise null.</summary>
    public static string? FindUncheckedMemory(ClusterStatus status) =>
        Active(status).Where(static silo => silo.CapacityBytes == 0).Select(static silo => silo.Name).ToArray() is { Length: > 0 } names
            ? $"the memory of {string.Join(", ", names)} was not checked. Only a responding silo reports it"
            : null;

    /// <summary>Checks a new value of <c>Grid:Replicas</c>.</summary>
    public static string? CheckReplicas(ClusterStatus status, int replicas) =>
        replicas > status.Replicas ? CheckCopiesFit(status, replicas, leaving: []) : null;

    /// <summary>Checks a higher value of <c>Grid:MinInSync</c>.</summary>
    public static string? CheckMinInSync(ClusterStatus status, int minInSync) => Active(status).Count() is var silos && silos > minInSync
        ? null
        : $"every write would fail, because Grid:MinInSync={minInSync} needs {minInSync + 1} silos, and {silos} are active. " +
            "Start more first";

    /// <summary>Checks a new memory limit of a silo, in bytes.</summary>
    public static string? CheckMemoryLimit(ClusterStatus status, SiloStatus silo, long limitBytes)
    {
        bool isLower = limitBytes > 0 && (silo.MemoryBytesMax == 0 || limitBytes < silo.MemoryBytesMax);
        long heldBytes = NonEvictableBytesOn(status, silo);
        return isLower && heldBytes > CopySize.MaxFill * limitBytes
            ? $"writes would stop, because {silo.Name} has {MiB(heldBytes)} that cannot be evicted, " +
                $"and its new limit is {MiB(limitBytes)}. Add silos or delete entries first"
            : null;
    }

    /// <summary>Checks the move of a primary to a silo, which may need a copy first.</summary>
    /// <remarks>A forced move may exceed <c>Grid:MemoryMax</c>, but its copy must fit the heap.</remarks>
    public static string? CheckMove(ClusterStatus status, int shard, string address, bool isForced = false)
    {
        ShardStatus moved = status.Shards[shard];
        if (moved.Primary == address)
            return null;
        SiloStatus? target = status.Silos.FirstOrDefault(silo => silo.Address == address);
        if (isForced && target is not null)
            target = target with { CapacityBytes = target.HeapLimitBytes - Heap.HeadroomOf(target.HeapLimitBytes) };
        bool needsCopy = moved.NonEvictableBytes > 0 && !HoldersOf(moved).Contains(address);
        return needsCopy && target is { CapacityBytes: > 0 } && FreeBytesOf(status, target) is var free && moved.NonEvictableBytes > free
            ? $"its copy needs {MiB(moved.NonEvictableBytes)}, and {target.Name} has {MiB(Math.Max(free, 0))} free. {MoreMemory}"
            : isForced ? null
            : CheckMetadata(status);
    }

    /// <summary>Checks an action that changes shard records, such as a handover or the loss of an in-sync replica.</summary>
    public static string? CheckMetadata(ClusterStatus status)
    {
        if (status.Records is not { } records)
            return null;
        if (VoterStates.CountVoting(records) < records.Majority)
        {
            bool hasFailingDisk = records.Keepers.Any(static voter => voter.State == VoterStates.Failing);
            return "its shards would go offline, because the metadata store has no quorum. " +
                (hasFailingDisk ? "Free up space or repair the disks of the voters first" : "Restore the missing voters first");
        }

        // A voter notices a full disk only with its next write.
        return 2 * FailingDisks(status).Count() > Active(status).Count()
            ? $"its shards would go offline, because most silos cannot write the metadata: " +
                $"{Describe(FailingDisks(status).First())}. {RepairDisks}"
            : null;
    }

    /// <summary>Returns the most non-evictable data that can be added, in bytes for one copy, or null if that is unknown.</summary>
    public static long? FindFreeBytes(ClusterStatus status)
    {
        SiloStatus[] silos = [.. Active(status)];
        if (silos.Length == 0 || silos.Any(static silo => silo.CapacityBytes == 0))
            return null;
        long[] free = [.. silos.Select(silo => Math.Max(FreeBytesOf(status, silo), 0))];
        return silos.Length <= status.Replicas + 1 ? free.Min() : free.Sum() / (status.Replicas + 1);
    }

    /// <summary>
    /// Returns how much non-evictable data a silo can take before it has too little memory for writes. It can be negative.
    /// </summary>
    public static long FreeBytesOf(ClusterStatus status, SiloStatus silo) =>
        (long)(CopySize.MaxFill * silo.CapacityBytes) - NonEvictableBytesOn(status, silo);

    /// <summary>Returns the size of the data that a silo holds or is loading, and cannot evict.</summary>
    public static long NonEvictableBytesOn(ClusterStatus status, SiloStatus silo) =>
        status.Shards.Where(shard => HoldersOf(shard).Contains(silo.Address)).Sum(static shard => shard.NonEvictableBytes);

    /// <summary>Plans the layout as the rebalancer would, and looks for the copies that it leaves out.</summary>
    public static string? CheckCopiesFit(ClusterStatus status, int replicas, IReadOnlyCollection<string> leaving)
    {
        LayoutSilo[] staying = [.. Staying(status, leaving)
            .Select(static silo =>
                new LayoutSilo(silo.Address, silo.Zone, Math.Max(silo.Weight, 1), Draining: false) { CapacityBytes = silo.CapacityBytes })];
        if (staying.Length == 0)
            return null;
        ShardPlaces[] present = [.. status.Shards.Select(static shard =>
            new ShardPlaces(shard.Primary ?? "", [.. HoldersOf(shard)]) { Size = new CopySize(shard.CopyBytes, shard.NonEvictableBytes) })];
        ShardPlaces[] plan = LayoutPlanner.Plan(present, replicas, staying, balance: false);
        int wanted = Math.Min(replicas + 1, staying.Length);
        bool fits = plan.All(places => places.Copies.Count == wanted) && staying.All(silo => !Overflows(silo, present, plan));
        long neededBytes = wanted * present.Sum(static shard => shard.Size.NonEvictableBytes);
        return fits ? null
            : $"the data would not fit, because {wanted} copies of it need {MiB(neededBytes)}, and {staying.Length} silos have " +
                $"{MiB(CopySize.MaxFill * staying.Sum(static silo => silo.CapacityBytes))} for whole shards, " +
                $"the smallest {MiB(CopySize.MaxFill * staying.Min(static silo => silo.CapacityBytes))}. {MoreMemory}";
    }

    /// <summary>The planner places the only copy of a shard even where it does not fit.</summary>
    private static bool Overflows(LayoutSilo silo, ShardPlaces[] present, ShardPlaces[] plan)
    {
        long planned = BytesIn(plan);
        return silo.CapacityBytes > 0 && planned > BytesIn(present) && planned > CopySize.MaxFill * silo.CapacityBytes;

        long BytesIn(ShardPlaces[] layout) =>
            present.Where((_, shard) => layout[shard].Copies.Contains(silo.Silo)).Sum(static shard => shard.Size.NonEvictableBytes);
    }

    /// <summary>A shard that loses another copy needs its replica on the failing disk again, until it has a replacement.</summary>
    private static string? CheckOtherDisks(ClusterStatus status, IReadOnlyCollection<string> addresses) =>
        FailingDisks(status).FirstOrDefault(silo => !addresses.Contains(silo.Address)) is { } failing
            ? $"persisted writes would fail, and others could be lost, because {Describe(failing)}. {RepairDisks}"
            : null;

    private static IEnumerable<SiloStatus> Active(ClusterStatus status) => status.Silos.Where(static silo => silo.State == "Active");

    private static IEnumerable<SiloStatus> Staying(ClusterStatus status, IReadOnlyCollection<string> leaving) =>
        Active(status).Where(silo => silo is { Draining: false, IsVacating: false } && !leaving.Contains(silo.Address));

    private static IEnumerable<SiloStatus> FailingDisks(ClusterStatus status) =>
        Active(status).Where(static silo => silo.Disk?.Trouble is not null);

    private static IEnumerable<string> HoldersOf(ShardStatus shard) => shard.InSync.Union(shard.Links.Select(static link => link.Silo));

    private static string Describe(SiloStatus silo) => $"{silo.Name} cannot write to its disk ({silo.Disk!.Trouble!.TrimEnd('.')})";
}

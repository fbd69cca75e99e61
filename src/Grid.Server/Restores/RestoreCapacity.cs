using Grid.Client.Contracts.Operator;
using Grid.Server.Backups;
using Grid.Server.Terminals;
using SiloStatus = Grid.Client.Contracts.Operator.SiloStatus;

namespace Grid.Server.Restores;

/// <summary>The memory that a restore can use. It is an upper limit, so that a restore that can succeed is never refused.</summary>
/// <param name="Bytes">The memory for one copy of the restored keyspaces.</param>
/// <param name="SiloBytes">The memory of the largest silo.</param>
internal sealed record RestoreCapacity(long Bytes, long SiloBytes)
{
    /// <summary>Returns the capacity of an empty cluster, or null if a silo has no limit or has not reported it.</summary>
    public static RestoreCapacity? Of(ClusterStatus status)
    {
        SiloStatus[] silos = [.. status.Silos.Where(static silo => silo.State == "Active")];
        if (silos.Length == 0 || Array.Exists(silos, static silo => silo.MemoryBytesMax == 0))
            return null;
        int copies = Math.Min(status.Replicas + 1, silos.Length);
        return new RestoreCapacity(silos.Sum(static silo => silo.MemoryBytesMax) / copies, silos.Max(static silo => silo.MemoryBytesMax));
    }

    /// <summary>Refuses a restore that would run out of memory while its keyspaces are closed.</summary>
    /// <exception cref="CommandException">The entries cannot fit.</exception>
    public void Demand(IReadOnlyList<TargetKeyspace> closed, RestoreMode mode)
    {
        if (closed.FirstOrDefault(one => AddedBy(one).LargestBytes > SiloBytes) is { } large)
            throw Refuse($"an entry of '{large.Name}' needs", AddedBy(large).LargestBytes, SiloBytes);
        TargetKeyspace[] lasting = [.. closed.Where(static one => !one.Evicts)];
        long needed = lasting.Sum(one => AddedBy(one).Bytes);
        string names = string.Join(", ", lasting.Select(static one => one.Name));
        if (needed > Math.Max(0, Bytes))
            throw Refuse($"the keyspaces that cannot evict ({names}) need", needed, Bytes);

        // The present entries that --missing keeps can be smaller than the backup's, but each displaces at most the largest one.
        EntrySizes AddedBy(TargetKeyspace keyspace) => keyspace.Saved switch
        {
            null => default,
            { } saved when mode != RestoreMode.Missing || keyspace.Entries == 0 => saved,
            { } saved => new EntrySizes(Math.Max(0, saved.Bytes - (keyspace.Entries * saved.LargestBytes)), LargestBytes: 0),
        };
    }

    /// <summary>Refuses a restore whose entries cannot fit beside the present ones that it keeps.</summary>
    /// <param name="closed">The keyspaces that the restore closes.</param>
    /// <param name="measureGrowth">Compares the backup with some keyspaces. It is called only if the outcome depends on their keys.</param>
    /// <exception cref="CommandException">The entries cannot fit.</exception>
    public async Task DemandForMergeAsync(IReadOnlyList<TargetKeyspace> closed, Func<HashSet<string>, Task<long>> measureGrowth)
    {
        // A keyspace that is still closed cannot be read, and refusing its restore would not open it.
        TargetKeyspace[] lasting = [.. closed.Where(static one => !one.Evicts)];
        long present = lasting.Sum(static one => one.PresentBytes);
        if (present == 0 || closed.Any(static one => one.IsUnfinished) || present + lasting.Sum(static one => one.Saved?.Bytes) <= Bytes)
            return;
        HashSet<string> names = [.. lasting.Select(static one => one.Name)];
        long growth = await measureGrowth(names);
        if (growth > 0 && present + growth > Bytes)
            throw Refuse($"the keyspaces that cannot evict ({string.Join(", ", names)}) need", present + growth, Bytes);
    }

    private static CommandException Refuse(string subject, long needed, long available) => new(ExitCode.No,
        $"nothing was written, because {subject} at least {Amounts.Bytes(needed)}, and the cluster has at most " +
        $"{Amounts.Bytes(Math.Max(0, available))} for that. Add memory (Grid:MemoryMax) or silos, select keyspaces with --keyspace, or " +
        "add --online to write as much as fits.");
}

using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Operations;
using Grid.Replication.Copies;
using Grid.Replication.Primary;
using Grid.Replication.Records;
using Grid.Storage;
using Xunit;

namespace Grid.Core.Tests.Replication;

/// <summary>
/// Runs out of memory at each allocation of a primary. The operation must be rejected atomically, and the term must continue.
/// </summary>
public sealed class PrimaryMemoryTests
{
    private const string Data = "data";

    /// <summary>One slab for each page size.</summary>
    private const int SlabsOfAllSizes = 5;

    /// <summary>A write produces several mutations if its client has no session or its keyspace does not exist.</summary>
    [Fact]
    public void A_first_write_without_log_memory_is_rejected_and_the_term_continues()
    {
        const string Empty = "empty";
        ShardCopy copy = CopyWithin(SlabsOfAllSizes, out PagePool pages);
        PrimaryRig rig = new(new PrimaryOptions { Replicas = 0 }, copy);
        In(rig, Data, Op.Set("k"));
        In(rig, Empty, Op.Set("k"));
        In(rig, Empty, Op.Clear());
        rig.Wait(50);
        TakeAll(pages);
        while (In(rig, Empty, Op.Clear()).Status == OperationStatus.Ok)
        {
        }

        long end = rig.Core.LogEnd;
        Result first = rig.Execute(Requests.Build([Op.Delete("k") with { Keyspace = Data }], client: 8, number: 1, firstOperation: 1)).Done.Only;
        foreach (Result refused in (Result[])[first, In(rig, "new", Op.Set("k"))])
        {
            Assert.Equal(OperationStatus.Overloaded, refused.Status);
            Assert.Contains("silo a has no memory left", refused.Value, StringComparison.Ordinal);
        }

        Assert.Equal(end, rig.Core.LogEnd);
        PrimaryLimitTests.AssertLogMakes(copy);
    }

    [Fact]
    public void A_term_begins_where_no_memory_is_left_at_the_cost_of_the_backlog()
    {
        ShardCopy copy = CopyWithin(SlabsOfAllSizes, out PagePool pages);
        PrimaryRig before = new(new PrimaryOptions { Replicas = 0 }, copy);
        for (int i = 0; copy.Log.Bytes < 3 * PagePool.BlockBytes; i++)
            In(before, Data, Op.Set($"{i}", new string('v', 1000)));
        TakeAll(pages);
        PrimaryRig next = new(new PrimaryOptions { Replicas = 0 }, copy, before.Core.Record.WithPrimary(copy.Name, 2, [], Guid.NewGuid()));
        Assert.Equal("v", In(next, Data, Op.Get("0")).Value![..1]);
        Assert.Equal(OperationStatus.Ok, In(next, Data, Op.Delete("0")).Status);
    }

    /// <summary>The copy becomes a replica again, and serves local reads only for data that it knows to be committed.</summary>
    [Fact]
    public void A_copy_without_memory_for_its_tail_does_not_take_that_for_committed()
    {
        PrimaryRig before = new(new PrimaryOptions { Replicas = 0 });
        In(before, Data, Op.Set("k"));
        ShardCopy copy = CopyWithin(SlabsOfAllSizes, out PagePool pages);
        copy.Append(before.Copy.Log.Read(1, int.MaxValue));
        TakeAll(pages);
        ShardRecord record = before.Core.Record.WithPrimary(copy.Name, 2, [], Guid.NewGuid());
        Assert.Throws<InsufficientMemoryException>(() => new PrimaryRig(new PrimaryOptions { Replicas = 0 }, copy, record));
        Assert.Equal(0, copy.CommittedSeen);
    }

    /// <summary>Returns a copy in a process that has memory for the given number of slabs.</summary>
    private static ShardCopy CopyWithin(int slabs, out PagePool pages)
    {
        pages = new PagePool { SlabsMost = slabs };
        return new ShardCopy(0, new CopyName("a", Guid.NewGuid()), pages) { State = CopyState.Complete, Lineage = PrimaryRig.Lineage };
    }

    /// <summary>Exhausts the pool.</summary>
    private static void TakeAll(PagePool pages)
    {
        for (int size = PagePool.SmallestPageLog2; size <= PagePool.LargestPageLog2; size++)
            Assert.Throws<InsufficientMemoryException>(() => TakeAll(pages, size));
    }

    private static void TakeAll(PagePool pages, int size)
    {
        while (true)
            pages.Rent(size);
    }

    private static Result In(PrimaryRig rig, string keyspace, Op operation) => rig.Do(operation with { Keyspace = keyspace }).Done.Only;
}

using Grid.Commands.Transactions;
using Grid.Formats.Collections;
using Grid.Formats.Mutations;
using Grid.Replication.Copies;
using Grid.Replication.Sessions;
using Grid.Storage;
using Grid.Storage.Collections;
using Xunit;
using static Grid.Core.Tests.Commands.StoredItems;
using Items = System.Collections.Generic.List<(string Key, string Value)>;

namespace Grid.Core.Tests.Commands;

/// <summary>Compares stored collections with plain lists under random edits, rollbacks and concurrent snapshots.</summary>
public sealed class CollectionStorageTests
{
    [Theory]
    [InlineData(1, EntryType.Hash, 8, 16)]
    [InlineData(2, EntryType.Hash, 250, 700)]
    [InlineData(3, EntryType.Hash, 400, 2000)]
    [InlineData(4, EntryType.List, 0, 16)]
    [InlineData(5, EntryType.List, 0, 1500)]
    public void Edits_rollbacks_and_snapshots_match_a_list(int seed, EntryType type, int maxKeyBytes, int maxValueBytes)
    {
        Random random = new(seed);
        using CommandRig rig = new();
        Items model = [];
        List<(ShardSnapshot Scan, Items Expected, Collector Read)> snapshots = [];
        const int Steps = 400;
        for (int step = 0; step < Steps; step++)
        {
            Items draft = [.. model];
            bool fails = random.Next(6) == 0;
            string reply = rig.Run(context =>
            {
                if (random.Next(300) == 0 && context.Open("c"u8).Delete())
                    draft.Clear();
                Collection collection = context.Open("c"u8).FindOrCreate(type);
                for (int edits = random.Next(3) == 0 ? 1 : random.Next(80); edits > 0; edits--)
                    Edit(collection, draft, removes: step > Steps * 2 / 3);
                if (random.Next(8) == 0)
                    Assert.Equal(draft, Read(collection));
                if (fails)
                    throw CommandException.Syntax();
            });
            Assert.Equal(fails ? "-ERR syntax error\r\n" : "", reply);
            model = fails ? model : draft;
            if (random.Next(25) == 0 && rig.Store.Find("default") is not null)
                snapshots.Add((rig.Store.BeginSnapshot(rig.Version), model, new Collector()));
            snapshots.RemoveAll(snapshot => IsFinished(snapshot, maxBytes: random.Next(1, 40 * maxValueBytes)));
            rig.Store.Maintain(random.Next(50));
            if (step % 40 == 0)
                Assert.Equal("", rig.Run(context => Assert.Equal(model, Read(context.Open("c"u8).Find(type)))));
        }

        while (snapshots.Count > 0)
            snapshots.RemoveAll(static snapshot => IsFinished(snapshot, 1 << 20));
        Assert.Equal(Digest(rig.Store), Digest(Reload(rig)));
        rig.Store.Maintain(int.MaxValue);
        Assert.Equal(rig.Store.Find("default")!.MemoryBytes, rig.Store.MemoryBytes, tolerance: maxKeyBytes > 254 ? 1 << 20 : 0.0);
        rig.Dispose();
        Assert.Equal((0, 0), (rig.Pool.RentedBytes, rig.Pool.Memory.UsedBytes));

        void Edit(Collection collection, Items items, bool removes)
        {
            string value = Text(random.Next(maxValueBytes));
            int choice = items.Count == 0 ? 0 : random.Next(10), rank = random.Next(4) switch { 0 => 0, 1 => items.Count, _ => random.Next(items.Count) };
            if (choice < (removes ? 3 : 8))
            {
                string key = Text(random.Next(maxKeyBytes));
                if (type != EntryType.List)
                {
                    rank = items.BinarySearch((key, ""), Comparer<(string Key, string)>.Create(static (a, b) => string.CompareOrdinal(a.Key, b.Key)));
                    Assert.Equal((rank >= 0, rank >= 0 ? rank : ~rank), (collection.Find(Bytes(key), out long found), (int)found));
                    if (rank >= 0)
                        return;
                    rank = ~rank;
                }

                collection.Insert(rank, Bytes(key), Bytes(value));
                items.Insert(rank, (key, value));
                return;
            }

            rank = Math.Min(rank, items.Count - 1);
            if (choice == 8)
            {
                collection.Replace(rank, Bytes(value));
                items[rank] = (items[rank].Key, value);
                return;
            }

            int count = Math.Min(items.Count - rank, removes && random.Next(100) == 0 ? random.Next(1, 400) : 1);
            collection.RemoveRange(rank, count);
            items.RemoveRange(rank, count);
        }

        string Text(int length) => random.GetString("abcdefgh", length);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Pushes_at_either_end_fill_the_nodes(bool atEnd)
    {
        using CommandRig rig = new();
        rig.Run(context =>
        {
            Collection list = context.Open("list"u8).FindOrCreate(EntryType.List);
            for (int i = 0; i < 20_000; i++)
                list.Insert(atEnd ? list.Count : 0, [], new byte[95]);
        });
        Assert.InRange(rig.Store.Find("default")!.EntryBytes, 20_000 * 95, 20_000 * 100);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_large_collection_is_freed_gradually(bool byClear)
    {
        using CommandRig rig = new();
        rig.Run(["RPUSH", "list", .. Enumerable.Repeat(new string('x', 900), 2000)]);
        long before = rig.Pool.RentedBytes;
        if (byClear)
            rig.Store.Find("default")!.Clear(rig.Version + 1);
        else
            rig.Run("DEL", "list");
        Assert.Equal(0, rig.Store.Find("default")!.EntryBytes);
        Assert.True(rig.Pool.RentedBytes > before * 9 / 10);
        while (rig.Store.Maintain(100))
        {
        }

        Assert.True(rig.Pool.RentedBytes < before / 50);
    }

    [Fact]
    public void A_snapshot_keeps_a_large_collection_with_a_long_key_that_is_edited_and_then_overwritten()
    {
        using CommandRig rig = new();
        string key = new('k', 20_000);
        rig.Run(["RPUSH", key, .. Enumerable.Repeat("element", 1000)]);
        string expected = Digest(rig.Store);
        using ShardSnapshot snapshot = rig.Store.BeginSnapshot(rig.Version);
        rig.Run("LPOP", key);
        rig.Store.Find("default")!.Set(Bytes(key), KeyHash.Compute(Bytes(key)), "string"u8, 0, rig.Version + 1);
        rig.Store.Maintain(int.MaxValue);
        ContentDigest digest = new();
        Assert.False(snapshot.Next(digest, int.MaxValue, int.MaxValue));
        Assert.Equal(expected, digest.ToString());
    }

    [Fact]
    public void A_mutation_that_runs_out_of_memory_resumes_where_it_stopped()
    {
        using CommandRig primary = new();
        primary.Run(["RPUSH", "list", .. Enumerable.Range(0, 2000).Select(static i => $"{i,900}")]);
        PagePool pool = new() { SlabsMost = 2 };
        using ShardStore replica = new(pool);
        replica.GetOrCreate(primary.Store.Find("default")!.Id, "default");
        Stack<ulong> held = new([pool.Rent(NodeSlots.PageLog2)]);
        while (pool.HasFree(NodeSlots.PageLog2))
            held.Push(pool.Rent(NodeSlots.PageLog2));
        for (int i = 0; i < 25; i++)
            pool.Return(held.Pop());

        Assert.ThrowsAny<OutOfMemoryException>(Apply);
        Assert.Throws<InsufficientMemoryException>(() => replica.BeginSnapshot(primary.Version));
        while (held.TryPop(out ulong page))
            pool.Return(page);
        Apply();
        Assert.Equal(Digest(primary.Store), Digest(replica));

        void Apply() => MutationApplier.Apply(replica, new SessionTable(), Mutation.Read(primary.LastMutation), primary.Version);
    }

    private static bool IsFinished((ShardSnapshot Scan, Items Expected, Collector Read) snapshot, int maxBytes)
    {
        if (snapshot.Scan.Next(snapshot.Read, 1000, maxBytes))
            return false;
        Assert.Equal(snapshot.Expected, snapshot.Read.Entries.GetValueOrDefault("c", []));
        snapshot.Scan.Dispose();
        return true;
    }
}

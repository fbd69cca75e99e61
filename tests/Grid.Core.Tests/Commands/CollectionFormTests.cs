using Grid.Commands.Transactions;
using Grid.Formats.Collections;
using Grid.Storage;
using Grid.Storage.Collections;
using Xunit;
using static Grid.Core.Tests.Commands.StoredItems;
using Items = System.Collections.Generic.List<(string Key, string Value)>;

namespace Grid.Core.Tests.Commands;

/// <summary>Grows and shrinks collections through all their stored forms, and compares their items and memory with a model.</summary>
public sealed class CollectionFormTests
{
    private static readonly EntryType[] Types = [EntryType.List, EntryType.Set, EntryType.Hash, EntryType.SortedSet];

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void Collections_match_a_model_while_they_grow_and_shrink_during_snapshots(int seed)
    {
        Random random = new(seed);
        using CommandRig rig = new();
        ModeledCollection[] models = [.. Enumerable.Range(0, 8).Select(i => new ModeledCollection($"c{i}", Types[i % 4], random))];
        List<OpenSnapshot> snapshots = [];
        int repacked = 0;
        for (int step = 0; step < 1000; step++)
        {
            ModeledCollection model = models[random.Next(models.Length)];
            bool wasTree = IsTree(rig, model.Key);
            EditOrRollBack(rig, model, fails: random.Next(8) == 0);
            repacked += wasTree && model.Items.Count > 0 && !IsTree(rig, model.Key) ? 1 : 0;
            rig.Store.Maintain(random.Next(3) * random.Next(50));
            Assert.Equal("", rig.Run(context => model.Verify(context.Open(Bytes(model.Key)).Find(model.Type))));
            AssertMemory(rig.Store, model);
            if (random.Next(60) == 0)
                snapshots.Add(new OpenSnapshot(rig.Store.BeginSnapshot(rig.Version), models));
            snapshots.RemoveAll(snapshot => snapshot.ReadSome(random.Next(1, 20_000)));
            if (step % 200 == 199)
                AssertReloads(rig, models);
        }

        while (snapshots.Count > 0)
            snapshots.RemoveAll(static snapshot => snapshot.ReadSome(1 << 20));
        Assert.NotEqual(0, repacked);
        foreach (ModeledCollection model in models)
            rig.Run("DEL", model.Key);
        rig.Store.Maintain(int.MaxValue);
        Assert.Equal(0, rig.Store.Nodes.Bytes);
        rig.Dispose();
        Assert.Equal((0, 0), (rig.Pool.RentedBytes, rig.Pool.Memory.UsedBytes));
    }

    /// <summary>A delta sync replaces ranges of items, so a sorted set's two halves can disagree between its steps.</summary>
    [Theory]
    [InlineData(1, 30, 300)]
    [InlineData(300, 60, 20)]
    public void A_sorted_set_stores_items_that_have_no_counterpart(int memberLength, int maxMembers, int rounds)
    {
        Random random = new(1);
        PagePool pool = new();
        for (int round = 0; round < rounds; round++)
        {
            using CommandRig rig = new(pool);
            IEnumerable<int> members = Enumerable.Range(0, random.Next(2, maxMembers));
            rig.Run(["ZADD", "z", .. members.SelectMany(i => new[] { $"{i % 7}", $"{i}".PadLeft(memberLength) })]);
            Items model = [];
            rig.Run(context => model = Read(context.Open("z"u8).Find(EntryType.SortedSet)));
            Items original = [.. model];
            int rank = random.Next(model.Count - 1);
            int count = random.Next(1, model.Count - rank);
            model.RemoveRange(rank, count);
            Apply(set => set.RemoveRange(rank, count));
            foreach ((string key, string value) in original.GetRange(rank, count))
            {
                model.Insert(rank, (key, value));
                Apply(set => set.Insert(rank++, Bytes(key), Bytes(value)));
            }

            // Each long member is stored once again.
            rig.Store.Maintain(int.MaxValue);
            Assert.InRange(rig.Store.Nodes.Bytes, 0, original.Count / 2 * memberLength * 3 / 2);
            Assert.False(memberLength == 1 && IsTree(rig, "z"));

            void Apply(Action<Collection> edit)
            {
                Assert.Equal("", rig.Run(context => edit(context.Open("z"u8).Find(EntryType.SortedSet)!)));
                Assert.Equal("", rig.Run(context => AssertSame(model, Read(context.Open("z"u8).Find(EntryType.SortedSet)))));
            }
        }
    }

    private static void EditOrRollBack(CommandRig rig, ModeledCollection model, bool fails)
    {
        Items before = model.Items;
        string reply = rig.Run(context =>
        {
            model.Edit(context);
            if (fails)
                throw CommandException.Syntax();
        });
        Assert.Equal(fails ? "-ERR syntax error\r\n" : "", reply);
        model.Items = fails ? before : model.Items;
    }

    private static StoredCollection Find(ShardStore store, string key)
    {
        store.Find("default")!.Lookup(Bytes(key), KeyHash.Compute(Bytes(key)), nowMs: 0, out EntryView entry);
        return new StoredCollection(entry.Stored);
    }

    private static bool IsTree(CommandRig rig, string key) => rig.Run("EXISTS", key) == ":1\r\n" && Find(rig.Store, key).IsTree;

    /// <summary>Checks that a tree's size is that of its nodes, and follows its items whatever its history.</summary>
    private static void AssertMemory(ShardStore store, ModeledCollection model)
    {
        if (model.Items.Count == 0 || Find(store, model.Key) is not { IsTree: true, Tree: var tree })
            return;
        Assert.Equal(tree.Bytes, BytesUnder(store.Nodes, store.Nodes[tree.Root]));
        Assert.InRange(tree.DecodedBytes, model.PayloadBytes, long.MaxValue);
        Assert.InRange(tree.Bytes, 0, (model.PayloadBytes * 3 / 2) + (8 * model.Items.Count) + 2048);
    }

    private static long BytesUnder(NodeHeap heap, Grid.Storage.Collections.Node node)
    {
        Assert.InRange(node.Count, 1, Grid.Storage.Collections.Node.MaxCells);
        Assert.InRange(node.Length, Grid.Storage.Collections.Node.EmptyBytes, NodeSlots.CapacityOf(node));
        long bytes = NodeSlots.BytesOf(node) + (node.IsLeaf ? heap.Blobs.BytesOf(node, 0, node.Count) : 0);
        for (int i = 0; !node.IsLeaf && i < node.Count; i++)
        {
            Grid.Storage.Collections.Node child = heap[node.ChildAt(i)];
            Assert.Equal(node.ItemsAt(i), child.Items);
            bytes += BytesUnder(heap, child);
        }

        return bytes;
    }

    private static void AssertReloads(CommandRig rig, ModeledCollection[] models)
    {
        using ShardStore copy = Reload(rig);
        Assert.True(new OpenSnapshot(copy.BeginSnapshot(copy.LastVersion), models).ReadSome(int.MaxValue));
        Assert.Equal(Digest(rig.Store), Digest(copy));
        Assert.All(models, model => AssertMemory(copy, model));
    }

    private sealed class OpenSnapshot(ShardSnapshot snapshot, ModeledCollection[] models)
    {
        private readonly Collector _read = new();
        private readonly Dictionary<string, Items> _expected =
            models.Where(static model => model.Items.Count > 0).ToDictionary(static model => model.Key, static model => model.Items);

        /// <summary>Returns true after it has read and checked the whole snapshot.</summary>
        public bool ReadSome(int maxBytes)
        {
            if (snapshot.Next(_read, int.MaxValue, maxBytes))
                return false;
            snapshot.Dispose();
            Assert.Equal(_expected.Keys.Order(), _read.Entries.Keys.Order());
            foreach ((string key, Items items) in _expected)
                AssertSame(items, _read.Entries[key]);
            return true;
        }
    }
}

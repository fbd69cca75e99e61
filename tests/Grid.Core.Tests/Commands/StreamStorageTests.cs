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
using StreamId = Grid.Formats.Collections.StreamId;

namespace Grid.Core.Tests.Commands;

/// <summary>Tests that the short form of a stream's items changes nothing but their memory.</summary>
public sealed class StreamStorageTests
{
    private const long FirstMs = 1_700_000_000_000;

    [Theory]
    [InlineData(0UL)]
    [InlineData(1_700_000_000_000UL)]
    [InlineData(ulong.MaxValue - 1)]
    public void Stored_keys_decode_to_any_key_and_keep_the_order(ulong baseMs)
    {
        Random random = new(1);
        IEnumerable<string> generated = Enumerable.Range(0, 20_000).Select(_ =>
        {
            ulong time = (random.Next(2) == 0 ? baseMs : 0) + ModeledStream.NumberNearLimit(random);
            return ModeledStream.KeyNear(new StreamId(time, ModeledStream.NumberNearLimit(random)), random);
        });
        byte[] previous = [(byte)StreamSection.Owned, byte.MaxValue];
        foreach (byte[] key in generated.Distinct().Order(StringComparer.Ordinal).Select(Bytes).Where(static key => StreamKeys.IsEncoded(key)))
        {
            byte[] buffer = new byte[key.Length + StreamKeys.MaxGrowth];
            byte[] stored = buffer[..StreamKeys.Encode(key, baseMs, buffer)];
            byte[] decoded = new byte[stored.Length + StreamKeys.MaxGrowth];
            Assert.Equal(key, decoded[..StreamKeys.Decode(stored, baseMs, decoded)]);
            Assert.True(previous.AsSpan().SequenceCompareTo(stored) < 0, $"{Convert.ToHexString(key)} is out of order.");
            previous = stored;
        }
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void Streams_match_a_model_through_edits_rollbacks_snapshots_and_reloads(int seed)
    {
        Random random = new(seed);
        using CommandRig rig = new();
        ModeledStream[] models = [new("a", random), new("b", random)];
        List<(ShardSnapshot Snapshot, Collector Read, Dictionary<string, Items> Expected)> snapshots = [];
        foreach (ModeledStream model in models)
            Edit(rig, model, fails: false);
        for (int step = 0; step < 600; step++)
        {
            ModeledStream model = models[random.Next(models.Length)];
            Edit(rig, model, fails: random.Next(8) == 0);
            rig.Store.Maintain(random.Next(50));
            Assert.Equal("", rig.Run(context => model.Verify(context.Open(Bytes(model.Key)).Find(EntryType.Stream))));
            if (random.Next(30) == 0)
                snapshots.Add((rig.Store.BeginSnapshot(rig.Version), new Collector(), ItemsOf(models)));
            snapshots.RemoveAll(open => ReadSome(open.Snapshot, open.Read, open.Expected, random.Next(1, 10_000)));
            if (step % 50 != 49)
                continue;
            using ShardStore copy = Reload(rig);
            Assert.True(ReadSome(copy.BeginSnapshot(copy.LastVersion), new Collector(), ItemsOf(models), int.MaxValue));
        }

        while (snapshots.Count > 0)
            snapshots.RemoveAll(static open => ReadSome(open.Snapshot, open.Read, open.Expected, 1 << 20));
        rig.Dispose();
        Assert.Equal((0, 0), (rig.Pool.RentedBytes, rig.Pool.Memory.UsedBytes));
    }

    [Fact]
    public void A_small_entry_takes_less_than_14_bytes_also_after_a_reload()
    {
        using CommandRig rig = new();
        for (int i = 0; i < 20_000; i++)
            rig.Run("XADD", "s", $"{FirstMs + (10 * i)}-0", "sensor", $"{i % 500}", "temperature", $"{i % 40}");
        using ShardStore copy = Reload(rig);
        Assert.InRange(Find(rig.Store).ValueBytes, 8 * 20_000, 14 * 20_000);
        Assert.InRange(Find(copy).ValueBytes, 8 * 20_000, 14 * 20_000);
    }

    [Fact]
    public void A_capped_stream_keeps_sharing_names_however_often_they_change()
    {
        using CommandRig rig = new();
        for (int i = 0; i < 3 * StreamDictionary.MaxLists * 200; i++)
            rig.Run("XADD", "s", "MAXLEN", "1000", $"{FirstMs + i}-0", $"a-long-field-name-of-version-{i / 200}", "1");
        Assert.InRange(Find(rig.Store).ValueBytes, 1000, 14 * 1000);
    }

    [Fact]
    public void A_trimmed_stream_is_packed_again_and_keeps_its_entries()
    {
        using CommandRig rig = new();
        for (int i = 1; i <= 500; i++)
            rig.Run("XADD", "s", $"{i}-0", "field", $"{i}");
        Assert.True(new StoredCollection(Find(rig.Store).Stored).IsTree);
        rig.Run("XTRIM", "s", "MAXLEN", "1");
        Assert.False(new StoredCollection(Find(rig.Store).Stored).IsTree);
        Assert.Equal("*1\r\n*2\r\n$5\r\n500-0\r\n*2\r\n$5\r\nfield\r\n$3\r\n500\r\n", rig.Run("XRANGE", "s", "-", "+"));
    }

    [Fact]
    public void New_field_names_that_run_out_of_memory_are_added_by_the_retry()
    {
        PagePool pool = new() { SlabsMost = 3 };
        using CommandRig primary = new();
        using ShardStore replica = new(pool);
        replica.GetOrCreate(0, "default");
        for (int i = 1; i <= 200; i++)
        {
            primary.Run("XADD", "s", $"{i}-0", "field", $"{i}");
            Apply();
        }

        // The longer record needs a page of 8 KiB.
        const int PageLog2 = 13;
        Stack<ulong> held = new([pool.Rent(PageLog2)]);
        while (pool.HasFree(PageLog2))
            held.Push(pool.Rent(PageLog2));
        primary.Run("XADD", "s", "201-0", new string('n', 3000), "1");
        Assert.ThrowsAny<OutOfMemoryException>(Apply);
        while (held.TryPop(out ulong page))
            pool.Return(page);
        Apply();
        Assert.Equal(Digest(primary.Store), Digest(replica));

        void Apply() => MutationApplier.Apply(replica, new SessionTable(), Mutation.Read(primary.LastMutation), primary.Version);
    }

    private static EntryView Find(ShardStore store)
    {
        store.Find("default")!.Lookup("s"u8, KeyHash.Compute("s"u8), nowMs: 0, out EntryView entry);
        return entry;
    }

    private static Dictionary<string, Items> ItemsOf(ModeledStream[] models) =>
        models.ToDictionary(static model => model.Key, static model => model.Items);

    private static void Edit(CommandRig rig, ModeledStream model, bool fails)
    {
        Items before = model.Items;
        string reply = rig.Run(context =>
        {
            model.Edit(context.Open(Bytes(model.Key)).FindOrCreate(EntryType.Stream));
            if (fails)
                throw CommandException.Syntax();
        });
        Assert.Equal(fails ? "-ERR syntax error\r\n" : "", reply);
        model.Items = fails ? before : model.Items;
    }

    /// <summary>Returns true after it has read and checked the whole snapshot.</summary>
    private static bool ReadSome(ShardSnapshot snapshot, Collector read, Dictionary<string, Items> expected, int maxBytes)
    {
        if (snapshot.Next(read, int.MaxValue, maxBytes))
            return false;
        snapshot.Dispose();
        foreach ((string key, Items items) in expected)
            AssertSame(items, read.Entries[key]);
        return true;
    }
}

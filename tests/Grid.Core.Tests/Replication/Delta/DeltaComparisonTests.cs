using Grid.Formats.Binary;
using Grid.Formats.Collections;
using Grid.Formats.Mutations;
using Grid.Replication.Delta;
using Grid.Storage.Collections;
using Xunit;

namespace Grid.Core.Tests.Replication.Delta;

public sealed class DeltaComparisonTests
{
    private static readonly DeltaOptions AtAnyCost = new() { MaxShare = 1e6 };

    [Fact]
    public void Any_outdated_or_rolled_back_store_becomes_equal_to_the_source_while_the_source_changes()
    {
        for (int seed = 0; seed < 80; seed++)
        {
            Random random = new(seed);
            using DeltaRig rig = new()
            {
                Options = AtAnyCost with { EntriesPerRange = 1 << random.Next(5), MaxMessageBytes = 64 << random.Next(10), MaxInlineBytes = 8 << random.Next(10) },
            };
            rig.Share(store => ChangeRandomly(store, new Random(seed), 300));
            ChangeRandomly(rig.Old, random, seed % 2 * random.Next(40));
            ChangeRandomly(rig.Source, random, random.Next(80));
            int changesLeft = 40;
            rig.BeforeSourceStep = () => ChangeRandomly(rig.Source, random, random.Next(3) == 0 && changesLeft-- > 0 ? 1 : 0);

            rig.Sync();

            AssertFieldsAreFound(rig.Old);
            Assert.Equal(0, rig.Old.Store.ActiveSnapshots);
        }
    }

    [Theory]
    [InlineData("overwritten")]
    [InlineData("deleted")]
    [InlineData("rolled back")]
    public void One_percent_of_the_entries_costs_less_than_two_percent_of_the_bytes(string change)
    {
        const int Entries = 20_000, ValueBytes = 200;
        using DeltaRig rig = new();
        rig.Share(store => Fill(store, Entries, ValueBytes));
        for (int i = 0; i < Entries; i += 100)
        {
            if (change == "deleted")
                rig.Source.Delete($"key:{i}");
            else
                (change == "overwritten" ? rig.Source : rig.Old).Set($"key:{i}", Value(-i, ValueBytes));
        }

        DeltaPatch patch = rig.Sync();

        Assert.Equal(change == "deleted" ? (0, 200) : (200, 0), (patch.Written, patch.Deleted));
        Assert.InRange(rig.Bytes, 1, Entries * ValueBytes / 50);
    }

    [Theory]
    [InlineData("queue", 3)]
    [InlineData("rotation", 3)]
    [InlineData("fields", 6)]
    [InlineData("string", 2)]
    [InlineData("expiry", 1)]
    public void A_large_entry_is_sent_only_in_parts(string change, int maxPercent)
    {
        const int Items = 30_000, ItemBytes = 60;
        using DeltaRig rig = new();
        byte[] text = Value(0, Items * ItemBytes);
        rig.Share(store =>
        {
            for (int i = 0; i < Items && change != "string"; i++)
            {
                if (change == "fields")
                    store.SetField("large", $"{i}", Value(i, ItemBytes));
                else
                    store.Insert("large", i, Value(i, ItemBytes));
            }

            if (change == "string")
                store.Set("large", text);
        });
        for (int i = 0; i < Items / 100; i++)
            ChangeOneItem(rig.Source, change, i, text);

        rig.Sync();

        Assert.InRange(rig.Bytes, 1, Items * ItemBytes * maxPercent / 100);

        static void ChangeOneItem(EditedStore store, string change, int i, byte[] text)
        {
            switch (change)
            {
                case "queue":
                    store.Edit("large", EntryType.List, ItemEdit.Remove(0, 1));
                    store.Insert("large", Items - 1, Value(Items + i, ItemBytes));
                    break;
                case "rotation":
                    store.Edit("large", EntryType.List, ItemEdit.Remove(Items - 1, 1));
                    store.Insert("large", 0, Value(Items - 1 - i, ItemBytes));
                    break;
                case "fields":
                    store.SetField("large", $"{i * 100}", Value(-i, ItemBytes));
                    break;
                case "string" when i == 0:
                    text[text.Length / 3]++;
                    store.Set("large", [.. text, .. Value(1, 5000)]);
                    break;
                case "expiry":
                    store.Expire("large", 1000 + i);
                    break;
            }
        }
    }

    [Fact]
    public void Keyspaces_follow_the_source_including_the_hidden_one_and_ids_that_a_rollback_has_reused()
    {
        using DeltaRig rig = new() { Options = AtAnyCost };
        rig.Share(static store =>
        {
            Write(store, 1, "removed");
            Write(store, 2, "cleared");
            Write(store, 3, StagingKeyspace.Name);
        });
        Write(rig.Old, 4, "first");
        Write(rig.Old, 5, "second");
        Write(rig.Source, 4, "second");
        Write(rig.Source, 5, "third");
        Write(rig.Source, 3, StagingKeyspace.Name);
        rig.Source.Store.Find(1)!.Clear(++rig.Source.Version);
        rig.Source.Store.Find(2)!.Clear(++rig.Source.Version);
        Assert.True(rig.Source.Store.Remove(1));

        rig.Sync();

        Assert.Equal(2, rig.Old.Store.Staging!.Entries);

        static void Write(EditedStore store, int id, string name)
        {
            store.Keyspace = store.Store.GetOrCreate(id, name);
            store.Set($"key:{store.Version}", [1]);
        }
    }

    [Fact]
    public void A_stored_type_without_a_public_name_is_preserved()
    {
        using DeltaRig rig = new() { Options = AtAnyCost };
        rig.Share(static store => store.SetField("hash", "f", [1]));
        rig.Source.Edit("hash", (EntryType)6, ItemEdit.Insert(0, new Item([1, (byte)'f'], new byte[9])));

        Assert.Equal(1, rig.Sync().Written);
    }

    [Fact]
    public void A_comparison_ends_after_a_sample_when_most_entries_have_changed()
    {
        const int Entries = 20_000, ValueBytes = 200;
        using DeltaRig rig = new();
        rig.Share(store => Fill(store, Entries, ValueBytes));
        Fill(rig.Source, Entries * 7 / 10, ValueBytes);
        string before = rig.Old.Describe();

        Assert.False(Assert.Throws<DeltaException>(rig.Compare).IsMismatch);

        Assert.InRange(rig.Bytes, 1, Entries * ValueBytes / 10);
        Assert.Equal(before, rig.Old.Describe());
    }

    [Fact]
    public void A_wrong_digest_ends_the_comparison_before_anything_is_changed()
    {
        using DeltaRig rig = new() { Options = AtAnyCost };
        rig.Share(static store => Fill(store, 100, 10));

        // The second response ends with the last group's sum.
        rig.Tamper = response => rig.Messages.Count == 4 ? [.. response[..^1], (byte)~response[^1]] : response;

        Assert.True(Assert.Throws<DeltaException>(rig.Compare).IsMismatch);
    }

    [Theory]
    [InlineData("deletion")]
    [InlineData("items")]
    public void A_patch_with_a_wrong_result_fails_its_verification(string fault)
    {
        using DeltaRig rig = new() { Options = AtAnyCost };
        rig.Share(static store =>
        {
            Fill(store, 100, 10);
            for (int i = 0; i < 500; i++)
                store.Insert("list", i, Value(i, 20));
        });
        rig.Source.Edit("list", EntryType.List, ItemEdit.Replace(250, [1]));
        DeltaPatch patch = rig.Compare();
        List<Splice> splices = patch.Keyspaces[0].LargeEntries[0].Splices;
        if (fault == "deletion")
            patch.Keyspaces[0].Delete("key:1"u8);
        else
            splices[0] = splices[0] with { Rank = splices[0].Rank + 1 };

        Assert.True(Assert.Throws<DeltaException>(() => patch.Apply(rig.Old.Store, rig.Source.Version).Count()).IsMismatch);
    }

    [Fact]
    public void Any_truncated_or_changed_message_is_rejected_or_is_an_ordinary_one()
    {
        using DeltaRig rig = Sample();
        rig.Compare();
        byte[][] messages = [.. rig.Messages];
        for (int index = 1; index < messages.Length; index += 2)
        {
            for (int at = 0; at < messages[index].Length; at++)
            {
                foreach (byte[] changed in new[] { messages[index][..at], [.. messages[index][..at], (byte)(messages[index][at] ^ 0x81), .. messages[index][(at + 1)..]] })
                {
                    rig.Tamper = response => rig.Messages.Count == index + 1 ? changed : response;
                    Exception? failure = Record.Exception(rig.Compare);
                    Assert.True(failure is null or MalformedException or DeltaException or Xunit.Sdk.EqualException, $"message {index}, byte {at}: {failure}");
                }
            }
        }
    }

    [Fact]
    public void The_messages_keep_their_format()
    {
        using DeltaRig rig = Sample();

        rig.Sync();

        Assert.Equal(
            """
            0101
            090200046d61696e041a
            0202000403000000
            0301020341340001630700000000100000e807010401046861736808000000001000000001040166010582046c69737409000000001000000004a4f9724ca4f9724c52801c36
            0202010a0500046c6973740004010c04000000f0f88fae35b5d415
            0104240112b5fb4e1e9f01598acc95abc2016f519070bd040191baa0832cfe25fb39f483c61280170e000161010000000000000000010135b5d415f0f88fae
            090600046c6973740101
            03000106
            """,
            string.Join('\n', rig.Messages.Select(Convert.ToHexStringLower)));
    }

    /// <summary>A comparison with every kind of question.</summary>
    private static DeltaRig Sample()
    {
        DeltaRig rig = new() { Options = AtAnyCost with { MaxInlineBytes = 8 } };
        rig.Share(static store =>
        {
            store.Set("a", [1]);
            store.Set("b", [2]);
            for (int i = 0; i < 3; i++)
                store.Insert("list", i, [(byte)i]);
        });
        rig.Old.Set("a", [3]);
        rig.Source.Delete("b");
        rig.Source.Set("c", [4], expiryMs: 1000);
        rig.Source.SetField("hash", "f", [5]);
        rig.Source.Insert("list", 1, [6]);
        return rig;
    }

    private static void Fill(EditedStore store, int entries, int valueBytes)
    {
        for (int i = 0; i < entries; i++)
            store.Set($"key:{i}", Value(i, valueBytes));
    }

    private static byte[] Value(int seed, int length)
    {
        byte[] value = new byte[length];
        ulong state = (ulong)seed;
        for (int i = 0; i < length; i++)
            value[i] = (byte)((state = (state * 6364136223846793005) + 1442695040888963407) >> 56);
        return value;
    }

    private static void ChangeRandomly(EditedStore store, Random random, int changes)
    {
        for (; changes > 0; changes--)
        {
            int id = random.Next(8) == 0 ? 1 : 0;
            store.Keyspace = store.Store.GetOrCreate(id, id == 0 ? "main" : "other");
            int choice = random.Next(100);

            // A few keys change their type now and then.
            string key = choice < 75 ? $"key:{random.Next(random.Next(10) == 0 ? 4 : 200)}" : $"key:{random.Next(2) + (choice % 2 * 2)}";
            if (choice < 50)
                store.Set(key, Value(random.Next(3), random.Next(20) == 0 ? random.Next(20_000) : random.Next(30)));
            else if (choice < 65)
                store.Delete(key);
            else if (choice < 74)
                store.Expire(key, random.Next(3));
            else if (choice == 74 && id == 1)
                store.Keyspace.Clear(++store.Version);
            else if (choice >= 75)
                ChangeCollection(store, random, key, choice % 2 == 0 ? EntryType.List : EntryType.Hash);
        }
    }

    private static void ChangeCollection(EditedStore store, Random random, string key, EntryType type)
    {
        long count = store.Open(key, type)?.Count ?? 0;
        if (count > 1 && random.Next(3) == 0)
        {
            long rank = random.NextInt64(count);
            store.Edit(key, type, ItemEdit.Remove(rank, Math.Min(1 + random.Next(30), Math.Min(count - rank, count - 1))));
            return;
        }

        for (int i = random.Next(random.Next(3) == 0 ? 100 : 3); i >= 0; i--)
        {
            byte[] value = Value(random.Next(50), random.Next(100) == 0 ? 1500 : 30);
            if (type == EntryType.List)
                store.Insert(key, random.NextInt64(++count), value);
            else
                store.SetField(key, $"field:{random.Next(2000)}", value);
        }
    }

    /// <summary>A digest reads items by rank, so it would not notice wrong separators in a tree.</summary>
    private static void AssertFieldsAreFound(EditedStore store)
    {
        store.Keyspace = store.Store.Find(0)!;
        foreach (OpenCollection hash in Enumerable.Range(0, 4).Select(i => store.Open($"key:{i}", EntryType.Hash)).OfType<OpenCollection>())
        {
            for (long rank = 0; rank < hash.Count; rank++)
                Assert.True(hash.Find(hash.At(rank).Key.ToArray(), out long found) && found == rank);
        }
    }
}

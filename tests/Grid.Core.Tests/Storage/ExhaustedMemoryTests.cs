using Grid.Storage;
using Xunit;

namespace Grid.Core.Tests.Storage;

/// <summary>
/// Checks that a write that runs out of memory leaves the store unchanged, and that the store recovers when memory is available.
/// </summary>
public sealed class ExhaustedMemoryTests
{
    /// <summary>A value size that gets its own array, so that only the index uses pages.</summary>
    private const int LargeBytes = 17_000;

    private ulong _version;

    [Fact]
    public void A_page_that_could_not_be_had_leaves_the_one_in_use_where_it_was()
    {
        const int SmallBytes = 100;
        PagePool pool = new() { SlabsMost = 3 };
        using (ShardStore store = new(pool))
        {
            Keyspace keyspace = store.GetOrCreate(1, "one");
            int entries = Fill(keyspace, SmallBytes);

            // The last entries are in the current allocation page, so deleting them frees room for as many new ones.
            Delete(keyspace, entries - 1);
            Delete(keyspace, entries - 2);
            Assert.True(TrySet(keyspace, entries, SmallBytes));
            Assert.True(TrySet(keyspace, entries + 1, SmallBytes));
            Assert.False(TrySet(keyspace, entries + 2, SmallBytes));
            Assert.Equal(entries, keyspace.Entries);
            Check(keyspace, Enumerable.Range(0, entries - 2).Append(entries).Append(entries + 1));
        }

        Assert.Equal(0, pool.RentedBytes);
    }

    [Fact]
    public void An_index_that_could_not_grow_has_what_it_had_and_grows_later()
    {
        PagePool pool = new() { SlabsMost = 1 };
        using (ShardStore store = new(pool))
        {
            Keyspace keyspace = store.GetOrCreate(1, "one");
            Assert.True(TrySet(keyspace, 0, LargeBytes));
            Stack<ulong> taken = TakeAll(pool);
            int entries = Fill(keyspace, LargeBytes);
            CheckSize(keyspace, entries);

            // A full segment splits in two, so one page is not enough.
            pool.Return(taken.Pop());
            Assert.False(TrySet(keyspace, entries, LargeBytes));
            CheckSize(keyspace, entries);
            GiveBack(pool, taken);
            Assert.True(TrySet(keyspace, entries, LargeBytes));
            CheckSize(keyspace, entries + 1);
            Check(keyspace, Enumerable.Range(0, entries + 1));
        }

        Assert.Equal(0, pool.RentedBytes);
    }

    [Fact]
    public void Entries_are_deleted_though_there_is_no_page_for_a_smaller_index()
    {
        const int Entries = 500;
        PagePool pool = new() { SlabsMost = 1 };
        using (ShardStore store = new(pool))
        {
            Keyspace keyspace = store.GetOrCreate(1, "one");
            for (int key = 0; key < Entries; key++)
                Assert.True(TrySet(keyspace, key, LargeBytes));
            Stack<ulong> taken = TakeAll(pool);
            pool.Memory.NoteRoom();
            for (int key = 0; key < Entries; key++)
                Delete(keyspace, key);
            CheckSize(keyspace, 0);
            GiveBack(pool, taken);
            Assert.True(TrySet(keyspace, 0, LargeBytes));
            Check(keyspace, [0]);
        }

        Assert.Equal(0, pool.RentedBytes);
    }

    /// <summary>Rents all pages of the size that the index uses.</summary>
    private static Stack<ulong> TakeAll(PagePool pool)
    {
        Stack<ulong> taken = new();
        try
        {
            while (true)
                taken.Push(pool.Rent(PagePool.SmallestPageLog2));
        }
        catch (InsufficientMemoryException)
        {
            return taken;
        }
    }

    private static void GiveBack(PagePool pool, Stack<ulong> taken)
    {
        while (taken.TryPop(out ulong page))
            pool.Return(page);
    }

    private static void CheckSize(Keyspace keyspace, int entries)
    {
        Assert.Equal(entries, keyspace.Entries);
        Assert.Equal((long)entries * Keyspace.BytesOf(sizeof(int), LargeBytes, expires: false), keyspace.Statistics.LargeBytes);
    }

    private static void Check(Keyspace keyspace, IEnumerable<int> keys)
    {
        foreach (int key in keys)
        {
            byte[] bytes = BitConverter.GetBytes(key);
            Assert.True(keyspace.TryGet(bytes, KeyHash.Compute(bytes), 0, out EntryView entry));
            Assert.Equal(key, BitConverter.ToInt32(entry.Value));
        }
    }

    /// <summary>Writes entries until memory runs out.</summary>
    /// <returns>The number of entries written.</returns>
    private int Fill(Keyspace keyspace, int valueBytes)
    {
        int key = 0;
        while (TrySet(keyspace, key, valueBytes))
            key++;
        return key;
    }

    private bool TrySet(Keyspace keyspace, int key, int valueBytes)
    {
        byte[] bytes = BitConverter.GetBytes(key), value = new byte[valueBytes];
        bytes.CopyTo(value, 0);
        try
        {
            keyspace.Set(bytes, KeyHash.Compute(bytes), value, 0, ++_version);
            return true;
        }
        catch (InsufficientMemoryException)
        {
            return false;
        }
    }

    private void Delete(Keyspace keyspace, int key)
    {
        byte[] bytes = BitConverter.GetBytes(key);
        Assert.True(keyspace.Delete(bytes, KeyHash.Compute(bytes), ++_version));
    }
}

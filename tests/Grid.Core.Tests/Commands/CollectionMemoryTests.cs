using System.Globalization;
using Grid.Storage;
using Xunit;

namespace Grid.Core.Tests.Commands;

/// <summary>Checks how much memory collections use, and that the memory budget follows it.</summary>
public sealed class CollectionMemoryTests : IDisposable
{
    private readonly CommandRig _rig = new();

    private long EntryBytes => _rig.Store.Find("default")!.EntryBytes;

    public void Dispose() => _rig.Dispose();

    /// <summary>The order is random. A text has 12 bytes, a number up to 6 digits, and a hash's value is a number.</summary>
    [Theory]
    [InlineData("RPUSH", false, 130, 13)]
    [InlineData("RPUSH", false, 1000, 13)]
    [InlineData("RPUSH", true, 5000, 5)]
    [InlineData("SADD", false, 200, 15)]
    [InlineData("SADD", false, 1000, 14.5)]
    [InlineData("SADD", true, 500, 3.5)]
    [InlineData("HSET", false, 130, 17)]
    [InlineData("HSET", false, 1000, 17.5)]
    [InlineData("ZADD", false, 129, 17)]
    [InlineData("ZADD", false, 20_000, 47)]
    public void An_element_takes_little_more_than_its_bytes(string command, bool isNumeric, int count, double maxBytesEach)
    {
        Fill("key", command, count, isNumeric);
        Assert.InRange(EntryBytes, count, count * maxBytesEach);
    }

    /// <summary>A common start makes the separators too long for a node.</summary>
    [Theory]
    [InlineData(64, false)]
    [InlineData(200, false)]
    [InlineData(400, true)]
    [InlineData(1000, false)]
    public void A_sorted_set_stores_a_long_member_once(int length, bool hasCommonStart)
    {
        const int Count = 2000;
        Random random = new(1);
        string[] members = [.. Enumerable.Range(0, Count).Select(_ => Pad(random.GetString("abcdefgh", 12)))];
        foreach (string member in members)
            _rig.Run("ZADD", "key", $"{random.Next(100)}", member);
        foreach (string member in members[..500])
            _rig.Run("ZINCRBY", "key", "7", member);
        long maxBytes = Count * (length + (length / 8) + 64);
        Assert.InRange(EntryBytes, Count * length, maxBytes);

        using ShardStore copy = StoredItems.Reload(_rig);
        Assert.InRange(copy.Nodes.Bytes, Count * length, maxBytes);
        Assert.Equal(StoredItems.Digest(_rig.Store), StoredItems.Digest(copy));
        _rig.Run("ZUNIONSTORE", "union", "1", "key");
        _rig.Run("DEL", "key");
        _rig.Store.Maintain(int.MaxValue);
        Assert.InRange(_rig.Store.Nodes.Bytes, Count * length, maxBytes);

        string Pad(string text) => hasCommonStart ? text.PadLeft(length, 'x') : text.PadRight(length, 'x');
    }

    /// <summary>Most numbers have up to four digits, and every fiftieth has 13.</summary>
    [Theory]
    [InlineData(300)]
    [InlineData(20_000)]
    public void Long_numbers_in_a_list_do_not_widen_the_short_ones(int count)
    {
        Random random = new(1);
        _rig.Run(["RPUSH", "key", .. Enumerable.Range(0, count).Select(i => $"{(i % 50 == 0 ? 1_700_000_000_000 : 0) + random.Next(8000)}")]);
        Assert.InRange(EntryBytes, count, count * 3.6);
    }

    [Fact]
    public void A_few_long_numbers_are_stored_as_numerals()
    {
        for (int i = 0; i < 11; i++)
            _rig.Run("SADD", "key", $"{1_700_000_000_000 + i}");
        Assert.InRange(EntryBytes, 11, 11 * 11);
    }

    [Theory]
    [InlineData(8180)]
    [InlineData(11_000)]
    [InlineData(14_300)]
    public void A_string_just_above_the_size_of_a_slot_does_not_take_the_next_one(int length)
    {
        _rig.Run("SET", "key", new string('x', length));
        Assert.InRange(EntryBytes, length, length + 128);
    }

    [Theory]
    [InlineData("RPUSH", "LTRIM key 2000 2049")]
    [InlineData("SADD", "SPOP key 4950")]
    [InlineData("ZADD", "ZREMRANGEBYRANK key 50 -1")]
    public void A_trimmed_collection_is_as_small_as_a_new_one(string command, string trim)
    {
        Fill("key", command, 5000);
        _rig.Run(trim.Split(' '));
        long trimmedBytes = EntryBytes;
        _rig.Run("DEL", "key");
        Fill("key", command, 50);
        Assert.Equal(EntryBytes, trimmedBytes);
    }

    [Fact]
    public void Scattered_deletions_free_pages_and_the_budget_follows()
    {
        for (int key = 0; key < 400; key++)
            Fill($"key{key}", "SADD", 500);
        AssertBudget();
        long fullBytes = _rig.Pool.RentedBytes;
        for (int key = 0; key < 400; key++)
            _rig.Run(key % 4 == 0 ? ["SPOP", $"key{key}", "200"] : ["DEL", $"key{key}"]);
        AssertBudget();
        Assert.InRange(_rig.Pool.RentedBytes, 1, fullBytes / 3);

        // The budget also counts whole pages of the key index, and the unusable ends of record pages.
        void AssertBudget()
        {
            while (_rig.Store.Maintain(256))
            {
            }

            Assert.InRange(_rig.Pool.Memory.UsedBytes, EntryBytes, EntryBytes + (64 << 10));
        }
    }

    private void Fill(string key, string command, int count, bool isNumeric = false)
    {
        int[] order = [.. Enumerable.Range(0, count)];
        new Random(1).Shuffle(order);
        foreach (int[] chunk in order.Chunk(500))
            Assert.StartsWith(":", _rig.Run([command, key, .. chunk.SelectMany(Arguments)]), StringComparison.Ordinal);

        string[] Arguments(int index)
        {
            string number = index.ToString(CultureInfo.InvariantCulture);
            string element = isNumeric ? (index * 97).ToString(CultureInfo.InvariantCulture) : $"user:{index:D7}";
            return command switch { "HSET" => [element, number], "ZADD" => [number, element], _ => [element] };
        }
    }
}

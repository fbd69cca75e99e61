using System.Globalization;
using Xunit;

namespace Grid.Tests.Engine;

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
    [InlineData("RPUSH", true, 5000, 5.8)]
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

using System.Globalization;
using System.Text;
using Grid.Formats.Collections;
using Grid.Storage;
using Grid.Storage.Collections;
using Xunit;
using static Grid.Core.Tests.Commands.StoredItems;
using StreamId = Grid.Formats.Collections.StreamId;

namespace Grid.Core.Tests.Commands;

/// <summary>Tests sets whose members are stored as binary integers.</summary>
public sealed class IntegerSetTests
{
    /// <summary>The limits are those of Valkey's integer sets of 2, 4 and 8 bytes.</summary>
    [Theory]
    [InlineData(short.MinValue, short.MaxValue, 2)]
    [InlineData(int.MinValue, int.MaxValue, 4)]
    [InlineData(1_700_000_000_000, 1_800_000_000_000, 6)]
    [InlineData(long.MinValue, long.MaxValue, 8)]
    public void A_member_takes_only_the_bytes_of_its_number(long least, long greatest, int width)
    {
        Random random = new(1);
        long[] numbers = [least, greatest, .. Enumerable.Range(0, 500).Select(_ => random.NextInt64(least, greatest))];
        string[] members = [.. numbers.Distinct().Select(TextOf)];
        using CommandRig rig = new();
        foreach (string member in members)
            rig.Run("SADD", "s", member);

        using ShardStore copy = Reload(rig);
        Assert.Equal(Digest(rig.Store), Digest(copy));
        Assert.Equal(width, Find(rig.Store).Keys.Format);
        Assert.Equal(width, Find(copy).Keys.Format);
        AssertMembers(rig, members);
    }

    [Theory]
    [InlineData("")]
    [InlineData("-0")]
    [InlineData("007")]
    [InlineData("+7")]
    [InlineData("1.5")]
    [InlineData("9223372036854775808")]
    [InlineData("text")]
    public void A_member_that_is_not_an_integer_keeps_its_text(string other)
    {
        string[] members = [.. Boundaries().Select(TextOf)];
        using CommandRig rig = new();
        rig.Run(["SADD", "s", .. members]);
        Assert.True(Find(rig.Store).HasIntegerKeys);
        AssertMembers(rig, members);
        Assert.Equal(":0\r\n", rig.Run("SISMEMBER", "s", other));

        Assert.Equal(":1\r\n", rig.Run("SADD", "s", other));
        AssertMembers(rig, [.. members, other]);
        using ShardStore copy = Reload(rig);
        Assert.Equal(Digest(rig.Store), Digest(copy));
    }

    [Fact]
    public void Stream_IDs_of_every_length_are_formatted()
    {
        foreach (ulong number in Boundaries().Select(static number => (ulong)number))
        {
            StreamId id = new(number, ~number);
            Assert.Equal(id.ToString(), Encoding.ASCII.GetString(id.Format(new byte[StreamId.MaxTextLength])));
        }
    }

    /// <summary>The powers of two and ten and their neighbors, with both signs.</summary>
    private static IEnumerable<long> Boundaries() => Enumerable.Range(0, 19).Select(static exponent => (long)Math.Pow(10, exponent))
        .Concat(Enumerable.Range(0, 64).Select(static exponent => 1L << exponent))
        .SelectMany(static power => new[] { power - 1, power, power + 1, -power })
        .Distinct();

    private static string TextOf(long number) => number.ToString(CultureInfo.InvariantCulture);

    private static StoredCollection Find(ShardStore store)
    {
        store.Find("default")!.Lookup("s"u8, KeyHash.Compute("s"u8), nowMs: 0, out EntryView entry);
        return new StoredCollection(entry.Stored);
    }

    private static void AssertMembers(CommandRig rig, string[] members)
    {
        List<(string Key, string Value)> expected = [.. members.Order(StringComparer.Ordinal).Select(static member => (member, ""))];
        Assert.Equal("", rig.Run(context => AssertSame(expected, Read(context.Open("s"u8).Find(EntryType.Set)))));
        Assert.All(members, member => Assert.Equal(":1\r\n", rig.Run("SISMEMBER", "s", member)));
    }
}

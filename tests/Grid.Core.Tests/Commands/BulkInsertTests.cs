using System.Globalization;
using Grid.Storage;
using Xunit;
using static Grid.Core.Tests.Commands.StoredItems;
using Items = System.Collections.Generic.List<(string Key, string Value)>;

namespace Grid.Core.Tests.Commands;

/// <summary>A command with many elements sorts them. Its result must be that of one command for each element.</summary>
public sealed class BulkInsertTests
{
    private static readonly string[] Scores = ["0", "-0", "1", "2", "-1.5", "inf", "-inf", "1e300"];

    [Theory]
    [InlineData("RPUSH")]
    [InlineData("SADD")]
    [InlineData("HSET")]
    [InlineData("ZADD")]
    [InlineData("ZADD", "NX")]
    [InlineData("ZADD", "GT", "CH")]
    public void Many_elements_have_the_effect_of_single_ones(string name, params string[] options)
    {
        Random random = new(1);
        using CommandRig rig = new();
        for (int round = 0; round < 60; round++)
        {
            int style = round % 5;
            bool repeats = random.Next(2) == 0;
            for (int command = 0; command < 3; command++)
            {
                int count = random.Next(1, random.Next(3) == 0 ? 400 : 30);
                string[] keys = [.. Enumerable.Range(0, count).Select(_ => CreateKey(random, style))];
                string[][] elements = [.. (repeats ? keys : keys.Distinct()).Select(key => CreateElement(random, name, key))];
                long[] replies = [.. elements.Select(element => ToNumber(rig.Run([name, "single", .. options, .. element])))];
                long reply = ToNumber(rig.Run([name, "many", .. options, .. elements.SelectMany(static element => element)]));
                Assert.Equal(name == "RPUSH" ? replies[^1] : replies.Sum(), reply);
                AssertSame(ItemsOf(rig, Bytes("single")), ItemsOf(rig, Bytes("many")));
            }

            using ShardStore copy = Reload(rig);
            Assert.Equal(Digest(rig.Store), Digest(copy));
            rig.Run("DEL", "single", "many");
        }

        rig.Store.Maintain(int.MaxValue);
        Assert.Equal(0, rig.Store.Nodes.Bytes);
    }

    /// <summary>The keys share prefixes of every length, are prefixes of each other, and have the lowest and highest bytes.</summary>
    private static string CreateKey(Random random, int style) => style switch
    {
        0 => $"{random.Next(-100_000, 100_000)}",
        1 => random.GetString("\0\u00FF", random.Next(20)),
        2 => new string('x', random.Next(30)) + random.GetString("\0x", random.Next(12)),
        3 => $"{random.Next(5000)}".PadLeft(random.Next(50, 70)),
        _ => $"{random.Next(5000)}".PadRight(random.Next(8) == 0 ? 1500 : 5),
    };

    private static string[] CreateElement(Random random, string command, string key) => command switch
    {
        "HSET" => [key, $"{random.Next(1000)}"],
        "ZADD" => [random.Next(2) == 0 ? Scores[random.Next(Scores.Length)] : $"{random.Next(1000)}", key],
        _ => [key],
    };

    private static long ToNumber(string reply) => long.Parse(reply.AsSpan(1), CultureInfo.InvariantCulture);

    private static Items ItemsOf(CommandRig rig, byte[] key)
    {
        Items items = [];
        Assert.Equal("", rig.Run(context => items = Read(context.Open(key).Find(context.Open(key).Type!.Value))));
        return items;
    }
}

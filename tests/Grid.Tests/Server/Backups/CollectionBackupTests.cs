using System.Runtime.CompilerServices;
using Grid.Client.Contracts.Operator;
using Grid.Core.Tests.Commands;
using Grid.Formats.Mutations;
using Grid.Node.Disks;
using Xunit;

namespace Grid.Tests.Server.Backups;

public sealed class CollectionBackupTests
{
    private const string Later = "4102444800000";

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public async Task Full_and_incremental_backups_restore_the_collections_of_their_moment(ulong seed)
    {
        SimRandom random = new(seed);
        SimFolder folder = new(random);
        using MemoryCluster cluster = new(shards: 1);

        // The checkpoint outweighs the changes, so that the following backups are incremental.
        for (int key = 0; key < 3; key++)
        {
            string[] numbers = [.. Enumerable.Range(0, 1600).Select(i => $"{i}{random.Next():x}")];
            cluster.Run(0, ["RPUSH", $"l{key}", .. numbers]);
            cluster.Run(0, ["HSET", $"h{key}", .. numbers]);
            cluster.Run(0, ["ZADD", $"z{key}", .. numbers[..400].SelectMany(static (member, i) => new[] { $"{i}", member })]);
        }

        Dictionary<int, string[]> expected = [];
        List<BackupContent> contents = [];
        for (int round = 1; round <= 6; round++)
        {
            for (int i = 0; i < 120; i++)
                cluster.Run(0, Command(random).Split(' '));
            if (round == 5)
                cluster.Write(0, static log => Mutation.WriteClear(log, 0));
            contents.Add((await cluster.BackUpAsync(folder)).Starts[0].Content);
            expected[round] = [.. cluster.Lines()];
        }

        Assert.Equal([BackupContent.Base, BackupContent.Mutations, BackupContent.Mutations], contents[..3]);
        foreach ((int number, string[] lines) in expected)
            Assert.Equal(lines, await BackupTesting.RestoreAsync(folder, number));
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public async Task Incremental_backups_follow_patches_moves_and_staged_loads(int seed)
    {
        SimFolder folder = new(new SimRandom((ulong)seed));
        using MemoryCluster cluster = new(shards: 1);
        LargeValueCommands commands = new(seed);
        cluster.Write(0, static log => Mutation.WriteCreateKeyspace(log, 1, StagingKeyspace.Name));
        cluster.Write(0, static log => Mutation.WriteCreateKeyspace(log, 2, LargeValueCommands.OtherKeyspace));
        for (int i = 0; i < 40; i++)
            cluster.Set(0, $"ballast{i}", new Random(i).GetHexString(50_000));
        Dictionary<int, string[]> expected = [];
        List<BackupContent> contents = [];
        for (int round = 1; round <= 8; round++)
        {
            for (int i = round == 1 ? -100 : 0; i < 15; i++)
                cluster.Run(0, commands.Next("all"));
            contents.Add((await cluster.BackUpAsync(folder)).Starts[0].Content);
            expected[round] = [.. cluster.Lines()];
        }

        Assert.Equal([BackupContent.Base, BackupContent.Mutations, BackupContent.Mutations], contents[..3]);
        foreach ((int number, string[] lines) in expected)
            Assert.Equal(lines, await BackupTesting.RestoreAsync(folder, number));
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public async Task Incremental_backups_follow_renamed_strings_and_copied_collections(int seed)
    {
        SimFolder folder = new(new SimRandom((ulong)seed));
        using MemoryCluster cluster = new(shards: 1);
        ReferenceCommands commands = new(seed);
        for (int i = 0; i < 60; i++)
            cluster.Set(0, $"ballast{i}", new Random(i).GetHexString(50_000));
        string[] elements = [.. Enumerable.Range(0, 20_000).Select(static i => $"element{i}")];
        cluster.Run(0, ["RPUSH", "list", .. elements]);
        cluster.Set(0, "text", new string('x', 20_000));
        Dictionary<int, string[]> expected = [];
        for (int round = 1; round <= 5; round++)
        {
            for (int i = round == 1 ? -20 : 0; i < 10; i++)
                cluster.Run(0, commands.Next("all"));
            BackupContent content = (await cluster.BackUpAsync(folder)).Starts[0].Content;
            Assert.Equal(round == 1 ? BackupContent.Base : BackupContent.Mutations, content);
            expected[round] = [.. cluster.Lines()];

            // The checkpoint's values get several keys, with different changes.
            cluster.Run(0, ["COPY", "list", $"copy{round}"]);
            cluster.Run(0, ["LSET", "list", $"{round}", "changed"]);
            cluster.Run(0, ["RENAME", round == 1 ? "text" : $"text{round - 1}", $"text{round}"]);
            cluster.Run(0, ["APPEND", $"text{round}", "more"]);
        }

        foreach ((int number, string[] lines) in expected)
            Assert.Equal(lines, await BackupTesting.RestoreAsync(folder, number));
    }

    /// <summary>The folder has a snapshot with every type, and compound mutations with every kind of change and edit.</summary>
    [Fact]
    public async Task The_golden_backup_with_collections_is_restored()
    {
        using FileFolder folder = FileFolder.OpenToRead(Golden());
        string[] reads = ["HGETALL h", "LRANGE l 0 -1", "SMEMBERS s", "ZRANGE z 0 -1 WITHSCORES", "XRANGE x - +", "XPENDING x g", "PEXPIRETIME z", "LLEN new"];

        Assert.Equal(
            ["[a 1 b 2]", "[a b c]", "[a]", "[[a -1.5]]", "[[1-1 [f v]]]", "[1 1-1 1-1 [[ada 1]]]", "-1", "0"],
            reads.Select((await BackupTesting.RestoreToTargetAsync(folder, 1)).RunIn("all")));
        Assert.Equal(
            ["[a 9 b 2 c 3]", "[b c]", "[]", "[[a -1.5]]", "[[1-1 [f v]] [2-0 [g w]]]", "[0 nil nil nil]", Later, "1"],
            reads.Select((await BackupTesting.RestoreToTargetAsync(folder, 2)).RunIn("all")));
        Assert.Contains("all/text=1", await BackupTesting.RestoreAsync(folder, 2));
    }

    private static string Golden([CallerFilePath] string file = "") => Path.Combine(Path.GetDirectoryName(file)!, "Collections");

    private static string Command(SimRandom random)
    {
        (int key, int other, int number) = (random.Below(5), random.Below(5), random.Below(300));
        string any = $"{random.Pick(["l", "h", "z", "s", "x"])}{key}";
        return random.Below(20) switch
        {
            0 => $"LPUSH l{key} {number} b",
            1 => $"RPUSH l{key} {number}",
            2 => $"LSET l{key} {random.Below(9) - 4} set{number}",
            3 => $"LTRIM l{key} {random.Below(3)} -{1 + random.Below(3)}",
            4 => $"LMOVE l{key} l{other} LEFT RIGHT",
            5 => $"LSET l{key} {number} middle",
            6 or 7 => $"HSET h{key} {number % 20} {number} {number} x",
            8 => $"HDEL h{key} {number % 20}",
            9 => $"ZADD z{key} {number} m{number % 10}",
            10 => $"ZREMRANGEBYRANK z{key} {number} {number + 1}",
            11 => $"SADD s{key} {number % 5}",
            12 => $"SPOP s{key}",
            13 => $"XADD x{key} MAXLEN 5 * f {number}",
            14 => $"XGROUP CREATE x{key} g 0 MKSTREAM",
            15 => $"XREADGROUP GROUP g c{other} COUNT 2 STREAMS x{key} >",
            16 => number % 2 == 0 ? $"PEXPIREAT {any} {Later}" : $"PERSIST {any}",
            17 => $"MSET t{key} {number} t{other} 1",
            _ => number < 15 ? $"DEL {any}" : number < 25 ? $"SET {any} replaced" : $"RENAME s{key} t{other}",
        };
    }
}

using System.Text;
using Grid.Commands;
using Grid.Commands.Transactions;
using Grid.Formats.Collections;
using Grid.Storage.Collections;
using Xunit;
using static Grid.Core.Tests.Commands.StoredItems;

namespace Grid.Core.Tests.Commands;

/// <summary>Tests sequences of commands on collections that are trees, whose searches run ahead of the commands.</summary>
public sealed class CommandSequenceTests : IDisposable
{
    private const int Names = 4000;

    private static readonly string[][] AddOptions = [[], [], [], ["CH"], ["NX"], ["XX", "CH"], ["GT", "CH"], ["LT", "CH"]];

    private readonly CommandRig _rig = new();
    private readonly Random _random = new(1);

    public void Dispose() => _rig.Dispose();

    /// <summary>Long names exceed a batch's keys, then become shared members, and finally blobs. So do long values.</summary>
    [Theory]
    [InlineData("HSET", 0, 0)]
    [InlineData("HSET", 62, 0)]
    [InlineData("HSET", 3000, 0)]
    [InlineData("HSET", 0, 3000)]
    [InlineData("ZADD", 0, 0)]
    [InlineData("ZADD", 20, 0)]
    [InlineData("ZADD", 52, 0)]
    [InlineData("ZADD", 3000, 0)]
    public void A_sequence_has_the_results_of_its_commands(string name, int longName, int longValue)
    {
        using CommandRig reference = new();
        for (int round = 0; round < 600; round++)
        {
            // A few names make commands of one sequence meet.
            int names = round % 5 == 0 ? 20 : Names;
            byte[][] commands = [.. Enumerable.Range(0, _random.Next(2, 33)).Select(_ => Generate(name, names, longName, longValue))];
            byte[] expected = [.. commands.SelectMany(command => reference.Run(command))];
            Assert.Equal(Encoding.Latin1.GetString(expected), Encoding.Latin1.GetString(_rig.Run(Join(commands), isSequence: true)));
        }

        string[] readAll = name == "HSET" ? ["HGETALL", "key"] : ["ZRANGE", "key", "0", "-1", "WITHSCORES"];
        Assert.Equal(reference.Run(readAll), _rig.Run(readAll));
    }

    [Theory]
    [InlineData("ZADD key 1 a|ZADD key|ZADD key 2 b", "-ERR wrong number of arguments")]
    [InlineData("ZADD key 1 a|ZADD", "-ERR wrong number of arguments")]
    [InlineData("ZADD|ZADD key 1 a", "-ERR wrong number of arguments")]
    [InlineData("ZADD key 1 a|ZADD key nan b", "-ERR value is not a valid float")]
    [InlineData("HSET key a 1|HSET key b 2", "-WRONGTYPE")]
    public void A_sequence_with_an_invalid_command_fails_with_its_error_and_changes_nothing(string commands, string error)
    {
        Fill("ZADD");
        Assert.StartsWith(error, Encoding.Latin1.GetString(_rig.Run(Join(commands), isSequence: true)), StringComparison.Ordinal);
        Assert.Equal($":{Names}\r\n", _rig.Run("ZCARD", "key"));
    }

    [Fact]
    public void The_fields_of_a_sequence_are_searched_ahead() =>
        AssertSearchedAhead("HSET key 7 a|HSET key new b 9 c", EntryType.Hash, [Bytes("7"), Bytes("new"), Bytes("9")]);

    [Fact]
    public void Members_and_their_old_and_new_scores_are_searched_ahead() => AssertSearchedAhead(
        "ZADD key 1.5 7|ZADD key 2 new|ZADD key GT 30 9",
        EntryType.SortedSet,
        [MemberKey("7"), ScoreKey(7, "7"), ScoreKey(1.5, "7"), MemberKey("new"), ScoreKey(2, "new"), MemberKey("9"), ScoreKey(9, "9")]);

    /// <summary>The replies are the same without a batch. But a key after the expected ones is in reach only if those were taken.</summary>
    [Theory]
    [InlineData("HSET key 1 a|HSET key new b|HSET key 3 c|HSET key 4 d", nameof(EntryType.Hash), 4)]
    [InlineData("ZADD key 1.5 7|ZADD key 2 new|ZADD key 30 9", nameof(EntryType.SortedSet), 9)]
    public void The_commands_of_a_sequence_take_the_results_of_its_batch(string commands, string type, int positions)
    {
        Fill(commands.Split(' ')[0]);
        Transaction transaction = _rig.Begin();
        SearchBatch batch = transaction.Open(_rig.Keyspace, "key"u8).Find(Enum.Parse<EntryType>(type))!.SearchAhead()!;
        _rig.Evaluate(Join(commands), isSequence: true);
        batch.Add(positions + SearchBatch.MaxSkipped, "last"u8);
        batch.Run();
        bool isInReach = batch.TryTake("last"u8, out _, out _, out _, out _);
        transaction.End();
        Assert.True(isInReach);
    }

    private static byte[] MemberKey(string member) => SortedSetLayout.MemberKey(new byte[SearchBatch.MaxKeyBytes], Bytes(member)).ToArray();

    private static byte[] ScoreKey(double score, string member) =>
        SortedSetLayout.ScoreKey(new byte[SearchBatch.MaxKeyBytes], score, Bytes(member)).ToArray();

    private static byte[] Join(string commands) => Join(commands.Split('|').Select(static command => CommandRig.Encode(command.Split(' '))));

    /// <summary>A sequence encodes its commands as a command encodes its arguments.</summary>
    private static byte[] Join(IEnumerable<byte[]> commands) => CommandRig.Encode([.. commands.Select(Encoding.Latin1.GetString)]);

    private void Fill(string name) => _rig.Run([name, "key", .. Enumerable.Range(0, Names).SelectMany(static i => new[] { $"{i}", $"{i}" })]);

    private void AssertSearchedAhead(string commands, EntryType type, byte[][] keys)
    {
        string name = commands.Split(' ')[0];
        Fill(name);
        Assert.Equal("", _rig.Run(context =>
        {
            Entry entry = context.Open("key"u8);
            SearchBatch batch = entry.Find(type)!.SearchAhead()!;
            CommandTable.Standard.Find(Bytes(name))!.SearchAhead!(context, entry, new CommandSequence(Join(commands), [], []));
            Assert.All(keys, key => Assert.True(batch.TryTake(key, out _, out _, out _, out _)));
        }));
    }

    private byte[] Generate(string name, int names, int longName, int longValue)
    {
        int pairs = _random.Next(10) == 0 ? _random.Next(2, 12) : 1;
        List<string> command = [name, "key"];
        if (name == "ZADD")
            command.AddRange(pairs == 1 && _random.Next(8) == 0 ? ["INCR"] : AddOptions[_random.Next(AddOptions.Length)]);
        for (; pairs > 0; pairs--)
        {
            int number = _random.Next(names);
            string item = $"{number}{new string('n', number % 200 == 199 ? longName : 0)}";
            string value = $"{_random.Next(-50, 50)}{new string('v', _random.Next(200) == 0 ? longValue : 0)}";
            command.AddRange(name == "HSET" ? [item, value] : [value, item]);
        }

        return CommandRig.Encode([.. command]);
    }
}

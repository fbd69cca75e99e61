using System.Text;
using Grid.Commands;
using Grid.Commands.Transactions;
using Grid.Core.Tests.Commands;
using Grid.Core.Tests.Commands.Shards;
using Grid.Resp.Scripting;
using Grid.Silo;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Grid.Tests.Resp;

/// <summary>Tests that a group never moves much of a large key from its shard, whether a command or a script uses it.</summary>
public sealed class GroupCostTests : IDisposable
{
    private const string Proxy = "return {pcall(redis.call, unpack(ARGV))}";

    private readonly ShardedRig _rig;

    public GroupCostTests()
    {
        GridOptions options = new();
        ScriptCommands scripts = new(NullLogger.Instance, new FakeTimeProvider(), () => options);
        CommandTable table = CommandTable.Standard.With(scripts.Commands);
        _rig = new ShardedRig(static (_, key) => key == "home" ? 0 : 1, CommandHost.Default with { Commands = () => table });
        string large = new('v', 1 << 20);
        string[] members = [.. Enumerable.Range(0, 4000).Select(static i => $"{i:D100}")];
        CommandRig owner = _rig.Shards[1];
        owner.Run("SET", "text", large);
        owner.Run("HSET", "hash", "large", large, "small", "1");
        owner.Run(["SADD", "set", .. members]);
        owner.Run(["RPUSH", "list", .. members[..2000], large, .. members[2000..]]);
    }

    public void Dispose() => _rig.Dispose();

    [Theory]
    [InlineData("SETBIT text 7 1; GETBIT text 7; STRLEN text; APPEND text x; BITCOUNT text; GETRANGE text 0 1; GET text")]
    [InlineData("SETBIT new 60000000 1; SETRANGE new 1000000 x; RENAME text new; RENAME set home; COPY set new")]
    [InlineData("HSTRLEN hash large; LINDEX list 2000; LPOS list x; LREM list 0 x; SMEMBERS set; SINTERCARD 2 set set")]
    [InlineData("SSCAN set 0; HSCAN hash 0; OBJECT ENCODING set; DUMP set")]
    public void A_command_that_needs_its_own_shard_is_named_and_nothing_changes(string commands)
    {
        Assert.All(FormsOf(commands), command => Assert.Equal("-ALONE 1\r\n", RunInGroup(command)));
        Assert.Equal(":0\r\n", _rig.Run("EXISTS", "home", "other", "new"));
    }

    [Fact]
    public void A_command_that_needs_little_of_a_large_key_stays_in_its_group() => Assert.All(
        FormsOf("EXPIRE text 100; HINCRBY hash small 1; SADD set 001; SISMEMBER set 0; RPUSH list x; LINDEX list 1999; DEL set"),
        command => Assert.StartsWith("*3", RunInGroup(command), StringComparison.Ordinal));

    [Fact]
    public void A_script_that_fails_after_a_write_is_named() =>
        Assert.Equal("-ALONE 1\r\n", RunInGroup(["EVAL", "redis.call('INCR', KEYS[1]) error('late')", "1", "new"]));

    private static IEnumerable<string[]> FormsOf(string commands) => commands.Split("; ")
        .Select(static command => command.Split(' '))
        .SelectMany(static words => (string[][])[words, ["EVAL", Proxy, "0", .. words]]);

    private static string[] Member(params string[] command) => ["default", Encoding.Latin1.GetString(CommandRig.Encode(command))];

    private string RunInGroup(string[] command)
    {
        string reply = _rig.Run([GroupCommand.Name, .. Member("INCR", "home"), .. Member(command), .. Member("INCR", "other")]);
        Assert.InRange(_rig.FetchedBytes + _rig.Parts.Sum(static part => part.Bytes.Length), 0, 3 * GroupGuard.MaxBytes);
        return reply;
    }
}

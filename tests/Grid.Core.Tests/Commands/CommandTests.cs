using System.Text;
using Grid.Commands;
using Grid.Commands.Transactions;
using Grid.Formats.Buffers;
using Grid.Formats.Collections;
using Grid.Formats.Commands;
using Xunit;

namespace Grid.Core.Tests.Commands;

/// <summary>Checks what a comparison with a real server cannot: time, limits, permissions, costs, and Grid's own commands.</summary>
public sealed class CommandTests : IDisposable
{
    private const string NoVersion = "\0\0\0\0\0\0\0\0";

    private readonly CommandRig _rig = new();

    public void Dispose() => _rig.Dispose();

    [Theory]
    [InlineData("SET k v PX 1500; TTL k", "2")]
    [InlineData("SET k v PX 1499; TTL k", "1")]
    [InlineData("SETEX k 10 v; APPEND k w; PTTL k", "10000")]
    [InlineData("PSETEX k 10 1; INCR k; PEXPIRETIME k", "1800000000010")]
    [InlineData("SET k v; GETEX k EX 7; EXPIRE k 7 GT", "0")]
    [InlineData("SET k v; PEXPIREAT k 0; EXISTS k", "0")]
    [InlineData("RPUSH k a; PEXPIRE k 50; LMOVE k k LEFT RIGHT; PTTL k", "50")]
    [InlineData("SADD k a; EXPIRE k 5; RENAME k j; TTL j", "5")]
    [InlineData("SET k 0.1; INCRBYFLOAT k 0.2", "0.3")]
    [InlineData("SET k 1e30; INCRBYFLOAT k 1", "1000000000000000019884624838656")]
    [InlineData("SET k 1; INCRBYFLOAT k -1.000; INCRBYFLOAT k -1e-30", "0")]
    [InlineData("SET k 1.7e308; INCRBYFLOAT k 1.7e308", "ERR increment would produce NaN or Infinity")]
    [InlineData("ZADD k -0 a 0 b; ZRANGEBYSCORE k 0 -0 WITHSCORES", "[[a 0] [b 0]]")]
    [InlineData("SET k 12; OBJECT ENCODING k", "int")]
    [InlineData("SADD k 1 2; OBJECT ENCODING k", "intset")]
    [InlineData("SADD k 1 a; OBJECT ENCODING k", "listpack")]
    [InlineData("OBJECT REFCOUNT k", "nil")]
    [InlineData("MSETEX 2 a 1 b 2 NX EX 10; MSETEX 2 a 3 c 4 XX; MGET a b c", "[1 2 nil]")]
    [InlineData("MSETEX 1 a 1 EX 10; MSETEX 1 a 2 KEEPTTL; TTL a", "10")]
    [InlineData("MSETEX 2 a 1 b", "ERR syntax error")]
    [InlineData("SET k v; DELIFEQ k w; DELIFEQ k v", "1")]
    [InlineData("HSET k f v; COPY k k KEYSPACE other; GRID.MOVE k other", "0")]
    [InlineData("HSET k f v; GRID.MOVE k other; EXISTS k", "0")]
    public void The_last_of_some_commands_replies(string commands, string expected) => Assert.Equal(expected, Run(commands));

    [Theory]
    [InlineData("SRANDMEMBER set -9223372036854775807", "ERR value is out of range")]
    [InlineData("SETRANGE new 67108864 x", "ERR string exceeds")]
    [InlineData("SETBIT new 4294967295 1", "ERR string exceeds")]
    [InlineData("BITFIELD new SET u8 4294967295 1", "ERR string exceeds")]
    [InlineData("LCS text text", "ERR the strings are too long")]
    [InlineData("ZADD new 1 a nan b", "ERR value is not a valid float")]
    [InlineData("MSET new 1 foreign 2", "CROSSSLOT")]
    [InlineData("BLPOP list foreign 0", "CROSSSLOT")]
    [InlineData("SORT list BY foreign* STORE new", "CROSSSLOT")]
    [InlineData("LMOVE list set LEFT LEFT", "WRONGTYPE")]
    public void A_refused_command_changes_nothing(string command, string error)
    {
        Run("SADD set a; RPUSH list 1; SETRANGE text 5000 x");
        ulong version = _rig.Version;
        Assert.StartsWith(error, Run(command), StringComparison.Ordinal);
        Assert.Equal(version, _rig.Version);
    }

    [Theory]
    [InlineData("SADD k *")]
    [InlineData("HSET k * v")]
    [InlineData("ZADD k 1 *")]
    public void A_member_has_at_most_one_mebibyte(string command)
    {
        Assert.StartsWith("LIMIT", Run(command.Replace("*", new string('m', Item.MaxMemberBytes + 1))), StringComparison.Ordinal);
        Assert.Equal("1", Run(command.Replace("*", new string('m', Item.MaxMemberBytes))));
    }

    [Theory]
    [InlineData("SSCAN set 0 MATCH *aaaaaaaaaaaaaaaaaaaaaaaaaaaaaab")]
    [InlineData("SUNION numbers numbers numbers")]
    [InlineData("SINTERCARD 2 numbers numbers")]
    [InlineData("SDIFF numbers numbers")]
    [InlineData("SORT numbers LIMIT 0 1")]
    [InlineData("LPOS list absent")]
    [InlineData("LCS text text")]
    [InlineData("BITCOUNT long")]
    public void Work_that_the_reply_does_not_bound_counts_against_the_limit_of_the_call(string command)
    {
        string numbers = string.Join(' ', Enumerable.Range(0, 200));
        Run($"SADD set {new string('a', 200)}; SADD numbers {numbers}; RPUSH list {numbers}; SETRANGE text 100 x; SETRANGE long 10000 x");
        string reply = _rig.Run(context =>
        {
            context.Transaction.Spend(context.Transaction.RemainingSteps - 100);
            context.Call(context.Keyspace, CommandRig.Encode(command.Split(' ')), context.Reply);
        });
        Assert.StartsWith("-LIMIT", reply, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("SET k v GET", (int)KeyAccess.Read)]
    [InlineData("SET k v IFEQ v", (int)KeyAccess.Read)]
    [InlineData("SORT k STORE j", (int)KeyAccess.Write)]
    [InlineData("COPY k j KEYSPACE other", (int)KeyAccess.Write)]
    [InlineData("GRID.BATCH ATOMIC 1 other k PRESENT -", (int)KeyAccess.Read)]
    public void An_option_can_need_a_further_permission(string command, int missing)
    {
        (_rig.Principal, _rig.Host) = (1, CommandHost.Default with { Permissions = (_, _) => KeyAccess.All & ~(KeyAccess)missing });
        Assert.StartsWith("NOPERM", Run(command), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("MSET a 1 b 2", "a b")]
    [InlineData("BITOP AND a b c", "a b c")]
    [InlineData("BLPOP a b 0", "a b")]
    [InlineData("BZMPOP 0 2 a b MIN", "a b")]
    [InlineData("ZUNIONSTORE a 2 b c WEIGHTS 1 2", "a b c")]
    [InlineData("SINTERCARD 9223372036854775807 a", "a")]
    [InlineData("LMPOP x a LEFT", "")]
    [InlineData("SORT a BY STORE LIMIT 0 1 STORE b", "a b")]
    [InlineData("OBJECT ENCODING a", "a")]
    public void The_keys_of_a_command_are_found(string command, string keys)
    {
        string[] words = command.Split(' ');
        CommandArguments arguments = CommandArguments.Parse(CommandRig.Encode(words), []);
        PooledList<int> indexes = [];
        CommandTable.Standard.Find(arguments[0])!.FindKeys(arguments, indexes);
        Assert.Equal(keys, string.Join(' ', indexes.Select(index => words[index])));
    }

    [Fact]
    public void A_batch_runs_only_if_all_of_its_conditions_hold()
    {
        Assert.Equal(NoVersion, Run("GRID.VERSION k"));
        Run("SET k 1");
        string[] conditions = ["default", "k", "PRESENT", NoVersion, "other", "k", "ABSENT", NoVersion, "default", "k", "VERSION", Run("GRID.VERSION k")];
        Assert.Equal("[2 2]", Batch("ATOMIC", conditions, "INCR k", "GET k"));
        Assert.Equal("2", Batch("ATOMIC", conditions, "INCR k"));
        Run("DEL k");
        Assert.Equal(("0", "nil"), (Batch("ATOMIC", conditions, "INCR k"), Run("GET k")));
    }

    [Fact]
    public void An_error_fails_an_atomic_batch_but_is_an_element_of_a_multi_batch()
    {
        string[] commands = ["SET k v", "INCR k", "APPEND k w"];
        Assert.Equal(("ERR value is not an integer or out of range", "nil"), (Batch("ATOMIC", [], commands), Run("GET k")));
        Assert.Equal(("[OK ERR value is not an integer or out of range 2]", "vw"), (Batch("MULTI", [], commands), Run("GET k")));
    }

    [Theory]
    [InlineData("HSET h m5 w")]
    [InlineData("HINCRBY h new 1")]
    [InlineData("HDEL h m5 m900")]
    [InlineData("LPUSH l a b")]
    [InlineData("RPOP l")]
    [InlineData("LMOVE l l LEFT RIGHT")]
    [InlineData("SADD s new")]
    [InlineData("SPOP s")]
    [InlineData("ZADD z 7 new")]
    [InlineData("ZINCRBY z 7 m5")]
    [InlineData("ZREM z m5")]
    [InlineData("ZPOPMIN z")]
    [InlineData("SET k v EX 10")]
    public void A_change_of_one_element_has_a_small_log_entry_and_needs_no_draft_or_allocation(string command)
    {
        string[] names = [.. Enumerable.Range(0, 1000).Select(static i => $"m{i}")];
        Run($"HSET h {string.Join(" v ", names)} v; RPUSH l {string.Join(' ', names)}; SADD s {string.Join(' ', names)}");
        Run($"ZADD z 1 {string.Join(" 1 ", names)}");
        CommandContext context = new(new Transaction(_rig.Store, _rig));
        byte[] encoded = CommandRig.Encode(command.Split(' '));
        ReusableBuffer reply = new();
        _rig.Store.Nodes.Trim();
        long nodeBytes = _rig.Store.Nodes.Bytes;
        Assert.Equal(0, Allocations.Least(() =>
        {
            context.Transaction.Begin(_rig.NowMs, wallAheadMs: 0, isReadOnly: false);
            context.Run(new CommandCall(CommandHost.Default, "default", 0), encoded, new RespWriter(reply.Buffer, isResp3: true), seed: 0);
            context.Transaction.End();
            reply.Clear();
        }));
        Assert.Equal(nodeBytes, _rig.Store.Nodes.Bytes);
        Run(command);
        Assert.InRange(_rig.LastMutation.Length, 1, 100);
    }

    /// <summary>Runs commands that are separated by semicolons, and returns the last reply.</summary>
    private string Run(string commands) =>
        commands.Split("; ").Select(command => Reply.Parse(_rig.Run(command.Split(' '))).ToPlainText()).ToArray()[^1];

    private string Batch(string mode, string[] conditions, params string[] commands) => Reply.Parse(_rig.Run(
    [
        "GRID.BATCH", mode, $"{conditions.Length / 4}", .. conditions,
        .. commands.SelectMany(static command => new[] { "default", Encoding.Latin1.GetString(CommandRig.Encode(command.Split(' '))) }),
    ])).ToPlainText();
}

using System.Text;
using Grid.Resp.Sessions;
using Xunit;

namespace Grid.Tests.Resp;

/// <summary>Commands, transactions and scripts of the RESP port on keys of several shards.</summary>
public sealed class RespCrossShardTests : IDisposable
{
    /// <summary>Counts in <c>b</c>, and fails after that if it has an argument.</summary>
    private const string Count = "EVAL \"local n = redis.call('INCR', KEYS[2]) if ARGV[1] then error('bad') end return n\" 2 a b";
    private const string CountFromC = "EVAL \"return redis.call('INCR', KEYS[2])\" 2 c b";

    private readonly RespRig _rig = new();

    public void Dispose() => _rig.Dispose();

    [Theory]
    [InlineData("SET a 1;RENAME a b;MGET a b", "+OK +OK *2 $-1 $1 1")]
    [InlineData("SET c 1;MSETNX a 1 b 1 c 2;EXISTS a b", "+OK :0 :0")]
    [InlineData("RPUSH a x;LMOVE a b LEFT LEFT;LMPOP 2 a b LEFT", ":1 $1 x *2 $1 b *1 $1 x")]
    [InlineData("RPUSH a 1 2;MSET b1 9 b2 8 c1 x c2 y;SORT a BY b* GET c* STORE d;LRANGE d 0 -1", ":2 +OK :2 *2 $1 y $1 x")]
    [InlineData("SADD a x y;SADD b y z;SUNION c a b;SINTER a b;SDIFF a b", ":2 :2 *3 $1 x $1 y $1 z *1 $1 y *1 $1 x")]
    [InlineData("SET a 1;COPY a b DB 2;SELECT 2;GET b", "+OK :1 +OK $1 1")]
    [InlineData("XADD b 1 f v;XREAD STREAMS a b 0 0", "$3 1-0 *1 *2 $1 b *1 *2 $3 1-0 *2 $1 f $1 v")]
    [InlineData("WATCH b c;MULTI;SET a x;INCR a;INCR b;EXEC", "+OK +OK +QUEUED +QUEUED +QUEUED *3 +OK -ERR value is not an integer or out of range :1")]
    [InlineData("WATCH b;SET b 1;DEL b;MULTI;SET a 1;EXEC;GET a", "+OK +OK :1 +OK +QUEUED *-1 $-1")]
    [InlineData("EVAL \"return redis.call('INCR', KEYS[2]) + redis.call('INCR', 'c')\" 2 a b;MGET b c", ":2 *2 $1 1 $1 1")]
    public void Commands_reply_as_on_one_server(string commands, string replies)
    {
        Assert.Equal(replies, _rig.Connect().Call(commands.Split(';')));
    }

    [Theory]
    [InlineData("MSET a 1 b 2")]
    [InlineData("MGET a b")]
    [InlineData("DEL a b")]
    [InlineData("SUNION a b")]
    public void A_command_is_one_call(string command)
    {
        RespRig.Client client = _rig.Connect();
        client.Send(command);
        _rig.Run(_rig.InFlight.Single());
        Assert.Empty(_rig.InFlight);
        Assert.Matches("^[+*:]", client.Read());
    }

    [Theory]
    [InlineData(100_000, 1)]
    [InlineData(100_001, 2)]
    public void A_command_with_too_many_keys_for_a_transaction_is_split_by_shard(int keys, int calls)
    {
        RespRig.Client client = _rig.Connect();
        client.Call("MSET a 1 b 2");
        _ = client.Session.ReceiveAsync(Encoding.ASCII.GetBytes(
            $"*{keys + 1}\r\n$3\r\nDEL\r\n$1\r\na\r\n{string.Concat(Enumerable.Repeat("$1\r\nb\r\n", keys - 1))}"));
        Assert.Equal(calls, _rig.Calls.Length);

        // A barrier has the timeout of a transaction.
        Assert.Equal(calls == 1, _rig.Calls[0].IsBarrier);
        _rig.RunAll();
        Assert.Equal(":2", client.Read());
    }

    [Theory]
    [InlineData("", "MSETNX", "")]
    [InlineData("MULTI\r\n", "MSET", "EXEC\r\n")]
    public void A_command_whose_purpose_is_atomicity_is_never_split(string before, string name, string after)
    {
        const int Arguments = 2 * (ShardCommands.MaxAtomicKeys + 1);
        string others = string.Concat(Enumerable.Repeat("$1\r\nb\r\n", Arguments - 1));
        _ = _rig.Connect().Session.ReceiveAsync(
            Encoding.ASCII.GetBytes($"{before}*{Arguments + 1}\r\n${name.Length}\r\n{name}\r\n$1\r\na\r\n{others}{after}"));
        Assert.Single(_rig.Calls);
    }

    [Fact]
    public void A_split_command_that_lacks_a_value_is_an_arity_error()
    {
        const int Arguments = (2 * ShardCommands.MaxAtomicKeys) + 1;
        RespRig.Client client = _rig.Connect();
        _ = client.Session.ReceiveAsync(Encoding.ASCII.GetBytes(
            $"*{Arguments + 1}\r\n$4\r\nMSET\r\n$1\r\na\r\n{string.Concat(Enumerable.Repeat("$1\r\nb\r\n", Arguments - 1))}"));
        Assert.Empty(_rig.Calls);
        Assert.Equal("-ERR wrong number of arguments for 'mset' command", client.Read());
    }

    [Fact]
    public void A_command_with_too_many_bytes_for_a_transaction_is_split_by_shard()
    {
        string value = $"${ShardCommands.MaxAtomicBytes / 2}\r\n{new string('x', ShardCommands.MaxAtomicBytes / 2)}\r\n";
        _ = _rig.Connect().Session.ReceiveAsync(Encoding.ASCII.GetBytes($"*5\r\n$4\r\nMSET\r\n$1\r\na\r\n{value}$1\r\nb\r\n{value}"));
        _rig.RunAll();
        Assert.InRange(_rig.LastSent.Length, value.Length / 2, ShardCommands.MaxAtomicBytes);
    }

    /// <summary>Each set has 24 MiB, and a reply can have 64 MiB. The first two are equal.</summary>
    [Theory]
    [InlineData("SUNION a b c", "*2 ")]
    [InlineData("SUNION a b c d", "-LIMIT")]
    public void A_split_union_counts_each_member_once_toward_the_limit(string command, string expected)
    {
        RespRig.Client client = _rig.Connect();
        client.SendTooManyKeys(command, "e");
        while (_rig.InFlight is [var read])
        {
            char letter = read[^1] == 'b' ? 'a' : read[^1];
            _rig.Run(read, letter == 'e' ? "*0\r\n" : $"*1\r\n${24 << 20}\r\n{new string(letter, 24 << 20)}\r\n");
        }

        Assert.StartsWith(expected, client.Read(), StringComparison.Ordinal);
    }

    [Fact]
    public void A_command_on_a_whole_database_that_ends_a_transaction_needs_no_format_level() =>
        Assert.EndsWith("*2 +OK *1 $1 b", _rig.Connect().Call("MULTI", "SET b 1", "KEYS *", "EXEC"), StringComparison.Ordinal);

    [Fact]
    public void A_transaction_goes_to_a_shard_that_it_writes()
    {
        _rig.Connect().Send("MULTI", "GET a", "SET b 1", "SET c 1", "EXEC");
        Assert.Equal(_rig.ShardOf("", "b"u8), _rig.Calls.Single().Shard);
    }

    [Fact]
    public void Waiting_calls_of_a_script_share_a_transaction_and_keep_their_order()
    {
        (RespRig.Client first, RespRig.Client second) = (_rig.Connect(), _rig.Connect());
        first.Send(Count, Count, Count, "SET a done", "GET b");
        second.Send([.. Enumerable.Repeat(Count, ScriptGroups.MaxCalls)]);
        _rig.Run(_rig.InFlight.Single());
        Assert.Equal(["EXEC"], _rig.InFlight);
        _rig.Run("EXEC");
        Assert.Equal(":1 :2 :3", first.Read());
        Assert.Equal(string.Join(' ', Enumerable.Range(4, ScriptGroups.MaxCalls - 2).Select(static n => $":{n}")), second.Read());
        Assert.Equal(["SET a", "GET b", "EXEC"], _rig.InFlight);
    }

    [Fact]
    public void A_script_that_fails_does_not_affect_the_others_of_its_group()
    {
        Assert.Matches("^:1 :2 -ERR [^:]*:1: bad .* :3 :4$", _rig.Connect().Call(Count, Count, $"{Count} fail", Count, Count));
    }

    [Fact]
    public void A_group_with_an_unknown_outcome_is_not_repeated_and_overdue_calls_are_not_run()
    {
        RespRig.Client client = _rig.Connect();
        client.Send(Count, Count, Count);
        _rig.Run(_rig.InFlight.Single());
        client.Send(Count);
        _rig.Time.AdvanceTo(_rig.Time.NowMs + 60_000);
        _rig.Calls.Single().Fail("-INDETERMINATE lost\r\n"u8);
        Assert.StartsWith(":1 -INDETERMINATE lost -INDETERMINATE lost -TRYAGAIN The script was not run", client.Read(), StringComparison.Ordinal);
        Assert.Equal(["EXEC"], _rig.InFlight);
        client.Send(Count);
        Assert.Equal(2, _rig.InFlight.Length);
    }

    [Fact]
    public void Scripts_with_a_common_key_take_turns_and_their_groups_grow_meanwhile()
    {
        (RespRig.Client first, RespRig.Client second) = (_rig.Connect(), _rig.Connect());
        first.Send(Count, Count, Count);
        second.Send(CountFromC, CountFromC);
        _rig.Run(_rig.InFlight.Single());
        first.Send(Count);
        _rig.Run(_rig.InFlight.Single());
        Assert.Equal((":1", ":2 :3"), (first.Read(), second.Read()));
        _rig.Run(_rig.InFlight.Single());
        Assert.Equal(":4 :5 :6", first.Read());

        // Groups that have ended leave nothing to wait for.
        second.Send(CountFromC);
        Assert.Single(_rig.InFlight);
    }

    [Fact]
    public void A_group_that_does_not_end_delays_only_scripts_with_a_common_key_and_only_briefly()
    {
        _rig.Connect().Send(Count);
        _rig.Connect().Send("EVAL return 2 e f");
        RespRig.Client client = _rig.Connect();
        client.Send(CountFromC, CountFromC);
        Assert.Equal(2, _rig.InFlight.Length);
        _rig.Time.AdvanceTo(_rig.Time.NowMs + (long)ScriptGroups.MaxGiveWay.TotalMilliseconds);
        client.Send(CountFromC);

        // The end of the group that it gave way to must not start a second one of its line.
        _rig.Run(_rig.InFlight[0]);
        Assert.Equal(["EVAL return", "EXEC"], _rig.InFlight);
        _rig.RunAll();
        Assert.Equal(":2 :3 :4", client.Read());
    }

    [Fact]
    public void Scripts_of_different_users_or_on_one_shard_are_not_grouped()
    {
        _rig.Connect().Send("EVAL return 2 a e", "EVAL return 2 a e");
        _rig.SetUsers("ada default=read,write", "bob default=read,write");
        _rig.Connect().Send("AUTH ada ada", Count);
        _rig.Connect().Send("AUTH bob bob", Count);
        _rig.Time.AdvanceTo(_rig.Time.NowMs + (long)ScriptGroups.MaxGiveWay.TotalMilliseconds);
        Assert.Equal(4, _rig.InFlight.Length);
    }
}

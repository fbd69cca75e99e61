using Grid.Formats.Operations;
using Xunit;

namespace Grid.Tests.Resp;

/// <summary>Commands, transactions and scripts of the RESP port on keys of several shards.</summary>
public sealed class RespCrossShardTests : IDisposable
{
    private readonly RespRig _rig = new();

    public void Dispose() => _rig.Dispose();

    [Theory]
    [InlineData("SET a 1;RENAME a b;MGET a b", "+OK +OK *2 $-1 $1 1")]
    [InlineData("SET c 1;MSETNX a 1 b 1 c 2;EXISTS a b", "+OK :0 :0")]
    [InlineData("RPUSH a x;LMOVE a b LEFT LEFT;LMPOP 2 a b LEFT", ":1 $1 x *2 $1 b *1 $1 x")]
    [InlineData("RPUSH a 1 2;MSET b1 9 b2 8 c1 x c2 y;SORT a BY b* GET c* STORE d;LRANGE d 0 -1", ":2 +OK :2 *2 $1 y $1 x")]
    [InlineData("SET a 1;COPY a b DB 2;SELECT 2;GET b", "+OK :1 +OK $1 1")]
    [InlineData("XADD b 1 f v;XREAD STREAMS a b 0 0", "$3 1-0 *1 *2 $1 b *1 *2 $3 1-0 *2 $1 f $1 v")]
    [InlineData("WATCH b c;MULTI;SET a x;INCR a;INCR b;EXEC", "+OK +OK +QUEUED +QUEUED +QUEUED *3 +OK -ERR value is not an integer or out of range :1")]
    [InlineData("WATCH b;SET b 1;DEL b;MULTI;SET a 1;EXEC;GET a", "+OK +OK :1 +OK +QUEUED *-1 $-1")]
    [InlineData("EVAL \"return redis.call('INCR', KEYS[2]) + redis.call('INCR', 'c')\" 2 a b;MGET b c", ":2 *2 $1 1 $1 1")]
    public void Commands_reply_as_on_one_server(string commands, string replies)
    {
        _rig.Format.Adopt(FormatLevels.Extended);
        Assert.Equal(replies, _rig.Connect().Call(commands.Split(';')));
    }

    [Theory]
    [InlineData("MSET a 1 b 2", FormatLevels.Commands)]
    [InlineData("MSET a 1 b 2", FormatLevels.Extended)]
    [InlineData("MGET a b", FormatLevels.Extended)]
    [InlineData("DEL a b", FormatLevels.Extended)]
    [InlineData("SUNION a b", FormatLevels.Extended)]
    public void A_command_is_one_call_unless_older_silos_prevent_that(string command, int levelAtStart)
    {
        RespRig.Client client = _rig.Connect();
        _rig.Format.Adopt(levelAtStart);
        client.Send(command);
        _rig.Format.Adopt(FormatLevels.Extended);
        _rig.Run(_rig.InFlight.Single());
        Assert.Empty(_rig.InFlight);
        Assert.Matches("^[+*:]", client.Read());
    }

    [Fact]
    public void A_transaction_goes_to_a_shard_that_it_writes()
    {
        _rig.Connect().Send("MULTI", "GET a", "SET b 1", "SET c 1", "EXEC");
        Assert.Equal(_rig.ShardOf("", "b"u8), _rig.Calls.Single().Shard);
    }
}

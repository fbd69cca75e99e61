using System.Text;
using Xunit;

namespace Grid.Tests.Resp;

/// <summary>Tests how the port sends scripts and returns their results.</summary>
public sealed class RespScriptTests : IDisposable
{
    private const string Increment = "return redis.call('incr', KEYS[1])";

    private readonly RespRig _rig = new();
    private readonly RespRig.Client _client;

    public RespScriptTests() => _client = _rig.Connect();

    public void Dispose() => _rig.Dispose();

    /// <summary>The command is golden: primaries of other versions read it.</summary>
    [Fact]
    public void A_transaction_sends_a_script_once()
    {
        string sha = _rig.Server.Scripts.Load("return 1"u8);
        Assert.EndsWith("*3 $-1 :1 :1", _client.Call("MULTI", "GET a", $"EVALSHA {sha} 1 a", $"EVALSHA {sha} 1 e", "EXEC"), StringComparison.Ordinal);
        Assert.Equal(
            "\nGRID.MULTI\u00012\0\u000e\u0004EVAL\breturn 1\u00010\adefault\u00010\u0006\u0003GET\u0001a" +
                "\adefault\u00011\u0004\u00011\u0001a\adefault\u00011\u0004\u00011\u0001e",
            Encoding.Latin1.GetString(_rig.LastSent));
    }

    /// <summary>The commands are golden: primaries of other versions read them.</summary>
    [Theory]
    [InlineData("EVALSHA", "\fGRID.EVALSHA")]
    [InlineData("EVALSHA_RO", "\u000fGRID.EVALSHA_RO")]
    public void A_long_script_travels_by_hash(string command, string byHash)
    {
        string script = "return 1".PadRight(512);
        string sha = _rig.Server.Scripts.Load(Encoding.ASCII.GetBytes(script));
        _client.Send($"{command} {sha.ToUpperInvariant()} 1 a b");
        Assert.Equal($"{byHash}*{sha}s0\u00011\u0001a\u0001b", Encoding.Latin1.GetString(_rig.LastSent));
    }

    [Theory]
    [InlineData("return {true, false}", "*2 :1 $-1", "*2 :1 _")]
    [InlineData("redis.setresp(3) return {true, false}", "*2 :1 :0", "*2 #t #f")]
    [InlineData("redis.setresp(3) return redis.call('get', 'a')", "$-1", "_")]
    [InlineData("return {double = 1.5}", "$3 1.5", ",1.5")]
    [InlineData("return {map = {a = {set = {b = true}}}}", "*2 $1 a *1 $1 b", "%1 $1 a ~1 $1 b")]
    [InlineData("return {big_number = '12' .. string.char(10) .. '3'}", "$4 12 3", "(12 3")]
    [InlineData("return {verbatim_string = {format = 'md', string = 'hi'}}", "$2 hi", "=6 md :hi")]
    [InlineData("return {verbatim_string = {format = 'text', string = 'hi'}}", "$2 hi", "=6 tex:hi")]
    [InlineData("return {verbatim_string = {string = 'hi'}}", "*0", "*0")]
    public void A_result_has_the_type_of_the_clients_protocol(string script, string resp2, string resp3)
    {
        string eval = $"EVAL \"{script}\" 0";
        Assert.Equal(resp2, _client.Call(eval));
        _client.Call("HELLO 3");
        Assert.Equal(resp3, _client.Call(eval));
        Assert.EndsWith($"*2 {resp3} {resp3}", _client.Call("MULTI", eval, eval, "EXEC"), StringComparison.Ordinal);
    }

    [Fact]
    public void A_transaction_can_call_a_long_script_many_times()
    {
        string sha = _rig.Server.Scripts.Load(Encoding.ASCII.GetBytes(Increment.PadRight(200_000)));
        _client.Send(["MULTI", .. Enumerable.Repeat($"EVALSHA {sha} 1 a", 500), "EXEC"]);
        Assert.InRange(_rig.LastSent.Length, 200_000, 220_000);

        _rig.RunAll();
        Assert.EndsWith(":499 :500", _client.Read(), StringComparison.Ordinal);
    }

    [Fact]
    public void Shared_scripts_keep_their_variant_their_database_and_the_watch()
    {
        string sha = _rig.Server.Scripts.Load(Encoding.ASCII.GetBytes(Increment));
        string[] transaction = ["MULTI", $"EVALSHA {sha} 1 a", $"EVALSHA_RO {sha} 1 a", "SELECT 1", $"EVALSHA {sha} 1 a", "EXEC"];
        Assert.Matches(@"\*4 :1 -ERR Write commands are not allowed.* \+OK :1$", _client.Call(["WATCH e", .. transaction]));
        Assert.EndsWith("*-1", _client.Call(["WATCH e", "SET e 1", .. transaction]), StringComparison.Ordinal);
    }
}

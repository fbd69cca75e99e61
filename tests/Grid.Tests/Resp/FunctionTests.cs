using System.Text;
using Grid.Core.Tests.Commands;
using Grid.Formats.Rdb;
using Grid.Resp.Commands;
using Grid.Resp.Sessions;
using Xunit;

namespace Grid.Tests.Resp;

/// <summary>Tests that functions and loaded scripts belong to the cluster, whichever port answers.</summary>
public sealed class FunctionTests : IDisposable
{
    private const string Sha = "e0e1f9fabfc9d4800c877a703b823ac0578ff8db";
    private const string Counter = "redis.register_function('add', function(k, a) return redis.call('incrby', k[1], a[1]) end) " +
        "redis.register_function{function_name='peek', flags={'no-writes'}, description='d', callback=function(k, a) return redis.call(a[1], k[1]) end}";

    private readonly RespRig _rig = new();
    private readonly RespRig.Client _first;
    private readonly RespRig.Client _second;

    public FunctionTests()
    {
        (_first, _second) = (_rig.Connect(), _rig.ConnectToNewPort());
        Assert.Equal("$7 counter", Change(_first, Load("counter", Counter)));
    }

    public void Dispose() => _rig.Dispose();

    [Theory]
    [InlineData("FCALL add 1 a 2;FCALL ADD 1 a 3;GET a", ":2 :5 $1 5")]
    [InlineData("MULTI;FCALL add 1 a 2;FCALL_RO peek 1 a get;FCALL none 0;EXEC", "+OK +QUEUED +QUEUED +QUEUED *3 :2 $1 2 -ERR Function not found")]
    [InlineData("FCALL_RO add 1 a 2", "-ERR Can not execute a script with write flag")]
    [InlineData("FCALL peek 1 a incr", "-ERR Write commands are not allowed from read-only scripts")]
    [InlineData("FCALL add 2 a", "-ERR Number of keys can't be greater than number of args")]
    [InlineData("EVAL 'redis.register_function(1)' 0", "-ERR user_script:1: attempt to call field 'register_function' (a nil value)")]
    [InlineData("FUNCTION FLUSH SYNC now", "-ERR unknown subcommand or wrong number of arguments for 'FLUSH'")]
    [InlineData("FUNCTION LIST LIBRARYNAME c*", "*1 *6 $12 library_name $7 counter $6 engine $3 LUA $9 functions *2 " +
        "*6 $4 name $3 add $11 description $-1 $5 flags *0 *6 $4 name $4 peek $11 description $1 d $5 flags *1 +no-writes")]
    [InlineData("FUNCTION LIST LIBRARYNAME x*;FUNCTION DELETE x", "*0 -ERR Library not found")]
    [InlineData("FUNCTION RESTORE abc", "-ERR DUMP payload version or checksum are wrong")]
    public void Another_port_replies(string commands, string expected) =>
        Assert.StartsWith(expected, _second.Call(commands.Split(';')), StringComparison.Ordinal);

    [Theory]
    [InlineData("counter", "redis.register_function('f', redis.log)", "Library 'counter' already exists")]
    [InlineData("other", "redis.register_function('ADD', redis.log)", "already exists")]
    [InlineData("a-b", "redis.register_function('f', redis.log)", "Library names can only contain")]
    [InlineData("other", "redis.register_function{function_name='f', callback=redis.log, flags={'x'}}", "unknown flag given")]
    [InlineData("other", "redis.pcall('set', 'a', 1)", "nonexistent global variable 'pcall'")]
    [InlineData("other", "local seed = math.random()", "nonexistent global variable 'math'")]
    [InlineData("other", "redis.register_function{function_name='f', callback=redis.log, flags='x'}", "must be a table")]
    [InlineData("other", "repeat until false", "FUNCTION LOAD timeout")]
    [InlineData("other", "return 1", "No functions registered")]
    [InlineData("other", "bad script", "Error compiling function: user_function:2:")]
    public void An_invalid_library_is_refused(string name, string code, string error)
    {
        Assert.Contains(error, _second.Call(Load(name, code)), StringComparison.Ordinal);
        Assert.Equal(":1", _first.Call("EVAL 'return math.floor(1.5)' 0"));
        Assert.EndsWith("libraries_count :1 $15 functions_count :2", _first.Call("FUNCTION STATS"), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("n = n + 1")]
    [InlineData("count()")]
    [InlineData("pcall(count)")]
    [InlineData("t.count()")]
    [InlineData("t[1] = t[1]-1")]
    [InlineData("t.inner[k[1]] = (t.inner[k[1]] or 0) + 1")]
    [InlineData("next(keyed).x = ( next(keyed).x or 0 ) + 1")]
    public void A_function_that_counts_in_its_library_fails_and_writes_nothing(string change)
    {
        LoadWithVariables($"redis.call('set', k[1], 1) {change}");
        Assert.Matches(@"^-ERR A function can't count in a variable or table of its library.*:2\. \$-1$", _second.Call("FCALL f 1 a", "GET a"));
    }

    [Theory]
    [InlineData("n = 0 count() count() return n", 2)]
    [InlineData("count() local depth = n n = n - 1 return depth", 1)]
    [InlineData("n = #k + 4 return n", 5)]
    [InlineData("t.encode = t.encode or cjson.encode return #t.encode({1})", 3)]
    [InlineData("t.inner[k[1]] = t.inner[k[1]] or redis.sha1hex(k[1]) return #t.inner.a", 40)]
    [InlineData("t.sum = 0 for i = 1, 3 do t.sum = t.sum + i end return t.sum", 6)]
    [InlineData("next(keyed).x = 1 return next(keyed).x", 1)]
    [InlineData("rawset(t, 1, 7) return t[1]", 7)]
    [InlineData("table.insert(t, 9) table.sort(t) return table.remove(t)", 9)]
    [InlineData("setmetatable(t, {__index = keyed}) keyed.x = 8 return t.x", 8)]
    [InlineData("setmetatable({}, {__newindex = t}).x = 1 return t.x", 1)]
    public void A_function_can_assign_to_the_variables_of_its_library(string body, int result)
    {
        LoadWithVariables(body);
        Assert.Equal($":{result} :{result}", _second.Call("FCALL f 1 a", "FCALL f 1 a"));
    }

    [Fact]
    public void A_function_can_read_its_library_and_change_its_own_variables()
    {
        Change(_first, Load("state", "local class, n = {step = 2}, 0 class.__index = class n = n + 1 " +
            "local function counter() local sum = n return function(o) sum = sum + o.step return sum end end " +
            "redis.register_function('f', function(k) local add, o = counter(), setmetatable({}, class) " +
            "add(o) o.step = 4 k[1] = add(o) return k end)"));
        Assert.Equal("*1 :7 *1 :7", _second.Call("FCALL f 0", "FCALL f 0"));
    }

    [Fact]
    public void A_change_is_answered_only_when_no_port_can_call_the_old_code()
    {
        Assert.Equal(":1", _second.Call("FCALL add 1 a 1"));
        _second.Send("FCALL add 1 a 1");
        Assert.StartsWith("GRID.FCALL", Assert.Single(_rig.InFlight), StringComparison.Ordinal);

        Assert.Empty(_first.Call(Load("counter", "redis.register_function('add', function() return 7 end)", "REPLACE")));
        PassLease();
        Assert.Equal(("$7 counter", ":2 :7"), (_first.Read(), _second.Call("FCALL add 0")));
        Assert.Equal("+OK", Change(_first, "FUNCTION FLUSH"));
        Assert.Equal("-ERR Function not found", _second.Call("FCALL add 0"));
    }

    [Fact]
    public void Concurrent_loads_keep_both_libraries()
    {
        _first.Send(Load("one", "redis.register_function('one', function() return 1 end)"));
        Assert.Equal("$3 two", Change(_second, Load("two", "redis.register_function('two', function() return 2 end)")));
        Assert.Equal("$3 one :1 :2 :3", _first.Call("FCALL one 0", "FCALL two 0", "FCALL add 1 a 3"));
    }

    [Fact]
    public void The_payload_is_that_of_Redis()
    {
        const string Code = "#!lua name=a\nredis.register_function('f',function() return 1 end)";
        byte[] payload = FunctionPayload.Write([Encoding.ASCII.GetBytes(Code)]);
        Assert.Equal($"\u00f5@{(char)Code.Length}{Code}\n\0", Encoding.Latin1.GetString(payload[..^8]));
        string restore = $"FUNCTION RESTORE \"{string.Concat(payload.Select(static b => $"\\x{b:x2}"))}\"";
        Assert.Equal(("+OK", "-ERR Library a already exists"), (Change(_first, restore), Change(_first, restore)));
        Assert.Equal("+OK", Change(_first, $"{restore} FLUSH"));
        Assert.Equal($":1 ${payload.Length} {Encoding.Latin1.GetString(payload)}".TrimEnd(), _second.Call("FCALL f 0", "FUNCTION DUMP"));
    }

    [Fact]
    public void A_function_has_the_permissions_of_its_caller_who_needs_none_on_the_libraries()
    {
        _rig.SetUsers("reader default=read");
        Assert.Matches(
            @"^\+OK \$-1 -NOPERM .*'default=write'.* -NOPERM .*'grid.functions=\w+' -NOPERM .*'grid.functions=\w+'$",
            _second.Call("AUTH reader reader", "FCALL peek 1 a get", "FCALL add 1 a 1", "FUNCTION FLUSH", "FUNCTION DUMP"));
    }

    [Theory]
    [InlineData($"EVALSHA {Sha} 0;PING", ":1 +PONG")]
    [InlineData($"MULTI;EVALSHA_RO {Sha} 0;EXEC", "+OK +QUEUED *1 :1")]
    [InlineData($"SCRIPT EXISTS {Sha} 00;SCRIPT SHOW {Sha}", "*2 :1 :0 $8 return 1")]
    [InlineData($"SCRIPT FLUSH;EVALSHA {Sha} 0", "+OK -NOSCRIPT No matching script. Please use EVAL.")]
    public void A_loaded_script_reaches_another_port(string commands, string expected)
    {
        Assert.Equal($"$40 {Sha}", _first.Call("SCRIPT LOAD 'return 1'"));
        Assert.Equal(expected, _second.Call(commands.Split(';')));
    }

    [Fact]
    public void Flushing_the_scripts_reaches_every_silo()
    {
        using RespRig other = new(joins: _rig);
        other.Server.Scripts.Load("return 1"u8);
        Assert.Equal("+OK", _first.Call("SCRIPT FLUSH"));
        Assert.Null(other.Server.Scripts.Find(Sha));
    }

    [Fact]
    public void A_cluster_client_can_send_each_change_to_every_node()
    {
        _first.Session.State.Role = PortRole.Cluster;
        _second.Session.State.Role = PortRole.Cluster;
        Assert.Equal("$7 counter", Change(_second, Load("counter", Counter)));
        Assert.Equal("-ERR Library 'counter' already exists", Change(_second, Load("counter", $"{Counter} ")));
        _first.Send("FUNCTION DUMP");
        _rig.RunAll();
        string payload = string.Concat(Reply.Parse(_first.ReadRaw()).Text!.Select(static one => $"\\x{(int)one:x2}"));
        foreach (string change in (string[])["FUNCTION DELETE counter", $"FUNCTION RESTORE \"{payload}\""])
            Assert.Equal(["+OK", "+OK"], [Change(_first, change), Change(_second, change)]);
        Assert.Equal(":2", _second.Call("FCALL add 1 a 2"));
    }

    private static string Load(string name, string code, string option = "") => $"FUNCTION LOAD {option} \"#!lua name={name}\\n{code}\"";

    private string Change(RespRig.Client client, string command)
    {
        string early = client.Call(command);
        PassLease();
        return early + client.Read();
    }

    private void PassLease() => _rig.Time.AdvanceTo(_rig.Time.NowMs + (long)(2 * FunctionStore.Lease.TotalMilliseconds));

    private void LoadWithVariables(string body) => Change(_first, Load("state", "local n, keyed = 0, {[{}] = 1} " +
        "local function count() n = n + 1 end local t = {2, 1, inner = {}, count = count} t.self = t " +
        $"redis.register_function('f', function(k) {body} end)"));
}

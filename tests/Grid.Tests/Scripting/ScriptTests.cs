using System.Text;
using Grid.Commands;
using Grid.Core.Tests.Commands;
using Grid.Formats.Buffers;
using Grid.Formats.Commands;
using Grid.Resp.Scripting;
using Grid.Resp.Scripting.Runtime;
using Grid.Resp.Sessions;
using Grid.Security;
using Grid.Silo;
using Grid.Silo.Features;
using Grid.Silo.Topics;
using Grid.Tests.Pages;
using Grid.Tests.Topics;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Grid.Tests.Scripting;

/// <summary>Tests Lua scripts: their results, their isolation and their limits.</summary>
public sealed class ScriptTests : IDisposable
{
    private readonly CommandRig _rig = new() { IsResp3 = false };
    private readonly FakeTimeProvider _clock = new();
    private readonly TopicHub _hub = new(network: null, TimeProvider.System);
    private readonly GridOptions _options = new() { MaxScriptMs = 500, MaxScriptBytes = 256 << 20 };

    public ScriptTests()
    {
        (GridSettings settings, AuditLog audit) = (new(Options.Create(_options)), new(NullLoggerFactory.Instance));
        ScriptTopics topics = new(new RespHost(settings, new Callers(), audit, _hub, _clock));
        CommandTable table = CommandTable.Standard.With(new ScriptCommands(NullLogger.Instance, _clock, () => _options) { Topics = topics }.Commands);
        _rig.Host = CommandHost.Default with { Commands = () => table };
    }

    public void Dispose()
    {
        _rig.Dispose();
        _hub.Dispose();
    }

    [Fact]
    public void Scripts_reply_as_on_Valkey()
    {
        string[][] cases = [.. File.ReadLines(Path.Combine(Page.Root, "tests/Grid.Tests/Scripting/scripts.txt")).Where(line => line is [not '#', ..]).Chunk(2)];
        List<string> wrong = [];
        foreach (string[] test in cases)
        {
            _rig.Run("DEL", "key");
            string reply = Eval(test[0], "1", "key", "first", "second");
            if (reply != test[1].TrimStart())
                wrong.Add($"{test[0]}\n    expected {test[1].TrimStart()}\n    actual   {reply}");
        }

        Assert.True(cases.Length > 50 && wrong.Count == 0, string.Join('\n', wrong));
    }

    [Theory]
    [InlineData("error('late')", "-ERR user_script:1: late")]
    [InlineData("redis.call('lpush', 'a', 1)", "-WRONGTYPE")]
    [InlineData("pcall(redis.pcall, 'get', 'foreign')", "-CROSSSLOT")]
    [InlineData("redis.call('eval', 'return 1', 0)", "-ERR This command is not allowed")]
    [InlineData("redis.call('grid.version', 'a')", "-ERR This command is not allowed")]
    [InlineData("redis.call('flushall')", "-ERR The script runs on a silo without a Redis port")]
    [InlineData("redis.call('slowlog')", "-ERR Unknown command called from script: 'SLOWLOG'")]
    [InlineData("local function f() return 1 + f() end f()", "-ERR user_script:1: stack overflow")]
    [InlineData("local function f() table.sort({1, 2}, f) end f()", "-ERR user_script:1: stack overflow")]
    [InlineData("local t = setmetatable({}, {__index = function(t, k) return t[k] end}) return t.x", "-ERR user_script:1: stack overflow")]
    [InlineData("local function f() error(select(2, coroutine.resume(coroutine.create(f))), 0) end f()", "-ERR stack overflow")]
    [InlineData("local function f() ('a'):gsub('.', f) end f()", "-ERR user_script:1: stack overflow")]
    [InlineData("local function f(...) return f(1, unpack({}, 1, 1e5), ...) + 1 end f(unpack({}, 1, 1e5))", "-ERR user_script:1: stack overflow")]
    [InlineData("local t = {} for i = 1, 1e9 do t[i] = i end", "-LIMIT a script can allocate")]
    [InlineData("pcall(string.rep, 'x', 2^30)", "-LIMIT a script can allocate")]
    [InlineData("local s = ('x'):rep(2^20) pcall(function() return s:gsub('.', s) end)", "-LIMIT a script can allocate")]
    [InlineData("local s = 'x' while true do s = s .. s .. s .. s .. s .. s .. s .. s .. s .. s .. s .. s end", "-LIMIT a script can allocate")]
    [InlineData("local t = {('x'):rep(2^20)} for i = 1, 15 do t = {t, t} end return t", "-LIMIT a reply")]
    public void A_script_that_fails_writes_nothing(string failure, string error)
    {
        Assert.StartsWith(error, Eval($"redis.call('set', 'a', 1) {failure}"), StringComparison.Ordinal);
        Assert.Equal("0", Eval("return redis.call('exists', 'a')"));
    }

    [Theory]
    [InlineData("while true do end")]
    [InlineData("while true do pcall(function() while true do end end) end")]
    [InlineData("while true do xpcall(error, function() while true do end end) end")]
    [InlineData("return ('a'):rep(40):match(('a*'):rep(40) .. 'b')")]
    [InlineData("return ('a'):rep(2^17):find(('a'):rep(2^16) .. 'b', 1, true)")]
    [InlineData("repeat until false")]
    [InlineData("local f = coroutine.wrap(function() while true do coroutine.yield() end end) while true do f() end")]
    [InlineData("coroutine.resume(coroutine.create(function() while true do end end))")]
    [InlineData("for i = 1, 1, 0 do end")]
    [InlineData("for _ in type, 1 do end")]
    [InlineData("local function f() return f() end f()")]
    [InlineData("local s, t = ('a'):rep(2^20), {} for i = 1, 100 do t[s] = i end")]
    [InlineData("local a, b = ('a'):rep(2^20), ('a'):rep(2^20) for i = 1, 100 do local _ = a == b end")]
    [InlineData("local s = ('x = 1 '):rep(1000) for i = 1, 100 do loadstring(s) end")]
    [InlineData("table.insert({}, -2^31, 1)")]
    [InlineData("local t = {} for i = 1, 16 do t = {t, t, t, t} end return cmsgpack.pack(t)")]
    [InlineData("local t = {} for i = 1, 60 do t = {t, t} end return cjson.encode(t)")]
    public void A_script_cannot_outlast_its_time_limit(string script)
    {
        _clock.AutoAdvanceAmount = TimeSpan.FromMilliseconds(10);
        Assert.StartsWith("-LIMIT a script can run", Eval(script), StringComparison.Ordinal);
        Assert.StartsWith("-LIMIT a script can run", Eval("while true do end"), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("local t, s = {}, ('x'):rep(500) for i = 1, 1e12 do t[i] = s .. i end")]
    [InlineData("pcall(string.rep, 'x', 2^24)")]
    [InlineData("for i = 1, 1e6 do redis.pcall('set', i, 1) end")]
    [InlineData("redis.pcall('setrange', 'a', 2^25, 'x')")]
    [InlineData("local t = {('x'):rep(2^16)} for i = 1, 8 do t = {t, t} end return t")]
    [InlineData("coroutine.resume(coroutine.create(function() local t = {} while true do t = {t} end end))")]
    public void A_script_fails_before_it_fills_the_heap(string script)
    {
        _rig.Host = _rig.Host with { Memory = new CallMemoryPool(heapBytes: 100 << 20, measure: static _ => 90 << 20) };
        Assert.StartsWith("-OOM the running commands", Eval($"redis.call('set', 'a', 1) {script}"), StringComparison.Ordinal);
        Assert.Equal("[0, 1048576]", Eval("return {redis.call('exists', 'a'), #('x'):rep(2^20)}"));
    }

    [Fact]
    public void A_command_fails_before_its_reply_fills_the_heap()
    {
        _rig.Run("SETRANGE", "a", "1000000", "x");
        _rig.Host = _rig.Host with { Memory = new CallMemoryPool(heapBytes: 100 << 20, measure: static _ => 90 << 20) };
        Assert.StartsWith("-OOM", _rig.Run(["MGET", .. Enumerable.Repeat("a", 10)]), StringComparison.Ordinal);
        Assert.StartsWith("*1", _rig.Run("MGET", "a"), StringComparison.Ordinal);
    }

    [Fact]
    public void The_limits_follow_the_settings()
    {
        const string Script = "for i = 1, 1e5 do end return #('x'):rep(2^20)";
        _clock.AutoAdvanceAmount = TimeSpan.FromMilliseconds(100);
        Assert.EndsWith("raise Grid:MaxScriptMs", Eval(Script), StringComparison.Ordinal);
        _options.MaxScriptMs = 60_000;
        Assert.Equal("1048576", Eval(Script));
        _options.MaxScriptBytes = 1 << 20;
        Assert.EndsWith("raise Grid:MaxScriptBytes", Eval(Script), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("for i = 1, 4 do redis.call('set', i, 1) end", "Grid:MaxCallKeys")]
    [InlineData("for i = 1, 10 do redis.pcall('incr', 'a') end", "Grid:MaxCallCommands")]
    [InlineData("redis.call('rpush', 'a', ('x'):rep(2000):byte(1, -1)) redis.pcall('lpos', 'a', 'absent')", "Grid:MaxCallSteps")]
    public void The_limits_of_a_call_follow_the_settings(string script, string setting)
    {
        _rig.Host = _rig.Host with { Limits = _options.ToCallLimits };
        (_options.MaxCallKeys, _options.MaxCallCommands, _options.MaxCallSteps) = (3, 10, 1000);
        Assert.EndsWith($"raise {setting}", Eval(script), StringComparison.Ordinal);
        (_options.MaxCallKeys, _options.MaxCallCommands, _options.MaxCallSteps) = (4, 11, 10_000);
        Assert.Equal("nil", Eval(script));
    }

    [Fact]
    public void The_default_limits_let_a_script_remove_a_long_queue_of_jobs()
    {
        _options.MaxScriptBytes = new GridOptions().MaxScriptBytes;
        Assert.Equal("nil", Eval("for i = 1, 120000 do redis.call('rpush', 'wait', i) redis.call('set', 'job:' .. i, 'x') end"));
        Assert.Equal("120000", Eval("local n = 0 for _, id in ipairs(redis.call('lrange', 'wait', 0, -1)) do n = n + redis.call('del', 'job:' .. id) end return n"));
    }

    /// <summary>A compiler that recurses for each link, or revisits the earlier ones, fails or takes minutes.</summary>
    [Theory]
    [InlineData("local a if a then ", "elseif a then ", 18_000, "end return 1")]
    [InlineData("local a return ", "a or ", 50_000, "1")]
    [InlineData("local a = 1 return 1", "*a", 100_000, "")]
    [InlineData("local a while true do ", "if a then break end ", 13_000, "return 1 end")]
    [InlineData("return #{", "1,", 100_000, "} / 1e5")]
    public void Long_chains_compile(string start, string link, int links, string end) =>
        Assert.Equal("1", Eval(start + string.Concat(Enumerable.Repeat(link, links)) + end));

    [Fact]
    public void A_pause_of_the_process_does_not_fail_a_short_script()
    {
        _clock.AutoAdvanceAmount = TimeSpan.FromSeconds(10);
        Assert.Equal("2", Eval("redis.call('incr', 'a') for i = 1, 5000 do end return redis.call('incr', 'a')"));
    }

    [Theory]
    [InlineData("rawset(_G, 'leak', 1)")]
    [InlineData("rawset(redis, 'leak', 1)")]
    [InlineData("table.insert(string, 1)")]
    [InlineData("getmetatable('').__index.leak = 1")]
    [InlineData("getmetatable(_G).__index.leak = 1")]
    [InlineData("select(2, pairs(string)).leak = 1")]
    [InlineData("rawget(_G, 'redis').leak = 1")]
    [InlineData("setmetatable(getmetatable(''), {})")]
    [InlineData("setmetatable({}, {__newindex = math}).leak = 1")]
    [InlineData("table.sort(string)")]
    [InlineData("return io")]
    [InlineData("return os.execute('true')")]
    [InlineData("return require, dofile, debug")]
    [InlineData("return loadstring('\\27Lua')()")]
    public void A_script_cannot_change_or_leave_its_sandbox(string attempt) => Assert.StartsWith("-ERR", Eval(attempt), StringComparison.Ordinal);

    [Fact]
    public void A_run_leaves_nothing_for_the_next()
    {
        const string Script = "local seen = {KEYS.leak or 0, cjson.encode(1.25), type(redis.call('get', 'a'))} " +
            "KEYS.leak = 1 cjson.encode_number_precision(1) redis.setresp(3) return seen";
        Assert.All([Eval(Script), Eval(Script)], reply => Assert.Equal("[0, \"1.25\", \"boolean\"]", reply));
    }

    [Fact]
    public void Permissions_and_read_only_modes_apply_inside_a_script()
    {
        const string Write = "return redis.call('set', 'a', 1)";
        Assert.Contains("read-only scripts", _rig.Run("EVAL_RO", Write, "0"), StringComparison.Ordinal);
        Assert.Contains("read-only scripts", Eval($"#!lua flags=no-writes\n{Write}"), StringComparison.Ordinal);
        (_rig.Principal, _rig.Host) = (1, _rig.Host with { Permissions = (_, _) => KeyAccess.Read });
        Assert.StartsWith("-NOPERM", Eval(Write), StringComparison.Ordinal);
        Assert.StartsWith("-NOPERM", Eval("return redis.call('publish', 'news', 1)"), StringComparison.Ordinal);
        Assert.Equal("nil", Eval("return redis.call('get', 'a')"));
    }

    [Fact]
    public async Task Only_a_script_that_succeeds_publishes()
    {
        RecordingSubscriber subscriber = new();
        await _hub.SubscribeAsync(RecordingSubscriber.Filter("news"), subscriber);

        Assert.StartsWith("-ERR", Eval("redis.call('publish', 'news', 'failed') error('late')"), StringComparison.Ordinal);
        Assert.Equal("[1, 1]", Eval("return {redis.call('publish', 'news', 'a'), redis.call('publish', 'news', 'b')}"));

        await subscriber.ExpectAsync("news=a", "news=b");
    }

    [Fact]
    public void Invalid_scripts_and_key_counts_are_rejected()
    {
        Assert.StartsWith("-ERR Error compiling script (new function): user_script:2:", Eval("\nreturn +"), StringComparison.Ordinal);
        Assert.StartsWith("-ERR Error compiling", Eval(new string('(', 100_000)), StringComparison.Ordinal);
        Assert.StartsWith("-ERR a script can have at most", Eval(new string(' ', 1 << 20)), StringComparison.Ordinal);
        Assert.StartsWith("-ERR Unexpected flag", Eval("#!lua flags=fast\nreturn 1"), StringComparison.Ordinal);
        Assert.StartsWith("-ERR Number of keys can't be greater", Eval("return 1", "2", "a"), StringComparison.Ordinal);
        Assert.StartsWith("-ERR Number of keys can't be negative", Eval("return 1", "-1"), StringComparison.Ordinal);
    }

    [Fact]
    public void The_cache_keeps_a_script_in_use_and_is_bounded()
    {
        ScriptCache cache = new();
        CompiledScript busy = cache.Get("return"u8);
        for (int i = 0; i < 3 * ScriptCache.MaxScripts; i++)
        {
            cache.Get(Encoding.ASCII.GetBytes($"return {i}"));
            Assert.Same(busy, cache.Get("return"u8));
        }

        Assert.InRange(cache.Count, 1, ScriptCache.MaxScripts);
    }

    [Fact]
    public void One_off_scripts_displace_neither_a_loaded_script_nor_one_in_use()
    {
        LoadedScripts scripts = new();
        (string idle, string busy, string oneOff) = (scripts.Load("return 'idle'"u8), Remember("return 'busy'"), Remember("return"));
        for (int i = 0; i < 2 * LoadedScripts.MaxScripts; i++)
        {
            Remember($"return {i}");
            Assert.NotNull(scripts.Find(busy));
        }

        Assert.NotNull(scripts.Find(idle));
        Assert.Null(scripts.Find(oneOff));

        string Remember(string script) => scripts.Remember(Encoding.ASCII.GetBytes(script));
    }

    /// <summary>The reply is golden: ports of other versions read it.</summary>
    [Fact]
    public async Task A_script_publishes_to_shard_channels_separately()
    {
        const string Script = "return {redis.call('publish', 'c', 1), redis.call('spublish', 'c', 2)}";
        RecordingSubscriber sharded = new();
        await _hub.SubscribeAsync(RecordingSubscriber.Filter("c") with { IsSharded = true }, sharded);
        Assert.Equal(
            ">5\r\n$1\r\nc\r\n$1\r\n1\r\n+c\r\n$1\r\n2\r\n*2\r\n:0\r\n:1\r\n",
            Encoding.ASCII.GetString(_rig.Run(CommandRig.Encode("EVAL", Script, "0"))));
        Eval(Script);
        await sharded.ExpectAsync("c=2");
        Assert.Contains("line break", Eval(@"redis.call('spublish', 'a\r\nb', 1)"), StringComparison.Ordinal);
    }

    private string Eval(string script, params string[] arguments)
    {
        RespReader reader = new(ScriptMessages.Publish(_rig.Run(CommandRig.Encode(["EVAL", script, .. arguments.DefaultIfEmpty("0")])), _hub));
        return Show(ref reader);
    }

    private static string Show(ref RespReader reader)
    {
        RespValue value = reader.Read();
        string text = string.Concat(value.Text.ToArray().Select(b => b is >= 32 and < 127 and not (byte)'\\' ? $"{(char)b}" : $"\\x{b:x2}"));
        List<string> elements = [];
        while (elements.Count < value.Elements)
            elements.Add(Show(ref reader));
        return value.Type switch
        {
            RespType.Null => "nil",
            RespType.Integer => text,
            RespType.Bulk => $"\"{text}\"",
            RespType.Array => $"[{string.Join(", ", elements)}]",
            _ => $"{(char)value.Type}{text}",
        };
    }
}

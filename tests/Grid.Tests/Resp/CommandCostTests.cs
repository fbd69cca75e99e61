using System.Text;
using Grid.Commands;
using Grid.Core.Tests.Commands;
using Grid.Formats.Buffers;
using Grid.Resp.Scripting;
using Grid.Resp.Sessions;
using Grid.Silo;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Grid.Tests.Resp;

/// <summary>Tests the calls, allocations and thread switches that large commands, scripts and functions need.</summary>
public sealed class CommandCostTests : IDisposable
{
    private readonly FakeTimeProvider _time = new();
    private readonly CallThread _thread = new();
    private readonly CommandRig _shard = new();

    public CommandCostTests()
    {
        ScriptCommands scripts = new(NullLogger.Instance, _time, static () => new GridOptions());
        CommandTable table = CommandTable.Standard.With(scripts.Commands);
        _shard.Host = CommandHost.Default with { Commands = () => table, Thread = _thread };
    }

    public void Dispose() => _shard.Dispose();

    [Theory]
    [InlineData("GET a7", "*1 +OK")]
    [InlineData("SET a7 1", "*-1")]
    [InlineData("SET b19 1", "*-1")]
    [InlineData("SET c 1", "*-1")]
    public void A_watch_makes_one_call_to_each_shard_at_once(string other, string expected)
    {
        using RespRig rig = new();
        RespRig.Client client = rig.Connect();
        client.Call("MSET a3 1 b19 0");
        client.Send($"WATCH c {string.Join(' ', Enumerable.Range(0, 20).Select(static i => $"a{i} b{i} a{i}"))}");
        Assert.Equal(3, rig.InFlight.Length);
        rig.RunAll();
        rig.Connect().Call(other);
        Assert.Equal($"+OK +OK +QUEUED {expected}", client.Call("MULTI", "SET d 1", "EXEC"));
    }

    [Fact]
    public void The_output_of_a_connection_reuses_a_small_chunk_once_it_is_released()
    {
        ChunkQueue queue = new(keepsSmallChunk: true);
        PooledBuffer first = WriteAndTake("a"u8), second = WriteAndTake("b"u8);
        Assert.Equal("ab"u8.ToArray(), (byte[])[.. first.Span, .. second.Span]);
        first.Release();
        Assert.Same(first, WriteAndTake("c"u8));
        Assert.Equal("c"u8.ToArray(), first.Span.ToArray());

        PooledBuffer WriteAndTake(ReadOnlySpan<byte> bytes)
        {
            queue.Write(bytes);
            return queue.Take()!;
        }
    }

    [Fact]
    public void A_growing_table_allocates_in_proportion_to_its_elements()
    {
        const string Script = "local t = {} for i = 1, ARGV[1] + 0 do assert(not t[i]) t[i] = i end return #t";
        Assert.InRange(Allocated(":10000", "EVAL", Script, "0", "10000"), 0, 13 * Allocated(":1000", "EVAL", Script, "0", "1000"));
    }

    [Fact]
    public void A_call_of_a_function_without_state_does_not_run_its_library()
    {
        Assert.InRange(Call(functions: 100), 0, Call(functions: 1) + 100);

        long Call(int functions)
        {
            string library = "#!lua name=lib\nlocal step = 2 local function add(n) return n + step end " + string.Concat(
                Enumerable.Range(0, functions).Select(static i => $"redis.register_function('f{i}', function() return add({i}) end) "));
            byte[] command = CommandRig.Encode("GRID.FCALL", library, "0", "f0");
            return Allocated(":2", command);
        }
    }

    [Theory]
    [InlineData("local n = 0 local function set() n = 5 end", "local old = n set() return old")]
    [InlineData("local t = {0}", "local old = t[1] t[1] = 5 return old")]
    [InlineData("local n = 0", "local old = n; (function() n = 5 end)() return old")]
    public void A_function_does_not_see_the_changes_of_an_earlier_call(string variables, string body)
    {
        string library = $"#!lua name=lib\n{variables} redis.register_function('f', function() {body} end)";
        for (int call = 0; call < 3; call++)
            Assert.Equal(":0\r\n", _shard.Run("GRID.FCALL", library, "0", "f"));
    }

    [Fact]
    public void A_script_starts_on_a_worker_if_its_last_run_was_long()
    {
        _time.AutoAdvanceAmount = TimeSpan.FromMilliseconds(1);
        Assert.Equal([false, true, true, false], ((string[])["1e5", "1e5", "1", "1"]).Select(
            count => NeedsWorker("EVAL", "for i = 1, ARGV[1] + 0 do end", "0", count)));
    }

    [Fact]
    public void A_command_with_thousands_of_arguments_starts_on_a_worker()
    {
        Assert.False(NeedsWorker(["MGET", .. Enumerable.Repeat("key", 1000)]));
        Assert.True(NeedsWorker(["MGET", .. Enumerable.Repeat("key", 10_000)]));
    }

    [Theory]
    [InlineData("ALPHA")]
    [InlineData("ALPHA DESC")]
    [InlineData("BY weight:* DESC")]
    public void A_page_of_a_sort_is_that_part_of_the_whole_order(string options)
    {
        // Half of the elements differ only after a long common prefix.
        string[] elements = [.. Enumerable.Range(0, 1000).Select(static i => $"{new string('x', i % 2 * 60)}{i * 7919 % 900}")];
        _shard.Run(["RPUSH", "list", .. elements]);
        string[] sorted = [.. elements.Order(StringComparer.Ordinal)];
        if (options.EndsWith("DESC", StringComparison.Ordinal))
            Array.Reverse(sorted);
        foreach ((int offset, int count) in ((int, int)[])[(0, 0), (0, 10), (20, 30), (100, 900)])
        {
            Reply page = Reply.Parse(_shard.Run(["SORT", "list", "LIMIT", $"{offset}", $"{count}", .. options.Split(' ')]));
            Assert.Equal(sorted[offset..(offset + count)], page.Items!.Select(static item => item.Text));
        }
    }

    private bool NeedsWorker(params string[] command)
    {
        _thread.IsShared = true;
        _thread.HasYielded = false;
        _shard.Run(command);
        _thread.IsShared = false;
        if (_thread.HasYielded)
            _shard.Run(command);
        return _thread.HasYielded;
    }

    private long Allocated(string reply, params string[] command) => Allocated(reply, CommandRig.Encode(command));

    /// <summary>Measures the second run, because the first one fills caches and pools.</summary>
    private long Allocated(string reply, byte[] command)
    {
        Assert.Equal($"{reply}\r\n", Encoding.Latin1.GetString(_shard.Run(command)));
        long before = GC.GetAllocatedBytesForCurrentThread();
        _shard.Run(command);
        return GC.GetAllocatedBytesForCurrentThread() - before;
    }

    private sealed class CallThread : ICallThread
    {
        public bool IsShared { get; set; }

        public bool HasYielded { get; set; }

        public void OnYielded() => HasYielded = true;
    }
}

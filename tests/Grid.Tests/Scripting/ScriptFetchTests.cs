using System.Collections.Concurrent;
using System.Text;
using Grid.Commands;
using Grid.Core.Tests.Commands;
using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Commands;
using Grid.Formats.Operations;
using Grid.Replication.Capacity;
using Grid.Resp.Scripting;
using Grid.Resp.Scripting.Runtime;
using Grid.Silo;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Grid.Tests.Scripting;

/// <summary>Tests how a shard finds the script of a call that carries only its hash.</summary>
public sealed class ScriptFetchTests : IDisposable
{
    private const string Increment = "return redis.call('incr', KEYS[1])";
    private const string Waiting = "-TRYAGAIN Silo s1 has not sent the text of the script";

    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(30);
    private static readonly string Sha = new('a', ScriptFetches.ShaLength);

    private readonly CommandRig _rig = new() { IsResp3 = false };
    private readonly Port _port = new();

    public ScriptFetchTests()
    {
        ScriptCommands scripts = new(NullLogger.Instance, new FakeTimeProvider(), static () => new GridOptions()) { Port = _port };
        CommandTable table = CommandTable.Standard.With(scripts.Commands);
        _rig.Host = CommandHost.Default with { Commands = () => table };
    }

    public void Dispose() => _rig.Dispose();

    [Fact]
    public void Calls_wait_without_effect_for_one_fetch()
    {
        Assert.StartsWith(Waiting, Call(), StringComparison.Ordinal);
        Assert.StartsWith(Waiting, Call(), StringComparison.Ordinal);
        _port.Text.SetResult(Encoding.ASCII.GetBytes(Increment));
        Assert.Equal(":1\r\n", CallUntilAnswered());
        Assert.Equal(":2\r\n", Call());
        Assert.StartsWith("-ERR Write commands are not allowed", Call(ScriptCommands.ByHashReadOnly), StringComparison.Ordinal);
        Assert.Equal([$"s1 {Sha}"], _port.Requests);
    }

    [Theory]
    [InlineData(true, ":1")]
    [InlineData(false, "-NOSCRIPT")]
    public async Task A_shard_needs_no_thread_for_a_fetch_and_is_woken_at_its_end(bool isLoaded, string reply)
    {
        TaskCompletionSource woken = new(TaskCreationOptions.RunContinuationsAsynchronously);
        PrimaryRig shard = new(new() { Replicas = 0 }, copy: null, record: null, others: [], primary =>
        {
            primary.CommandHost = _rig.Host with { Thread = new SharedThread() };
            primary.ShareLimits(new CapacityLedger("a", _rig.Store.Memory), () => woken.TrySetResult());
        });
        byte[] command = CommandRig.Encode(ScriptCommands.ByHash, $"{Sha}s1", "1", "key");
        Ticket call = shard.Execute(Requests.Build([new Op(OperationKind.WriteCommand, "key") { Encoded = command }], client: 1));
        Assert.Equal(OperationStatus.Ok, shard.Execute(Requests.Build([Op.Set("other")], client: 2)).Done.Only.Status);
        Assert.True(call.IsWaiting);
        Assert.False(woken.Task.IsCompleted);

        if (isLoaded)
            _port.Text.SetResult(Encoding.ASCII.GetBytes(Increment));
        else
            _port.Text.SetException(ScriptFetches.NotLoaded());
        await woken.Task.WaitAsync(Limit, TestContext.Current.CancellationToken);
        shard.Core.Tick(shard.Now);
        Assert.StartsWith(reply, call.Done.Only.Value, StringComparison.Ordinal);
    }

    [Fact]
    public void A_script_of_the_local_port_needs_no_fetch()
    {
        _port.Local = Encoding.ASCII.GetBytes(Increment);
        Assert.Equal(":1\r\n", Call());
        Assert.Empty(_port.Requests);
    }

    [Fact]
    public void A_fetch_without_a_response_is_repeated()
    {
        _port.Text.SetResult(null);
        Assert.StartsWith(Waiting, Call(), StringComparison.Ordinal);
        Assert.True(SpinWait.SpinUntil(() => Call().StartsWith(Waiting, StringComparison.Ordinal) && _port.Requests.Count > 1, Limit));
    }

    [Fact]
    public void A_script_that_its_port_has_dropped_is_not_loaded()
    {
        _port.Text.SetException(ScriptFetches.NotLoaded());
        Assert.StartsWith("-NOSCRIPT", CallUntilAnswered(), StringComparison.Ordinal);
    }

    [Fact]
    public void An_invalid_script_fails_as_with_its_text()
    {
        _port.Text.SetResult([.. "return +"u8]);
        Assert.Equal(_rig.Run("EVAL", "return +", "0"), CallUntilAnswered());
    }

    [Theory]
    [InlineData(0)]
    [InlineData(40)]
    [InlineData(1000)]
    public void A_malformed_reference_is_not_fetched(int length)
    {
        Assert.StartsWith("-NOSCRIPT", _rig.Run(ScriptCommands.ByHash, new string('a', length), "0"), StringComparison.Ordinal);
        Assert.Empty(_port.Requests);
    }

    private string Call(string command = ScriptCommands.ByHash) => _rig.Run(command, $"{Sha}s1", "1", "key");

    /// <summary>Repeats a call as its primary does.</summary>
    private string CallUntilAnswered()
    {
        string reply = "";
        Assert.True(SpinWait.SpinUntil(() => !(reply = Call()).StartsWith(Waiting, StringComparison.Ordinal), Limit));
        return reply;
    }

    private sealed class SharedThread : ICallThread
    {
        public bool IsShared => true;
    }

    private sealed class Port : IScriptPort
    {
        public ConcurrentQueue<string> Requests { get; } = [];

        public TaskCompletionSource<byte[]?> Text { get; } = new();

        public byte[]? Local { get; set; }

        public bool TryRun(ScriptCall call, CommandArguments arguments, ReadOnlySpan<byte> encoded, RespWriter reply) => false;

        public bool? IsPermitted(ScriptCall call, CommandArguments arguments) => null;

        public byte[]? FindScript(string sha) => Local;

        public Task<byte[]?> FetchScriptAsync(string silo, string sha)
        {
            Requests.Enqueue($"{silo} {sha}");
            return Text.Task;
        }
    }
}

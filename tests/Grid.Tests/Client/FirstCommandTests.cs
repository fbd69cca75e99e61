using System.Text;
using Grid.Client;
using Grid.Client.Contracts;
using Grid.Client.Feeds;
using Grid.Client.Keyspaces;
using Grid.Client.Pipelines;
using Grid.Client.Routes;
using Grid.Commands;
using Grid.Core.Tests.Commands;
using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Resp.Sessions;
using Grid.Transport;
using Xunit;

namespace Grid.Tests.Client;

/// <summary>Tests how a client holds back commands until the cluster has the format level for them.</summary>
public sealed class FirstCommandTests : IShardTransport, IClusterInfoSource, IAsyncDisposable
{
    private readonly PrimaryRig _shard = new(new() { Replicas = 0 });
    private readonly TaskCompletionSource<FormatLevelRefusal?> _raised = new();
    private readonly OperationDispatcher _dispatcher;
    private readonly KeyspaceCalls _calls;
    private volatile int _level;
    private int _supportedLevel = FormatLevels.Supported;
    private int _transientRefusals;
    private int _requests;

    public FirstCommandTests()
    {
        _shard.Core.CommandHost = new CommandHost { FormatLevel = () => _level };
        GridClientOptions options = new() { Timeout = TimeSpan.FromMinutes(2) };
        _dispatcher = new OperationDispatcher(options, new ShardRouter(this), this, TimeProvider.System, ThreadPoolWorkQueue.Instance, new Random(1));
        _calls = new KeyspaceCalls(_dispatcher, new ChangeFeeds(_dispatcher), "ks", null);
    }

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync() => _dispatcher.DisposeAsync();

    [Fact]
    public async Task Later_calls_stay_behind_the_first_command_and_later_commands_do_not_ask_again()
    {
        await SetAsync();
        _transientRefusals = 1;
        (Task<string> delete, Task set) = (DeleteAsync(), SetAsync());
        _raised.SetResult(null);
        await set;
        Assert.Equal((":1\r\n", ":1\r\n", 2), (await delete, await DeleteAsync(), _requests));
    }

    [Fact]
    public async Task A_refusal_fails_only_the_commands_and_none_is_sent()
    {
        (Task<string> delete, Task set) = (DeleteAsync(), SetAsync());
        _raised.SetResult(FormatLevelRefusal.Outdated(FormatLevels.Commands, ["old:1"]));
        await set;
        Assert.EndsWith("later: old:1.", (await Assert.ThrowsAsync<GridUnavailableException>(() => delete)).Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_client_that_has_outlived_its_cluster_asks_the_new_one()
    {
        _raised.SetResult(null);
        await DeleteAsync();
        _level = FormatLevels.Initial;
        await Assert.ThrowsAsync<GridUnavailableException>(() => DeleteAsync());
        Assert.Equal(":0\r\n", await DeleteAsync());
    }

    [Fact]
    public async Task Only_a_call_that_states_a_higher_level_raises_it()
    {
        _raised.SetResult(null);
        await DeleteAsync();
        Assert.Equal(FormatLevels.Commands, _level);
        await DeleteAsync(FormatLevels.Extended);
        await DeleteAsync();
        Assert.Equal((FormatLevels.Extended, 2), (_level, _requests));
    }

    [Fact]
    public async Task A_refused_higher_level_does_not_fail_the_commands_behind_it()
    {
        _supportedLevel = FormatLevels.Commands;
        _raised.SetResult(null);
        (Task<string> extended, Task<string> plain) = (DeleteAsync(FormatLevels.Extended), DeleteAsync());
        Assert.EndsWith(
            "It needs format level 3, but these silos must first be upgraded to version 0.3.0 or later: old:1.",
            (await Assert.ThrowsAsync<GridUnavailableException>(() => extended)).Message,
            StringComparison.Ordinal);
        Assert.Equal(":0\r\n", await plain);
    }

    [Fact]
    public async Task Only_the_refused_level_is_a_permanent_error()
    {
        _supportedLevel = FormatLevels.Commands;
        GridException refused = await Assert.ThrowsAsync<GridUnavailableException>(() => DeleteAsync(FormatLevels.Extended));
        GridException late = await Assert.ThrowsAnyAsync<GridException>(
            () => DeleteAsync(options: new() { Timeout = TimeSpan.FromMilliseconds(200) }));
        Assert.Equal((false, true), (refused.IsOutage, late.IsOutage));
        Assert.StartsWith("ERR ", RespErrors.Describe(refused), StringComparison.Ordinal);
        Assert.StartsWith("TRYAGAIN ", RespErrors.Describe(late), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Calls_that_time_out_just_after_a_request_has_ended_name_the_format_level()
    {
        await SetAsync();
        Task[] calls = [DeleteAsync(), SetAsync()];

        // The lock keeps the answer from admitting the calls.
        lock (_dispatcher.Admission.Lock)
        {
            ThreadPool.QueueUserWorkItem(_ => _raised.SetResult(null));
            Assert.True(SpinWait.SpinUntil(() => _dispatcher.FormatLevel.Has(FormatLevels.Commands), TimeSpan.FromMinutes(1)));
            _dispatcher.Admission.ExpireAll();
        }

        foreach (Task call in calls)
        {
            GridException error = await Assert.ThrowsAsync<GridUnavailableException>(() => call);
            Assert.Contains("format level 2", error.Message, StringComparison.Ordinal);
        }
    }

    ValueTask<ClusterInfo> IClusterInfoSource.GetAsync() => new(new ClusterInfo(1, 65536, 1 << 26, "test"));

    async Task<FormatLevelRefusal?> IClusterInfoSource.RaiseFormatLevelAsync(int level)
    {
        if (level > _supportedLevel)
            return FormatLevelRefusal.Outdated(level, ["old:1"]);
        FormatLevelRefusal? refusal = Interlocked.Increment(ref _requests) <= _transientRefusals ? new("not yet", IsTransient: true) : await _raised.Task;
        if (refusal is null)
            _level = level;
        return refusal;
    }

    async ValueTask<PooledBuffer> IShardTransport.ExecuteAsync(int shard, PooledBuffer request)
    {
        Ticket ticket = new() { Bytes = new(TaskCreationOptions.RunContinuationsAsynchronously) };
        lock (_shard)
            _shard.Core.Execute(ticket, request, _shard.Now);
        byte[] reply = await ticket.Bytes.Task;
        PooledBuffer received = PooledBuffer.RentReceived(reply.Length);
        reply.CopyTo(received.WritableSpan);
        return received;
    }

    private Task<SetResult> SetAsync() => _calls.Set("k"u8, "v"u8, default, default, Token).AsTask();

    private Task<string> DeleteAsync(int formatLevel = 0, CallOptions options = default) => _calls.Command(
        "k"u8,
        new Operation { Kind = OperationKind.WriteCommand, Value = CommandRig.Encode("DEL", "k") },
        static (_, in result) => Encoding.UTF8.GetString(result.Value),
        null,
        options,
        Token,
        formatLevel).AsTask();
}

using System.Text;
using Grid.Client;
using Grid.Client.Contracts;
using Grid.Client.Hosting;
using Grid.Client.Pipelines;
using Grid.Client.Routes;
using Grid.Client.Routing;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Tests.Transport;
using Grid.Transport;
using Grid.Transport.Connections;
using Xunit;

namespace Grid.Tests.Client;

/// <summary>The client's direct reads, against a silo that answers only when a test tells it to.</summary>
public sealed class DirectReadTests : IAsyncDisposable
{
    private readonly StepQueue _work = new();
    private readonly VirtualTime _time = new();
    private readonly Queue<(int Id, byte[] Request)> _requests = new();
    private readonly FakeShard _shard;
    private readonly ScriptedSilo _silo;
    private readonly RequestConnection _connection;
    private readonly OperationDispatcher _dispatcher;
    private readonly GridClient _grid;
    private readonly IKeyspace _keyspace;

    public DirectReadTests()
    {
        FakeShard[] shards = [new(0, _time), new(1, _time)];
        _shard = shards[ShardOf("a")];
        Array.ForEach(shards, shard => shard.OwnerOf = step => shards[ShardOf(step.Key!)]);
        (DuplexPipe clientEnd, DuplexPipe siloEnd) = DuplexPipe.CreateInMemory(ScriptedSilo.Inline);
        _silo = new ScriptedSilo(siloEnd, _work, static (_, _, _) => Assert.Fail("Batches do not use this connection."))
        {
            HandleReads = (_, id, request) => _requests.Enqueue((id, request.ToArray())),
        };
        _ = _silo.RunAsync();
        _connection = new RequestConnection(clientEnd, _work, _time);
        _connection.Start();
        ImmediateShards transport = new(shards);
        SiloRoute route = new(Lanes.One, _ => _connection, bundles: null!);
        ShardRouter router = new(transport, new RouteTable { PrimaryRoutes = [route, route] });
        _dispatcher = new OperationDispatcher(new GridClientOptions(), router, transport, _time, _work, new Random(1));
        _grid = new GridClient(_dispatcher, new SimulatedCluster.FailingSerializer());
        _keyspace = _grid.GetKeyspace("k");
        Assert.True(Set("old").IsCompletedSuccessfully);
    }

    public ValueTask DisposeAsync() => _dispatcher.DisposeAsync();

    [Fact]
    public void The_layout_is_stable()
    {
        _ = _keyspace.GetManyAsync(["a"u8.ToArray(), "bc"u8.ToArray()]).AsTask();
        _ = _keyspace.ExistsAsync("a"u8).AsTask();
        _work.RunAll();
        Assert.Equal("0100000000000000" + "7F016B" + "010161" + "01026263" + "020161", Convert.ToHexString(_requests.Single().Request));
    }

    [Fact]
    public void A_served_read_needs_no_batch()
    {
        int batches = _shard.Executed.Batches;
        Task<byte[]?> read = Get();
        Answer("direct");
        Assert.Equal("direct", Text(read));
        Assert.Equal(batches, _shard.Executed.Batches);
    }

    [Fact]
    public void A_write_waits_for_an_earlier_read_and_follows_it_when_it_is_declined()
    {
        Task<byte[]?> read = Get();
        Task write = Set("new");
        Assert.False(write.IsCompleted);
        Answer(null);
        Assert.Equal("old", Text(read));
        Assert.True(write.IsCompletedSuccessfully);
    }

    [Theory]
    [InlineData(null)]
    [InlineData("old")]
    public void A_write_through_another_shard_stays_between_an_earlier_and_a_later_read(string? answer)
    {
        IKeyspace<string, string> strings = _grid.GetKeyspace<string, string>("k");
        GridBatch batch = new();
        batch.Set(strings, Enumerable.Range(0, 100).Select(static i => $"{i}").First(static key => ShardOf(key) != ShardOf("a")), "new");
        batch.Set(strings, "a", "new");
        (Task<byte[]?> before, Task write, Task<byte[]?> after) = (Get(), Run(batch.ExecuteAsync().AsTask()), Get());
        Assert.False(write.IsCompleted);

        Answer(answer);
        Assert.True(write.IsCompletedSuccessfully);
        Assert.Equal(["old", "new"], [Text(before), Text(after)]);
    }

    [Fact]
    public void A_read_after_a_pending_write_follows_it_and_later_reads_are_direct_again()
    {
        _ = _keyspace.SetAsync("a"u8, "new"u8).AsTask();
        Assert.Equal("new", Text(Get()));
        Assert.Empty(_requests);
        _ = Get();
        Assert.Single(_requests);
    }

    [Fact]
    public void A_read_does_not_return_an_older_value_than_an_earlier_read_that_was_declined()
    {
        (Task<byte[]?> first, Task<byte[]?> second) = (Get(), Get());
        _shard.Execute(new Operation { Kind = OperationKind.Set, Keyspace = "k"u8, Key = "a"u8, Value = "another client's"u8 });
        Answer(null);
        Answer("old");
        Assert.Equal(["another client's", "another client's"], [Text(first), Text(second)]);
    }

    [Fact]
    public void The_reads_of_a_lost_connection_are_sent_again_ahead_of_later_writes()
    {
        Task<byte[]?>[] reads = [Get(), Get(), Get()];
        Task write = Set("new");
        _connection.Close(new IOException("reset"));
        _work.RunAll();
        Assert.All(reads, static read => Assert.Equal("old", Text(read)));
        Assert.True(write.IsCompletedSuccessfully);
    }

    [Fact]
    public void A_corrupt_reply_counts_as_declined()
    {
        Task<byte[]?> read = Get();
        PooledBuffer reply = PooledBuffer.Rent(8);
        reply.Write([0, 1, 100]);
        _silo.Answer(_requests.Dequeue().Id, reply);
        _work.RunAll();
        Assert.Equal("old", Text(read));
    }

    [Fact]
    public void A_read_times_out_at_its_own_deadline()
    {
        Task<byte[]?> read = Get(new CallOptions { Timeout = TimeSpan.FromMilliseconds(40) });
        _time.AdvanceTo(_time.NowMs + 60);
        _work.RunAll();
        Assert.IsType<GridTimeoutException>(read.Exception?.InnerException);
        Answer("late");
        Assert.True(Set("new").IsCompletedSuccessfully);
    }

    [Fact]
    public async Task Disposing_the_client_fails_the_reads_in_flight()
    {
        Task<byte[]?> read = Get();
        await _dispatcher.DisposeAsync();
        _work.RunAll();
        Assert.IsType<GridUnavailableException>(read.Exception?.InnerException);
    }

    private static int ShardOf(string key) => ShardHash.Shard(Encoding.UTF8.GetBytes(key), 2);

    private static string Text(Task<byte[]?> read)
    {
        Assert.True(read.IsCompletedSuccessfully, $"{read.Status} {read.Exception}");
        return Encoding.UTF8.GetString(read.Result!);
    }

    private Task<byte[]?> Get(CallOptions options = default) => Run(_keyspace.GetAsync("a"u8, options).AsTask());

    private Task<SetResult> Set(string value) => Run(_keyspace.SetAsync("a"u8, Encoding.UTF8.GetBytes(value)).AsTask());

    private Task<T> Run<T>(Task<T> call)
    {
        _work.RunAll();
        return call;
    }

    /// <summary>Answers the oldest request, which has one read, with a value, or declines it.</summary>
    private void Answer(string? value)
    {
        PooledBuffer reply = PooledBuffer.Rent(64);
        OperationResult result = value is null
            ? new OperationResult { Status = DirectReadReader.Declined }
            : new OperationResult { HasValue = true, Value = Encoding.UTF8.GetBytes(value), Version = 1 };
        result.Write(reply);
        _silo.Answer(_requests.Dequeue().Id, reply);
        _work.RunAll();
    }

    /// <summary>Executes batches immediately.</summary>
    private sealed class ImmediateShards(FakeShard[] shards) : IShardTransport, IClusterInfoSource
    {
        public ValueTask<ClusterInfo> GetAsync() => new(new ClusterInfo(shards.Length, GridLimits.KeyBytesMax, GridLimits.ValueBytesMax, "fake"));

        public ValueTask<PooledBuffer> ExecuteAsync(int shard, PooledBuffer request)
        {
            PooledBuffer? reply = null;
            shards[shard].Handle(request.Span.ToArray(), 0, answer => reply = answer);
            return new(reply!.HandOver());
        }
    }
}

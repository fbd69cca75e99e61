using System.Buffers;
using Grid.Client;
using Grid.Client.Contracts;
using Grid.Client.Hosting;
using Grid.Client.Pipelines;
using Grid.Client.Routes;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Tests.Transport;
using Grid.Transport;
using Grid.Transport.Connections;
using Xunit;

namespace Grid.Tests.Client;

/// <summary>The cost of an operation on a direct connection, without clocks: allocated bytes, thread switches and writes.</summary>
[Collection(Exclusive.Name)]
public sealed class CallCostTests
{
    private const int Shards = 64;
    private const int Outstanding = 256;

    private static readonly byte[] Value = new byte[100];

    private readonly StepQueue _work = new();
    private readonly ArrayBufferWriter<byte> _value = new(1 << 20);
    private readonly ValueTask<bool>[] _gets = new ValueTask<bool>[Outstanding];
    private readonly byte[][] _keys = [.. Enumerable.Range(0, Outstanding).Select(static i => BitConverter.GetBytes(i * 7919L))];
    private readonly ScriptedSilo _silo;
    private readonly IKeyspace _keyspace;

    public CallCostTests()
    {
        VirtualTime time = new();
        (DuplexPipe clientEnd, DuplexPipe siloEnd) = DuplexPipe.CreateInMemory(ScriptedSilo.Inline);
        _silo = new ScriptedSilo(siloEnd, _work, static (silo, id, request) => silo.Answer(id, ReplyTo(request)));
        _ = _silo.RunAsync();
        RequestConnection connection = new(clientEnd, _work, time);
        connection.Start();
        ShardRouter router = new(new NoCalls(), new RouteTable { Routes = [.. Enumerable.Repeat(connection, Shards)] });
        OperationDispatcher dispatcher = new(new GridClientOptions(), router, new NoCalls(), time, _work, new Random(1));
        _keyspace = new GridClient(dispatcher, new SimulatedCluster.FailingSerializer()).GetKeyspace("k");

        // The client learns the shard count and the epoch of each shard.
        Round();
        Round();
    }

    [Fact]
    public void Calls_that_start_together_share_one_write_and_hardly_allocate()
    {
        (int queued, int reads) = (_work.Queued, _silo.Reads);
        Round();

        // The first call is alone when it starts, and is sent inline.
        Assert.Equal(2, _silo.Reads - reads);

        // One item sends, and one helps to resume the callers.
        Assert.InRange(_work.Queued - queued, 1, 2);
        Assert.InRange(Allocations.Least(Round) / Outstanding, 0, 40);
    }

    [Fact]
    public void A_single_call_needs_no_other_thread()
    {
        int queued = _work.Queued;
        Assert.True(_keyspace.GetAsync(_keys[0], _value).AsTask().IsCompletedSuccessfully);
        Assert.Equal(queued, _work.Queued);
    }

    /// <summary>Starts 256 gets and completes them.</summary>
    private void Round()
    {
        _value.ResetWrittenCount();

        // The silo's reply to the first call waits for the end of the scope, as if it were on the network.
        using (FlushScope.Begin())
        {
            for (int i = 0; i < _gets.Length; i++)
                _gets[i] = _keyspace.GetAsync(_keys[i], _value);
        }

        _work.RunAll();
        foreach (ValueTask<bool> get in _gets)
            Assert.True(get.Result);
    }

    /// <summary>Answers the first batch of a shard with its epoch, and later ones with a value for each operation.</summary>
    private static PooledBuffer ReplyTo(ReadOnlySpan<byte> request)
    {
        if (RequestHeader.Read(request, out int operations).Epoch == 0)
            return ReplyHeader.Refusal(BatchStatus.EpochChanged, 1, "");
        PooledBuffer reply = PooledBuffer.Rent(ReplyHeader.Length + (operations * 128));
        new ReplyHeader(BatchStatus.Ok, 1, 0, operations).Write(reply);
        for (int i = 0; i < operations; i++)
            new OperationResult { HasValue = true, Value = Value, Version = 1 }.Write(reply);
        return reply;
    }

    private sealed class NoCalls : IShardTransport, IClusterInfoSource
    {
        public ValueTask<PooledBuffer> ExecuteAsync(int shard, PooledBuffer request) => throw new InvalidOperationException("Unexpected grain call.");

        public ValueTask<ClusterInfo> GetAsync() => new(new ClusterInfo(Shards, GridLimits.KeyBytesMax, GridLimits.ValueBytesMax, "fake"));
    }
}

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
using Grid.Transport.Frames;
using Xunit;

namespace Grid.Tests.Client;

/// <summary>Tests when the client resends a batch whose upload takes 3.3 s. The silo answers parts and inquiries, but no batch.</summary>
public sealed class ResendTests : IClusterInfoSource, IShardTransport, IAsyncDisposable
{
    private const int PartMs = 100;
    private const int ValueBytes = 2 << 20;

    private readonly VirtualTime _time = new();
    private readonly StepQueue _work = new();
    private readonly Queue<(int Id, byte[] Payload)> _frames = new();
    private readonly List<long> _placeholders = [];
    private readonly ScriptedSilo _silo;
    private readonly RequestConnection _connection;
    private readonly GridClient _client;
    private BatchStatus _answer = BatchStatus.Indeterminate;
    private int _uploads;
    private int _inquiries;
    private int _unroutedUploads;

    public ResendTests()
    {
        (DuplexPipe clientEnd, DuplexPipe siloEnd) = DuplexPipe.CreateInMemory(ScriptedSilo.Inline);
        _silo = new ScriptedSilo(siloEnd, _work, (_, id, payload) => _frames.Enqueue((id, payload.ToArray())));
        _ = _silo.RunAsync();
        _connection = new RequestConnection(clientEnd, _work, _time);
        _connection.Start();
        ShardRouter router = new(this, new RouteTable { Routes = [_connection] });
        OperationDispatcher dispatcher = new(new GridClientOptions(), router, this, _time, _work, new Random(1));
        _client = new GridClient(dispatcher, new SimulatedCluster.FailingSerializer());
        Set(TimeSpan.FromMinutes(1));
    }

    [Theory]
    [InlineData(BatchStatus.Indeterminate, 1)]
    [InlineData(BatchStatus.Overloaded, 1)]
    [InlineData(BatchStatus.ResendFrom, 2)]
    [InlineData(BatchStatus.EpochChanged, 2)]
    public void The_payload_is_resent_only_if_the_shard_lacks_it(BatchStatus answer, int uploads)
    {
        _answer = answer;
        Run(ms: 9000);
        Assert.Equal(uploads, _uploads);
        Assert.NotEqual(0, _inquiries);
    }

    [Fact]
    public void A_queued_batch_whose_caller_has_timed_out_only_consumes_its_number()
    {
        Set(TimeSpan.FromSeconds(1));
        Run(ms: 9000);
        Assert.Equal(1, _uploads);
        Assert.Equal([2], _placeholders);
    }

    [Theory]
    [InlineData(500)]
    [InlineData(2500)]
    public void A_batch_is_resent_once_after_its_connection_closes(int closeAtMs)
    {
        Run(closeAtMs);
        _connection.Close(new IOException("reset"));
        _frames.Clear();
        Run(ms: 9000);
        Assert.Equal(1, _unroutedUploads);
    }

    public ValueTask DisposeAsync() => _client.DisposeAsync();

    ValueTask<ClusterInfo> IClusterInfoSource.GetAsync() => new(new ClusterInfo(1, 1, 1, "test"));

    ValueTask<PooledBuffer> IShardTransport.ExecuteAsync(int shard, PooledBuffer request)
    {
        _unroutedUploads += request.Length / ValueBytes;
        return new(new TaskCompletionSource<PooledBuffer>().Task);
    }

    private void Set(TimeSpan timeout)
    {
        _client.GetKeyspace("files").SetAsync("key"u8, new byte[ValueBytes], options: new() { Timeout = timeout }).AsTask().Ignore();
        _work.RunAll();
    }

    private void Run(int ms)
    {
        for (int elapsed = 0; elapsed < ms; elapsed += PartMs)
        {
            _time.AdvanceTo(_time.NowMs + PartMs);
            if (_frames.TryDequeue(out (int Id, byte[] Payload) frame))
                Receive(frame.Id, frame.Payload);
            _work.RunAll();
        }
    }

    private void Receive(int id, byte[] payload)
    {
        if (payload.Length == sizeof(int))
            _uploads++;
        else if (payload.Length == RequestHeader.Length)
            ReceiveEmpty(id, RequestHeader.Read(payload, out _));
        else
            _silo.Answer(id, Frame.Copy([]));
    }

    private void ReceiveEmpty(int id, in RequestHeader header)
    {
        if (header.Epoch == 0)
        {
            _silo.Answer(id, ReplyHeader.Refusal(BatchStatus.EpochChanged, 1, ""));
        }
        else if (header.Number == 0)
        {
            _inquiries++;
            _silo.Answer(id, ReplyHeader.Refusal(_answer, 2, ""));
        }
        else
        {
            _placeholders.Add(header.Number);
        }
    }
}

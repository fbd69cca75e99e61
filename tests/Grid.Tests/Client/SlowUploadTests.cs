using Grid.Client;
using Grid.Client.Contracts;
using Grid.Client.Hosting;
using Grid.Client.Pipelines;
using Grid.Client.Routes;
using Grid.Formats.Buffers;
using Grid.Tests.Transport;
using Grid.Transport;
using Grid.Transport.Connections;
using Grid.Transport.Frames;
using Xunit;

namespace Grid.Tests.Client;

/// <summary>Tests when the client resends a batch whose upload takes 3.3 s. The silo acknowledges its parts, but never replies.</summary>
public sealed class SlowUploadTests : IClusterInfoSource, IShardTransport, IAsyncDisposable
{
    private const int PartMs = 100;

    private readonly VirtualTime _time = new();
    private readonly StepQueue _work = new();
    private readonly Queue<int> _parts = new();
    private readonly ScriptedSilo _silo;
    private readonly RequestConnection _connection;
    private readonly GridClient _client;
    private int _unroutedSends;

    public SlowUploadTests()
    {
        (DuplexPipe clientEnd, DuplexPipe siloEnd) = DuplexPipe.CreateInMemory(ScriptedSilo.Inline);
        _silo = new ScriptedSilo(siloEnd, _work, (_, id, part) =>
        {
            if (part.Length > sizeof(int))
                _parts.Enqueue(id);
        });
        _ = _silo.RunAsync();
        _connection = new RequestConnection(clientEnd, _work, _time) { AcceptsParts = true };
        _connection.Start();
        ShardRouter router = new(this, new RouteTable { Routes = [_connection] });
        OperationDispatcher dispatcher = new(new GridClientOptions(), router, this, _time, _work, new Random(1));
        _client = new GridClient(dispatcher, new SimulatedCluster.FailingSerializer());
        _client.GetKeyspace("files").SetAsync("key"u8, new byte[2 << 20]).AsTask().Ignore();
        _work.RunAll();
    }

    [Fact]
    public void The_wait_for_the_reply_begins_when_the_upload_ends()
    {
        Run(ms: 4000);
        Assert.Empty(_parts);
        Run(ms: 600);
        Assert.NotEmpty(_parts);
    }

    [Theory]
    [InlineData(500)]
    [InlineData(2500)]
    public void Resends_continue_after_the_connection_closes_during_the_upload(int closeAtMs)
    {
        Run(closeAtMs);
        _connection.Close(new IOException("reset"));
        _parts.Clear();
        Run(ms: 1600);
        Assert.Equal(2, _unroutedSends);
    }

    public ValueTask DisposeAsync() => _client.DisposeAsync();

    ValueTask<ClusterInfo> IClusterInfoSource.GetAsync() => new(new ClusterInfo(1, 1, 1, "test"));

    ValueTask<PooledBuffer> IShardTransport.ExecuteAsync(int shard, PooledBuffer request)
    {
        _unroutedSends++;
        return new(new TaskCompletionSource<PooledBuffer>().Task);
    }

    private void Run(int ms)
    {
        for (int elapsed = 0; elapsed < ms; elapsed += PartMs)
        {
            _time.AdvanceTo(_time.NowMs + PartMs);
            if (_parts.TryDequeue(out int id))
                _silo.Answer(id, Frame.Copy([]));
            _work.RunAll();
        }
    }
}

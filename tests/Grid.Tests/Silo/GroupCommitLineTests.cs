using System.Diagnostics.Metrics;
using System.IO.Pipelines;
using Grid.Formats.Buffers;
using Grid.Formats.Links;
using Grid.Node.Pairs;
using Grid.Node.Primaries;
using Grid.Node.Telemetry;
using Grid.Replication.Pairs;
using Grid.Tests.Streams;
using Grid.Transport;
using Grid.Transport.Connections;
using Grid.Transport.Frames;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Tests which calls of real lines make a lane wait. The clock is stopped, so only the end of a call can end the wait.</summary>
public sealed class GroupCommitLineTests : IDisposable
{
    private readonly ServiceProvider _services = new ServiceCollection().AddMetrics().BuildServiceProvider();
    private readonly TaskCompletionSource _sent = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Peer _first = new();
    private readonly PairSender _sender;

    public GroupCommitLineTests() => _sender = new PairSender(
        (silo, _) => silo == "first" ? _first : new Peer(),
        Lanes.One,
        new LocalShards(),
        new ReplicationInstruments(_services.GetRequiredService<IMeterFactory>()),
        new FakeTimeProvider(),
        ThreadPoolWorkQueue.Instance,
        NullLogger<PairSender>.Instance);

    private static CancellationToken Ending => TestContext.Current.CancellationToken;

    public void Dispose()
    {
        _sender.Dispose();
        _services.Dispose();
    }

    [Theory]
    [InlineData(LinkItemKind.Mutations, GroupCommit.MinItems - 1)]
    [InlineData(LinkItemKind.Heartbeat, GroupCommit.MinItems)]
    public void Nothing_waits_while_one_silo_has_no_group(LinkItemKind kind, int items)
    {
        Call("first", LinkItemKind.Mutations, GroupCommit.MinItems);
        Call("second", kind, items);

        Assert.False(MustWait());
    }

    [Theory]
    [InlineData(FrameKind.Reply)]
    [InlineData(FrameKind.Fault)]
    public async Task The_first_call_that_ends_releases_the_next_group(FrameKind outcome)
    {
        Call("first", LinkItemKind.Mutations, GroupCommit.MinItems);
        Call("second", LinkItemKind.Mutations, GroupCommit.MinItems);
        Assert.True(MustWait());

        await _first.EndCallAsync(outcome);

        await _sent.Task.WaitAsync(TimeSpan.FromMinutes(2), Ending);
    }

    private bool MustWait()
    {
        _sender.FlushOf(0).Group.Join(_sent.SetResult);
        _sender.FlushOf(0).Flush();
        return !_sent.Task.IsCompleted;
    }

    private void Call(string silo, LinkItemKind kind, int items)
    {
        for (int shard = 0; shard < items; shard++)
            _ = _sender.Open(silo, shard, static reason => Assert.Fail(reason)).SendAsync(QueueBench.Item((byte)kind));
        _sender.FlushOf(0).Flush();
    }

    private sealed class Peer : IPairPeer
    {
        /// <summary>The size of a response without refusals or acknowledgements.</summary>
        private const int ResponseBytes = 2;

        private readonly RequestConnection _connection;
        private readonly DuplexPipe _far;

        public Peer()
        {
            (DuplexPipe near, _far) = DuplexPipe.CreateInMemory(new PipeOptions(useSynchronizationContext: false));
            _connection = new RequestConnection(near, ThreadPoolWorkQueue.Instance, new FakeTimeProvider());
            _connection.Start();
        }

        public RequestConnection FindConnection() => _connection;

        public Task<PairResults> CallAsync(List<(PairLink Link, PooledBuffer Item)> items) => throw new NotSupportedException();

        public async Task EndCallAsync(FrameKind outcome)
        {
            byte[] frame = new byte[Frame.HeaderBytes + ResponseBytes];
            Frame.WriteHeader(frame, outcome, id: 0, ResponseBytes);
            await _far.Output.WriteAsync(frame, Ending);
        }
    }
}

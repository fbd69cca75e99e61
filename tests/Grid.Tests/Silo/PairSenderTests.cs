using System.Diagnostics.Metrics;
using System.Net;
using System.Reflection;
using System.Threading.Channels;
using Grid.Client.Contracts;
using Grid.Formats.Buffers;
using Grid.Node.Pairs;
using Grid.Node.Primaries;
using Grid.Node.Telemetry;
using Grid.Replication.Pairs;
using Grid.Silo.CommandStream;
using Grid.Silo.Contracts;
using Grid.Silo.Pairs;
using Grid.Silo.Services;
using Grid.Tests.Streams;
using Grid.Transport;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Orleans.Streams;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Tests sending items to replicas on another silo, whose replies the test controls.</summary>
public sealed class PairSenderTests : IDisposable
{
    private static readonly TimeSpan Limit = TimeSpan.FromMinutes(2);
    private static readonly string Other = SiloAddress.New(IPAddress.Loopback, 2, 1).ToParsableString();

    private readonly ServiceProvider _services = new ServiceCollection().AddMetrics().BuildServiceProvider();
    private readonly LocalShards _shards = new();
    private readonly OtherSilo _silo = new();
    private readonly FakeTimeProvider _time = new();
    private readonly PairFlush _flush;
    private readonly PairConnections _connections;
    private readonly PairSender _sender;

    public PairSenderTests()
    {
        _time.Advance(TimeSpan.FromSeconds(1));
        _connections = PairPeers.Connections(_services, new FakeMembership());
        _sender = new PairSender(
            new SiloPeers(_services, _silo, _connections).Reach,
            Lanes.One,
            _shards,
            new ReplicationInstruments(_services.GetRequiredService<IMeterFactory>()),
            new RealTimers(_time),
            ThreadPoolWorkQueue.Instance,
            NullLogger<PairSender>.Instance);
        _flush = _sender.FlushOf(0);
    }

    private static CancellationToken Ending => TestContext.Current.CancellationToken;

    public void Dispose()
    {
        _sender.Dispose();
        _connections.Dispose();
        _services.Dispose();
    }

    [Fact]
    public async Task Replies_reach_the_primaries_under_the_name_of_the_other_silo()
    {
        using HostRig primary = new(shard: 3);
        _shards.Add(primary.Host);
        PooledBuffer item = QueueBench.Item(1);
        CommandLink link = _sender.Open(Other, 3, static reason => Assert.Fail(reason));
        await Send(link, item);

        (BatchBundle items, TaskCompletionSource<PairAnswer> answer) = await _silo.NextAsync();
        Assert.Equal((1, 3), (items.Count, items[0].Place));
        AcknowledgeCall reported = new(3, "", Guid.NewGuid(), 1, 2, 3, 4, 5, 6);
        answer.SetResult(new PairAnswer([reported], []));

        // A second call shows that the first one has completed.
        _ = Send(link, QueueBench.Item(2));
        (_, answer) = await _silo.NextAsync();
        Assert.Equal((reported with { Silo = Other }).ToAcknowledgement(), primary.LastAcknowledgement);
        Assert.True(QueueBench.IsReturned(item));
        answer.SetResult(new PairAnswer([], []));
    }

    [Fact]
    public async Task Only_the_attach_that_has_handed_off_uses_the_shared_link()
    {
        CommandSubscribers none = CommandSubscribersTests.Create(new());
        ReplicaStreams streams = new(3, new NoStreams(), null!, _sender, speeds: null!, none, static (_, _, reason) => Assert.Fail(reason));
        Assert.Null(streams.FindPairLink(Other, attach: 2));

        streams.UseSharedLink(Other, attach: 2);

        await streams.SendAsync(Other, QueueBench.Item(1));
        Assert.Null(streams.FindPairLink(Other, attach: 1));
        Assert.NotNull(streams.FindPairLink(Other, attach: 2));
    }

    /// <summary>A bundle executes in turns of many shards, and must result in one call.</summary>
    [Fact]
    public async Task Items_from_consecutive_turns_share_one_call()
    {
        CommandLink[] links = [.. Enumerable.Range(0, 3).Select(shard => _sender.Open(Other, shard, static reason => Assert.Fail(reason)))];
        foreach (CommandLink _ in links)
            _flush.ExpectTurn();
        foreach (CommandLink link in links)
        {
            Assert.Equal(0, _silo.Waiting);
            _ = link.SendAsync(QueueBench.Item(1));
            _flush.Flush();
            _flush.EndTurn();
        }

        (BatchBundle items, TaskCompletionSource<PairAnswer> answer) = await _silo.NextAsync();
        Assert.Equal(3, items.Count);

        // Answer this call last. Its continuation looks for more items to send and may restart the wait for a turn.
        CommandLink another = _sender.Open(SiloAddress.New(IPAddress.Loopback, 3, 1).ToParsableString(), 0, static reason => Assert.Fail(reason));
        _flush.ExpectTurn();
        _ = another.SendAsync(QueueBench.Item(1));
        _flush.Flush();
        _time.Advance(TimeSpan.FromMilliseconds(1));
        _flush.Flush();
        (items, TaskCompletionSource<PairAnswer> late) = await _silo.NextAsync();
        Assert.Equal(1, items.Count);
        late.SetResult(new PairAnswer([], []));
        answer.SetResult(new PairAnswer([], []));
        _flush.EndTurn();
    }

    [Fact]
    public async Task Only_a_link_without_a_replica_is_notified()
    {
        TaskCompletionSource<string> refused = new(TaskCreationOptions.RunContinuationsAsynchronously);
        CommandLink link = _sender.Open(Other, 1, refused.SetResult);
        CommandLink other = _sender.Open(Other, 2, static reason => Assert.Fail(reason));
        _ = Send(link, QueueBench.Item(1));
        (_, TaskCompletionSource<PairAnswer> answer) = await _silo.NextAsync();
        _ = Send(other, QueueBench.Item(1));
        answer.SetResult(new PairAnswer([], [1]));
        Assert.Contains(Other, await refused.Task.WaitAsync(Limit, Ending), StringComparison.Ordinal);
        (_, answer) = await _silo.NextAsync();
        answer.SetResult(new PairAnswer([], []));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_call_is_retried_after_any_failure(bool isInternalError)
    {
        CommandLink link = _sender.Open(Other, 1, static reason => Assert.Fail(reason));
        _ = Send(link, QueueBench.Item(7));
        for (int i = 0; i < 3; i++)
        {
            (BatchBundle failing, TaskCompletionSource<PairAnswer> none) = await _silo.NextAsync();
            Assert.Equal(7, failing[0].Blob.Span[0]);
            none.SetException(isInternalError ? new InvalidCastException("a defect") : new TimeoutException("slow"));
        }

        (_, TaskCompletionSource<PairAnswer> answer) = await _silo.NextAsync();
        answer.SetResult(new PairAnswer([], []));
    }

    [Fact]
    public async Task A_sender_over_the_limit_waits_for_delivery_or_the_end_of_the_link()
    {
        int size = (int)new PairBounds().LinkBytesMax + 1;
        CommandLink first = _sender.Open(Other, 1, static reason => Assert.Fail(reason)), second = _sender.Open(Other, 2, static reason => Assert.Fail(reason));
        Task arrives = Send(first, QueueBench.Item(1, size));
        (_, TaskCompletionSource<PairAnswer> answer) = await _silo.NextAsync();
        Task ends = Send(second, QueueBench.Item(1, size));
        Assert.False(arrives.IsCompleted || ends.IsCompleted);
        answer.SetResult(new PairAnswer([], []));
        await arrives.WaitAsync(Limit, Ending);
        _sender.Close(second);
        await ends.WaitAsync(Limit, Ending);
    }

    /// <summary>Sends an item as a primary does in a turn with a single item.</summary>
    private static Task Send(CommandLink link, PooledBuffer item)
    {
        Task sending = link.SendAsync(item);
        link.Line.Flush();
        return sending;
    }

    /// <summary>A silo that supports only replication calls.</summary>
    internal sealed class OtherSilo : IGridSiloServiceClient
    {
        private readonly Channel<(BatchBundle Items, TaskCompletionSource<PairAnswer> Answer)> _calls = Channel.CreateUnbounded<(BatchBundle, TaskCompletionSource<PairAnswer>)>();

        /// <summary>The number of received calls that the test has not read.</summary>
        public int Waiting => _calls.Reader.Count;

        public Task<(BatchBundle Items, TaskCompletionSource<PairAnswer> Answer)> NextAsync() => _calls.Reader.ReadAsync(Ending).AsTask().WaitAsync(Limit, Ending);

        public IGridSiloService At(SiloAddress silo)
        {
            IGridSiloService service = DispatchProxy.Create<IGridSiloService, ReplicationOnly>();
            ((ReplicationOnly)(object)service).Replicate = items =>
            {
                TaskCompletionSource<PairAnswer> answer = new(TaskCreationOptions.RunContinuationsAsynchronously);
                Assert.True(_calls.Writer.TryWrite(((BatchBundle)items, answer)));
                return new ValueTask<PairAnswer>(answer.Task);
            };
            return service;
        }
    }

    /// <summary>Forwards a single method.</summary>
    public class ReplicationOnly : DispatchProxy
    {
        /// <summary>Handles the items.</summary>
        public Func<object, object>? Replicate { get; set; }

        /// <inheritdoc/>
        protected override object? Invoke(MethodInfo? targetMethod, object?[]? args) =>
            targetMethod?.Name == nameof(IGridSiloService.ReplicateAsync) ? Replicate!(args![0]!) : throw new NotSupportedException(targetMethod?.Name);
    }

    private sealed class NoStreams : IStreamProvider
    {
        public string Name => "none";

        public bool IsRewindable => false;

        public IAsyncStream<T> GetStream<T>(StreamId streamId) => null!;
    }
}

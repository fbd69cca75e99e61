using System.Diagnostics.Metrics;
using System.IO.Pipelines;
using Grid.Client.Contracts;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Node.Copies;
using Grid.Node.Pairs;
using Grid.Node.Primaries;
using Grid.Node.Telemetry;
using Grid.Replication.Links;
using Grid.Replication.Time;
using Grid.Silo;
using Grid.Silo.Contracts;
using Grid.Silo.FullSync;
using Grid.Silo.Pairs;
using Grid.Streams.Queues;
using Grid.Tests.Streams;
using Grid.Transport;
using Grid.Transport.Connections;
using Grid.Transport.Frames;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Tests the replication connection between silos, using one silo's client end and the other's listener.</summary>
public sealed class PairConnectionTests : IDisposable
{
    private static readonly TimeSpan Limit = TimeSpan.FromMinutes(2);
    private static readonly FakeSilo There = new(2);
    private static readonly string Other = There.SiloAddress.ToParsableString();

    private readonly PairPeers _peers = new();
    private readonly FakeMembership _members = new();
    private readonly ServiceProvider _services;
    private readonly PairSenderTests.OtherSilo _silo = new();
    private readonly PairConnections _connections;
    private readonly PairSender _sender;
    private readonly Inbox _inbox = new();
    private readonly PairEnd _far;
    private readonly FakeTimeProvider _routeTime = new();
    private readonly LinkSpeeds _speeds;

    public PairConnectionTests()
    {
        _services = new ServiceCollection().AddMetrics().AddKeyedSingleton<IConnectionFactory>("silos", _peers).BuildServiceProvider();
        _members.Set(new FakeSilo().SiloAddress, SiloStatus.Active);
        _members.Set(There.SiloAddress, SiloStatus.Active);
        _connections = PairPeers.Connections(_services, _members);
        LocalShards shards = new();
        _sender = new PairSender(
            new SiloPeers(_services, _silo, _connections).Reach,
            Lanes.One,
            shards,
            new ReplicationInstruments(_services.GetRequiredService<IMeterFactory>()),
            TimeProvider.System,
            ThreadPoolWorkQueue.Instance,
            NullLogger<PairSender>.Instance);

        _speeds = new LinkSpeeds(threads: 2, _routeTime);
        _far = new PairEnd(There, _members, _inbox);
        _peers.Port = _far.AcceptAsync;
    }

    private static CancellationToken Ending => TestContext.Current.CancellationToken;

    public void Dispose()
    {
        _sender.Dispose();
        _connections.Dispose();
        _far.Dispose();
        _services.Dispose();
    }

    [Fact]
    public async Task Items_use_a_connection_after_the_first_response_and_calls_after_it_is_cut()
    {
        TaskCompletionSource<string> first = new(TaskCreationOptions.RunContinuationsAsynchronously);
        CommandLink link = _sender.Open(Other, 1, first.SetResult);
        Send(link);
        (_, TaskCompletionSource<PairAnswer> answer) = await _silo.NextAsync();
        Assert.Null(_connections.Find(Other));
        answer.SetResult(new PairAnswer([], [1]));
        await first.Task.WaitAsync(Limit, Ending);
        await ConnectAsync();

        // The other silo has no copy, and its listener reports that.
        TaskCompletionSource<string> refused = new(TaskCreationOptions.RunContinuationsAsynchronously);
        CommandLink second = _sender.Open(Other, 2, refused.SetResult);
        Send(second);
        Assert.Contains(Other, await refused.Task.WaitAsync(Limit, Ending), StringComparison.Ordinal);

        RequestConnection connection = _connections.Find(Other)!;
        _peers.Cut();
        await connection.Ended.WaitAsync(Limit, Ending);
        Send(link);
        (BatchBundle items, answer) = await _silo.NextAsync();
        Assert.Equal((1, 0L), (items[0].Place, items.Ticket));
        answer.SetResult(new PairAnswer([], []));
    }

    [Fact]
    public async Task Items_in_flight_are_resent_as_a_call_when_the_connection_ends()
    {
        _peers.Port = context => ReadFirstRequestAsync(context.Transport);
        await ConnectAsync();
        CommandLink link = _sender.Open(Other, 5, static reason => Assert.Fail(reason));
        Send(link);
        (BatchBundle items, TaskCompletionSource<PairAnswer> answer) = await _silo.NextAsync();
        Assert.Equal((1, 5), (items.Count, items[0].Place));
        answer.SetResult(new PairAnswer([], []));
    }

    [Theory]
    [InlineData(GridConstants.SnapshotStreams)]
    [InlineData(GridConstants.CommandStreams)]
    public async Task Stream_items_reach_the_provider_of_their_replicas_silo_on_a_connection_of_their_own(string name)
    {
        await _connections.ForStreams(Other, name)!.Attempt;
        DirectRoute route = RouteOf(StreamOf(name));

        Assert.DoesNotContain(false, await Task.WhenAll(route(Item(1, 300_000)), route(Item(2, 10))).WaitAsync(Limit, Ending));
        Assert.Equal([(StreamOf(name), 1, 300_000), (StreamOf(name), 2, 10)], _inbox.Items);
        Assert.NotSame(_connections.Find(Other), _connections.ForStreams(Other, name)!.Current);
        Assert.False(await RouteOf(StreamOf(name))(Item(Inbox.Undeliverable, 10)));

        // Nothing may overtake an item that does not fit in a frame.
        Assert.DoesNotContain(true, await Task.WhenAll(route(Item(4, Frame.MaxRequestBytes)), route(Item(5, 10))).WaitAsync(Limit, Ending));
        Assert.Equal(2, _inbox.Items.Count);
    }

    [Theory]
    [InlineData(0.4, true)]
    [InlineData(4, false)]
    public async Task A_links_speed_excludes_the_time_that_the_subscriber_takes(double transferMs, bool isFast)
    {
        TimeSpan processing = TimeSpan.FromMilliseconds(50);
        _inbox.OnItem = () =>
        {
            _far.StreamTime.Advance(processing);
            _routeTime.Advance(processing + TimeSpan.FromMilliseconds(transferMs));
        };
        await _connections.ForStreams(Other, GridConstants.SnapshotStreams)!.Attempt;

        Assert.True(await RouteOf(StreamOf(GridConstants.SnapshotStreams))(Item(1, 500_000)).WaitAsync(Limit, Ending));

        Assert.Equal(isFast, _speeds.IsFast(Other));
    }

    [Fact]
    public async Task A_stream_waits_for_a_slow_handshake_but_not_forever()
    {
        TaskCompletionSource accepting = new(TaskCreationOptions.RunContinuationsAsynchronously);
        _peers.Port = async context =>
        {
            await accepting.Task;
            await _far.AcceptAsync(context);
        };

        Task<bool> early = RouteOf(StreamOf(GridConstants.CommandStreams))(Item(1, 10));
        _routeTime.Advance(TimeSpan.FromSeconds(3));
        Task<bool> late = RouteOf(StreamOf(GridConstants.SnapshotStreams))(Item(2, 10));
        _routeTime.Advance(TimeSpan.FromSeconds(3));
        Assert.False(await early.WaitAsync(Limit, Ending));
        accepting.SetResult();

        Assert.True(await late.WaitAsync(Limit, Ending));
    }

    [Fact]
    public void The_layout_of_a_stream_id_is_stable() =>
        Assert.Equal("026162" + "0163", Convert.ToHexString(StreamFrames.WriteId(StreamId.Create("ab", "c"))));

    [Theory]
    [InlineData(Handshake.CurrentVersion + 1, 2, 1)]
    [InlineData(1, 2, 1)]
    [InlineData(Handshake.CurrentVersion, 3, 1)]
    [InlineData(Handshake.CurrentVersion, 2, 4)]
    [InlineData(Handshake.CurrentVersion, 2, 0)]
    public async Task Other_versions_another_silo_the_dead_and_clients_are_refused(byte version, int to, int from)
    {
        _members.Set(new FakeSilo(4).SiloAddress, SiloStatus.Dead);
        string text = new FakeSilo(to).SiloAddress.ToParsableString() + (from == 0 ? "" : " " + new FakeSilo(from).SiloAddress.ToParsableString());
        ConnectionContext connection = await _peers.ConnectAsync(There.SiloAddress.Endpoint, Ending);
        await connection.Transport.Output.WriteAsync(new Handshake(version, IsRejected: false, text).ToBytes(), Ending);
        Handshake answer = await Handshake.ReadAsync(connection.Transport.Input, Ending);
        Assert.True(answer.IsRejected);
        Assert.NotEmpty(answer.Text);
        Assert.True((await connection.Transport.Input.ReadAsync(Ending)).IsCompleted);
    }

    [Fact]
    public async Task Forwarded_batches_use_it_too()
    {
        await ConnectAsync();
        PooledBuffer reply = await SendBatch().WaitAsync(Limit, Ending);
        Assert.Equal(BatchStatus.Malformed, ReplyHeader.Read(reply.Span).Status);
    }

    /// <summary>The replying thread may hold something that the continuation needs, such as a copy's lock.</summary>
    [Fact]
    public async Task Continuations_do_not_run_on_the_replying_thread()
    {
        int answering = 0;
        TaskCompletionSource waits = new(TaskCreationOptions.RunContinuationsAsynchronously);
        _peers.Port = async context =>
        {
            await ReadFirstRequestAsync(context.Transport);
            byte[] answer = new byte[Frame.HeaderBytes];
            Frame.WriteHeader(answer, FrameKind.Fault, 0, 0);
            await waits.Task;
            Volatile.Write(ref answering, Environment.CurrentManagedThreadId);
            ValueTask<FlushResult> written = context.Transport.Output.WriteAsync(answer, Ending);
            Volatile.Write(ref answering, 0);
            await written;
        };
        await ConnectAsync();
        Task<PooledBuffer> reply = SendBatch();
        TaskCompletionSource<bool> isOnHisStack = new(TaskCreationOptions.RunContinuationsAsynchronously);
        reply.GetAwaiter().UnsafeOnCompleted(() => isOnHisStack.SetResult(Volatile.Read(ref answering) == Environment.CurrentManagedThreadId));
        waits.SetResult();
        Assert.False(await isOnHisStack.Task.WaitAsync(Limit, Ending));
    }

    [Fact]
    public async Task There_is_none_to_a_silo_that_is_not_alive()
    {
        _members.Set(There.SiloAddress, SiloStatus.Dead);
        await _connections.Want(Other).WaitAsync(Limit, Ending);
        Assert.Equal((0, null), (_peers.Tries, _connections.Find(Other)));
    }

    [Fact]
    public void A_response_round_trips_and_a_corrupt_one_is_rejected()
    {
        AcknowledgeCall reported = new(4095, "", Guid.NewGuid(), 1, long.MaxValue, 3, 4, 5, -6) { PersistedBefore = 7, Memory = 2 };
        PairResults answer = new();
        answer.AddAbsent(9);
        PairFrames.ReadAnswer(PairCodec.WriteAnswer([reported, reported with { Shard = 0 }], [5, 300]), answer);
        Assert.Equal([reported, reported with { Shard = 0 }], answer.Acknowledgements.ToArray().Select(one => AcknowledgeCall.From(one)));
        Assert.Equal([5, 300], answer.Absent.ToArray());

        byte[] bytes = PairCodec.WriteAnswer([reported], [5]);
        for (int length = 0; length < bytes.Length; length++)
            Assert.Throws<MalformedException>(() => PairFrames.ReadAnswer(bytes.AsSpan(0, length), answer));
        Assert.Throws<MalformedException>(() => PairFrames.ReadAnswer([0xFF, 0xFF, 0xFF, 0xFF, 7], answer));
    }

    [Fact]
    public void The_layout_of_items_is_stable()
    {
        byte[] bytes = PairCodec.WriteItems([(5, [0xAA, 0xBB]), (300, [])]);
        Assert.Equal("02" + "05" + "02AABB" + "AC02" + "00", Convert.ToHexString(bytes));

        Assert.Equal([(5, "AABB"), (300, "")], PairCodec.ReadItems(bytes));
        for (int length = 0; length < bytes.Length; length++)
            Assert.Throws<MalformedException>(() => PairCodec.ReadItems(bytes.AsSpan(0, length)));
    }

    [Theory]
    [InlineData(1)]
    [InlineData(PairReceiver.MaxInlineBytes)]
    public async Task A_frame_is_answered_with_the_newest_acknowledgement_of_each_replica(int itemBytes)
    {
        _far.Copies.GetOrCreate(1).Commands = _far.Copies.GetOrCreate(2).Commands = new CountingReceiver();
        await ConnectAsync();
        byte[] frame = PairCodec.WriteItems([(1, new byte[itemBytes]), (1, [0]), (3, [0]), (3, [0]), (2, [0])]);

        // The second frame shows that nothing is left of the first response.
        for (int before = 0; before <= 3; before += 3)
        {
            ReplyTask reply = new();
            Assert.True(_connections.Find(Other)!.TrySend(FrameKind.Replicate, Frame.Copy(frame), reply, inline: true));
            PairResults answer = new();
            PairFrames.ReadAnswer((await reply.Task.WaitAsync(Limit, Ending)).Span, answer);
            Assert.Equal([(1, before + 2L), (2, before + 3L)], answer.Acknowledgements.ToArray().Select(static one => (one.Shard, one.Offset)));
            Assert.Equal([3], answer.Absent.ToArray());
        }
    }

    /// <summary>Accepts a connection, and reads up to the first frame that is not part of its setup.</summary>
    private static async Task ReadFirstRequestAsync(IDuplexPipe pipe)
    {
        await Handshake.ReadAsync(pipe.Input, Ending);
        await pipe.Output.WriteAsync(Handshake.Response(null).ToBytes(), Ending);
        for (FrameKind kind = FrameKind.Lane; kind is FrameKind.Lane or FrameKind.Duplex;)
        {
            ReadResult read = await pipe.Input.ReadAtLeastAsync(Frame.HeaderBytes, Ending);
            kind = (FrameKind)read.Buffer.Slice(sizeof(int)).FirstSpan[0];
            pipe.Input.AdvanceTo(read.Buffer.GetPosition(Frame.HeaderBytes));
        }
    }

    private static PooledBuffer Item(byte value, int length) => QueueBench.Item(value, length);

    private static StreamId StreamOf(string name) => StreamId.Create(name, SiloBoundKey.ForReplica(7, Other));

    private DirectRoute RouteOf(StreamId stream) => new StreamRoutes(_connections, new FakeSilo(), _speeds, _routeTime).Find(stream)!;

    private async Task ConnectAsync()
    {
        await _connections.Want(Other).WaitAsync(Limit, Ending);
        Assert.True(_connections.Find(Other) is { IsOpen: true }, "the connection has not come about");
    }

    private static void Send(CommandLink link)
    {
        _ = link.SendAsync(QueueBench.Item(1));
        link.Line.Flush();
    }

    private Task<PooledBuffer> SendBatch()
    {
        ReplyTask reply = new();
        Assert.True(_connections.Find(Other)!.TrySend(0, Frame.Copy([7]), reply, inline: true));
        return reply.Task;
    }

    /// <summary>Acknowledges the number of items that it has received.</summary>
    private sealed class CountingReceiver : ICommandReceiver
    {
        private long _items;

        public bool TryTake(HostedCopy hosted, ReadOnlySpan<byte> item, Instant receivedAt, out Acknowledgement? acknowledgement)
        {
            acknowledgement = new Acknowledgement { Shard = hosted.Shard, Offset = ++_items };
            return true;
        }
    }

    private sealed class Inbox : IStreamInbox
    {
        public const byte Undeliverable = 3;

        public List<(StreamId Stream, int First, int Length)> Items { get; } = [];

        public Action? OnItem { get; set; }

        public Task DeliverAsync(StreamId stream, PooledBuffer item)
        {
            OnItem?.Invoke();
            if (item.Span[0] == Undeliverable)
                return Task.FromException(new IOException("The subscriber failed."));
            Items.Add((stream, item.Span[0], item.Length));
            return Task.CompletedTask;
        }
    }
}

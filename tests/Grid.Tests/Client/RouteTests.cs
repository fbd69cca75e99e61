using Grid.Client.Contracts;
using Grid.Client.Routes;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Tests.Transport;
using Grid.Transport;
using Grid.Transport.Connections;
using Grid.Transport.Frames;
using Xunit;

namespace Grid.Tests.Client;

/// <summary>Tests the route to one silo: batching, backpressure and an unresponsive silo.</summary>
public sealed class RouteTests
{
    private readonly VirtualTime _time = new();
    private readonly StepQueue _work = new();
    private readonly ScriptedCarrier _carrier = new();
    private readonly PlainCalls _plain = new();

    [Fact]
    public void Batches_queued_behind_bundles_in_flight_share_one_bundle()
    {
        BundleChannel route = Route(maxInFlight: 1);
        Task<PooledBuffer>[] batches = [.. Enumerable.Range(0, 5).Select(shard => Add(route, shard))];
        _work.RunAll();
        Assert.Equal([5], _carrier.Sent);
        Task<PooledBuffer> sixth = Add(route, 6);
        Task<PooledBuffer> seventh = Add(route, 7);
        _work.RunAll();
        Assert.Single(_carrier.Sent);

        _carrier.Answer(0, ticket: 0, 0, 1, 2, 3, 4);
        _work.RunAll();
        Assert.All(batches, static batch => Assert.True(batch.IsCompletedSuccessfully));
        Assert.Equal([5, 2], _carrier.Sent);
        Assert.False(sixth.IsCompleted || seventh.IsCompleted);
    }

    [Fact]
    public void A_slow_shard_delays_neither_other_replies_nor_the_next_bundle()
    {
        BundleChannel route = Route(maxInFlight: 1);
        Task<PooledBuffer> slow = Add(route, 1);
        Task<PooledBuffer> fast = Add(route, 2);
        _work.RunAll();
        Task<PooledBuffer> next = Add(route, 3);

        _carrier.Answer(0, ticket: 77, 1);
        _work.RunAll();
        Assert.True(fast.IsCompletedSuccessfully);
        Assert.False(slow.IsCompleted);
        Assert.Equal([2, 1], _carrier.Sent);
        Assert.Equal([77], _carrier.Collected);

        _carrier.Answer(2, ticket: 0, 0);
        _work.RunAll();
        Assert.True(next.IsCompletedSuccessfully);
        Assert.False(slow.IsCompleted);
        _carrier.Answer(1, ticket: 0, 0);
        _work.RunAll();
        Assert.True(slow.IsCompletedSuccessfully);
    }

    [Fact]
    public void A_fault_ends_calls_in_flight_and_sends_queued_ones_as_plain_calls()
    {
        BundleChannel route = Route(maxInFlight: 1);
        Task<PooledBuffer> inFlight = Add(route, 1);
        _work.RunAll();
        Task<PooledBuffer> waiting = Add(route, 2);
        _carrier.Fail(0);
        _work.RunAll();
        Assert.IsType<TimeoutException>(inFlight.Exception?.InnerException);
        Assert.True(waiting.IsCompletedSuccessfully);
        Assert.Equal([2], _plain.Shards);
        Assert.True(route.IsBroken);
        Assert.False(route.TrySend(3, Request(3), new ReplyTask(), inline: false));
    }

    [Fact]
    public void A_silent_silo_is_not_waited_for()
    {
        BundleChannel route = Route(maxInFlight: 1);
        Task<PooledBuffer> inFlight = Add(route, 1);
        _work.RunAll();
        Task<PooledBuffer> waiting = Add(route, 2);
        _time.AdvanceTo(_time.NowMs + BundleChannel.SilenceMs + 1);
        Assert.False(route.TrySend(3, Request(3), new ReplyTask(), inline: false));
        _work.RunAll();
        Assert.True(waiting.IsCompletedSuccessfully);
        Assert.False(inFlight.IsCompleted);
    }

    [Fact]
    public void A_batch_without_a_reply_to_the_end_fails_and_the_others_do_not()
    {
        BundleChannel route = Route(maxInFlight: 1);
        Task<PooledBuffer> passedOn = Add(route, 1);
        Task<PooledBuffer> forgotten = Add(route, 2);
        Task<PooledBuffer> answered = Add(route, 3);
        _work.RunAll();
        _carrier.AnswerEmpty(0, empty: 0, answered: 2);
        _work.RunAll();
        Assert.IsType<RequestLostException>(passedOn.Exception?.InnerException);
        Assert.IsType<RequestLostException>(forgotten.Exception?.InnerException);
        Assert.True(answered.IsCompletedSuccessfully);
        Assert.False(route.IsBroken);
    }

    [Fact]
    public void Only_shards_without_a_route_go_by_plain_calls()
    {
        ShardRouter transport = new(_plain, new RouteTable { Routes = [Route(maxInFlight: 2), null] });
        Assert.True(transport.ExecuteAsync(1, Request(1)).IsCompletedSuccessfully);
        Assert.True(transport.ExecuteAsync(9, Request(9)).IsCompletedSuccessfully);
        Assert.False(transport.ExecuteAsync(0, Request(0)).IsCompleted);
        Assert.Equal([1, 9], _plain.Shards);
    }

    [Theory]
    [InlineData(1, 4 << 20)]
    [InlineData(0, 0)]
    public void A_large_batch_or_a_poll_takes_the_route_and_delays_no_other_batch(long number, int bytes)
    {
        BundleChannel route = Route(maxInFlight: 1);
        PooledBuffer request = Request(0, number);
        request.Write(new byte[bytes]);
        RequestHeader.PatchCount(request, 1);
        Task<PooledBuffer> slow = new ShardRouter(_plain, new RouteTable { Routes = [route] }).ExecuteAsync(0, request).AsTask();
        _work.RunAll();
        _time.AdvanceTo(_time.NowMs + (2 * BundleChannel.SilenceMs));
        _ = Add(route, 1);
        _work.RunAll();
        Assert.Equal([1, 1], _carrier.Sent);
        _carrier.Answer(0, ticket: 0, 0);
        Assert.True(slow.IsCompletedSuccessfully);
    }

    [Fact]
    public void Large_batches_wait_outside_Orleans_until_the_earlier_ones_have_arrived()
    {
        BundleChannel route = Route(maxInFlight: 2);
        PooledBuffer request = Request(0);
        request.Write(new byte[1 << 20]);
        for (int shard = 0; shard < 5; shard++)
            Assert.True(route.TrySend(shard, request, new ReplyTask(), inline: false));
        _work.RunAll();
        Assert.Equal([1, 1], _carrier.Sent);
        _carrier.Answer(0, ticket: 77);
        _work.RunAll();
        Assert.Equal([1, 1, 1], _carrier.Sent);
    }

    [Fact]
    public void A_lone_batch_is_one_call_without_a_work_item_or_the_context_of_its_caller()
    {
        RequestContext.Set("tenant", "shop");
        ReplyTask reply = new();
        Assert.True(Route(maxInFlight: 2).TrySend(0, Request(0), reply, inline: true));
        _carrier.Answer(0, ticket: 0, 0);
        Assert.True(reply.Task.IsCompletedSuccessfully);
        Assert.Equal(0, _work.Queued);
        Assert.Null(_carrier.Tenant);
    }

    [Fact]
    public void Reads_wait_for_the_previous_ones_share_a_call_and_fail_on_a_silent_silo()
    {
        IReadChannel route = Route(maxInFlight: 1);
        ReplyTask[] replies = [new(), new(), new()];
        Assert.All(replies, reply => Assert.True(route.TrySend(FrameKind.Reads, Request(0), reply, inline: true)));
        Assert.Equal([1], _carrier.Sent);
        Assert.Equal(0, _work.Queued);
        _carrier.Answer(0, ticket: 0, 0);
        _work.RunAll();
        Assert.Equal([1, 2], _carrier.Sent);

        ReplyTask queued = new();
        Assert.True(route.TrySend(FrameKind.Query, Request(0), queued, inline: true));
        _time.AdvanceTo(_time.NowMs + BundleChannel.SilenceMs);
        _work.RunAll();
        Assert.True(route.IsClosed);
        Assert.All([replies[1], replies[2], queued], static reply => Assert.NotNull(reply.Task.Exception));
        Assert.Empty(_plain.Shards);
    }

    [Fact]
    public void A_batch_whose_route_is_broken_goes_through_another_front_if_it_may()
    {
        BundleChannel broken = Route(maxInFlight: 1);
        _ = Add(broken, 0);
        _work.RunAll();
        _carrier.Fail(0);
        _work.RunAll();
        BundleChannel other = Route(maxInFlight: 1);
        ShardRouter silo = new(_plain, new RouteTable { Routes = [broken, other] });
        Assert.True(silo.ExecuteAsync(0, Request(0)).IsCompletedSuccessfully);
        Assert.Equal([0], _plain.Shards);

        ShardRouter client = new(_plain, new RouteTable(throughOtherSilos: true) { Routes = [broken, other] });
        Assert.False(client.ExecuteAsync(0, Request(0)).IsCompleted);
        Assert.Equal([0], _plain.Shards);
    }

    [Fact]
    public void A_route_uses_calls_until_its_connection_opens_and_breaks_when_that_closes()
    {
        RequestConnection? connection = null;
        SiloRoute route = new(Lanes.One, _ => connection, Route(maxInFlight: 2));
        _ = Add(route, 1);
        _work.RunAll();
        Assert.Equal([1], _carrier.Sent);

        connection = new RequestConnection(DuplexPipe.CreateInMemory(ScriptedSilo.Inline).Client, _work, _time);
        Task<PooledBuffer> direct = Add(route, 2);
        _work.RunAll();
        Assert.Equal([1], _carrier.Sent);
        Assert.True(route.CanSendInline(0));

        connection.Close(new IOException("reset"));
        _work.RunAll();
        Assert.IsType<IOException>(direct.Exception?.InnerException);
        Assert.True(route.IsBroken);
        Assert.False(route.TrySend(3, Request(3), new ReplyTask(), inline: false));
    }

    private BundleChannel Route(int maxInFlight) =>
        new(_carrier, new ShardRouter(_plain), maxInFlight, _work, new MonotonicClock(_time)) { SendsInline = true };

    private static Task<PooledBuffer> Add(IRequestChannel route, int shard)
    {
        ReplyTask reply = new();
        Assert.True(route.TrySend(shard, Request(shard), reply, inline: false));
        return reply.Task;
    }

    private static PooledBuffer Request(int shard, long number = 1)
    {
        PooledBuffer request = PooledBuffer.Rent(64);
        new RequestHeader(shard, 1, number, 1, 1, 1000, WriteDurability.Replicated, false).Write(request);
        return request;
    }

    private sealed class ScriptedCarrier : IBundleCarrier
    {
        private readonly List<TaskCompletionSource<BatchBundle>> _calls = [];

        /// <summary>The number of batches in each bundle.</summary>
        public List<int> Sent { get; } = [];

        public object? Tenant { get; private set; }

        public List<long> Collected { get; } = [];

        public ValueTask<BatchBundle> ExecuteAsync(BatchBundle bundle)
        {
            Tenant = RequestContext.Get("tenant");
            Sent.Add(bundle.Count);
            return Call();
        }

        public ValueTask<BatchBundle> CollectAsync(long ticket)
        {
            Collected.Add(ticket);
            return Call();
        }

        public void Answer(int call, long ticket, params int[] places)
        {
            BatchBundle replies = new(places.Length, ticket);
            foreach (int place in places)
                replies.Add(place, ReplyHeader.Refusal(BatchStatus.NotPrimary, 1, "answered").HandOver());
            _calls[call].SetResult(replies);
        }

        public void AnswerEmpty(int call, int empty, int answered)
        {
            BatchBundle replies = new(2);
            replies.Add(empty, PooledBuffer.Rent(1).HandOver());
            replies.Add(answered, ReplyHeader.Refusal(BatchStatus.NotPrimary, 1, "answered").HandOver());
            _calls[call].SetResult(replies);
        }

        public void Fail(int call) => _calls[call].SetException(new TimeoutException("no response"));

        private ValueTask<BatchBundle> Call()
        {
            _calls.Add(new TaskCompletionSource<BatchBundle>());
            return new(_calls[^1].Task);
        }
    }

    private sealed class PlainCalls : IShardTransport
    {
        public List<int> Shards { get; } = [];

        public ValueTask<PooledBuffer> ExecuteAsync(int shard, PooledBuffer request)
        {
            Shards.Add(shard);
            return new(ReplyHeader.Refusal(BatchStatus.NotPrimary, 1, "plain").HandOver());
        }
    }
}

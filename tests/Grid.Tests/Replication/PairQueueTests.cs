using Grid.Formats.Buffers;
using Grid.Replication.Pairs;
using Grid.Tests.Streams;
using Xunit;

namespace Grid.Tests.Replication;

/// <summary>Tests how the items from one silo to another are scheduled, batched and completed.</summary>
public sealed class PairQueueTests
{
    private const int Large = 100;

    /// <summary>Longer than any call may delay another one.</summary>
    private static readonly TimeSpan Later = TimeSpan.FromSeconds(1);

    private static readonly PairBounds Bounds = new()
    {
        SmallItemBytesMax = Large - 1,
        SmallCallBytesMax = 200,
        LargeCallBytesMax = 300,
        LinkBytesMax = 500,
        BytesMax = 1000,
        SmallCallsMax = 2,
        LargeCallsMax = 1,
    };

    private readonly PairQueue _queue = new(Bounds);

    [Fact]
    public void Items_added_during_a_call_are_sent_with_the_next_one()
    {
        Link a = new(1), b = new(2);
        Add(a, 1);
        PairCall first = Begins("1:1");
        Add(a, 2);
        Add(b, 1);
        Add(b, 2);
        Assert.False(_queue.MayBegin(TimeSpan.Zero));
        Assert.Null(_queue.TryBegin(TimeSpan.Zero));

        _queue.OnAnswered(first);
        _queue.OnAnswered(Begins("2:1 2:2 1:2"));
        Assert.Equal((0L, 0), (_queue.Bytes, _queue.CallsOut));
        Assert.Null(_queue.TryBegin(Later));
    }

    [Fact]
    public void A_link_is_pipelined_only_on_the_connection_of_its_earlier_items()
    {
        object connection = new();
        Link link = new(1);
        Add(link, 1);
        PairCall first = Begins("1:1", connection: connection);
        Add(link, 2);
        PairCall second = Begins("1:2", connection: connection);

        object next = new();
        Add(link, 3);
        Assert.Null(_queue.TryBegin(Later, next));
        _queue.OnAnswered(first);
        Assert.Null(_queue.TryBegin(Later, next));
        _queue.OnAnswered(second);
        _ = Begins("1:3", Later, next);
    }

    [Fact]
    public void A_large_item_waits_for_the_pipelined_items_of_its_link()
    {
        object connection = new();
        Link link = new(1);
        Add(link, 1);
        PairCall small = Begins("1:1", connection: connection);
        Add(link, 2, Large);
        Assert.Null(_queue.TryBegin(Later, connection));
        _queue.OnAnswered(small);
        Assert.Null(Begins("1:2", Later, connection).Connection);
    }

    [Fact]
    public void After_a_failure_a_link_also_resends_the_items_of_its_later_calls()
    {
        object connection = new();
        Link link = new(1);
        Add(link, 1);
        PairCall first = Begins("1:1", connection: connection);
        Add(link, 2);
        PairCall second = Begins("1:2", Later, connection);

        _queue.OnFailed(first);
        _queue.OnAnswered(second);
        Add(link, 3);
        Assert.Null(_queue.TryBegin(Later + Later, connection));
        _queue.Repeat(first);
        _ = Begins("1:1 1:2 1:3", Later + Later, connection);
    }

    [Fact]
    public void A_hung_call_delays_only_its_own_links()
    {
        Link hung = new(1), other = new(2), third = new(3);
        Add(hung, 1);
        _ = Begins("1:1");
        Add(hung, 2);
        Add(other, 1);
        _queue.OnAnswered(Begins("2:1", Later));
        Add(other, 2);
        _ = Begins("2:2", Later);

        // Reach the limit of calls in flight.
        Add(third, 1);
        Assert.Null(_queue.TryBegin(Later + Later));
    }

    [Fact]
    public void Small_items_do_not_wait_behind_large_ones()
    {
        Link large = new(1), small = new(2), mixed = new(3);
        Add(large, 1, Large * 10);
        Add(mixed, 1);
        Add(mixed, 2, Large);
        Add(small, 1);
        PairCall quick = Begins("3:1 2:1");
        PairCall slow = Begins("1:1");
        _queue.OnAnswered(quick);

        // Its next item is large, and this queue allows only one call with large items at a time.
        Add(small, 2);
        _queue.OnAnswered(Begins("2:2"));
        Assert.Null(_queue.TryBegin(Later));
        _queue.OnAnswered(slow);
        _ = Begins("3:2");
    }

    [Fact]
    public void Links_take_turns_when_not_all_fit_into_a_call()
    {
        Link busy = new(1), other = new(2);
        for (int i = 1; i <= 5; i++)
            Add(busy, i, 60);
        Add(other, 1, 60);
        _queue.OnAnswered(Begins("1:1 1:2 1:3"));
        _queue.OnAnswered(Begins("2:1 1:4 1:5"));
    }

    [Fact]
    public void A_failed_call_is_retried_after_a_delay_and_before_later_ones()
    {
        Link link = new(1);
        PooledBuffer item = Add(link, 1);
        PairCall call = Begins("1:1");
        Add(link, 2);
        Assert.Equal(Bounds.PauseMin, _queue.OnFailed(call));
        Assert.Null(_queue.TryBegin(Later));
        _queue.Repeat(call);

        PairCall again = Begins("1:1 1:2");
        Assert.Equal(Bounds.PauseMin * 2, _queue.OnFailed(again));
        _queue.Repeat(again);
        for (int i = 0; i < 10; i++)
        {
            again = Begins("1:1 1:2");
            Assert.InRange(_queue.OnFailed(again)!.Value, Bounds.PauseMin, Bounds.PauseMax);
            _queue.Repeat(again);
        }

        _queue.OnAnswered(Begins("1:1 1:2"));
        Assert.Equal(0, _queue.Bytes);

        // The message of a failed attempt may still be written.
        Assert.False(QueueBench.IsReturned(item));
        Add(link, 3);
        Assert.Equal(Bounds.PauseMin, _queue.OnFailed(Begins("1:3")));
    }

    [Fact]
    public void Nothing_is_left_of_a_link_that_has_ended()
    {
        Link link = new(1);
        PooledBuffer inFlight = Add(link, 1);
        PairCall call = Begins("1:1");
        PooledBuffer waiting = Add(link, 2);
        _queue.End(link);
        Assert.True(QueueBench.IsReturned(waiting));
        Assert.False(QueueBench.IsReturned(inFlight));
        Assert.Equal((0L, 0), (_queue.Bytes, _queue.CallsOut));

        // The next link gets the slot immediately, and the outcome of the old call is ignored.
        Link next = new(1);
        Add(next, 1);
        PairCall another = Begins("1:1");
        _queue.OnAnswered(call);
        Assert.True(QueueBench.IsReturned(inFlight));
        Assert.Equal(1, _queue.CallsOut);
        _queue.OnAnswered(another);

        PooledBuffer late = Add(link, 3);
        Assert.True(QueueBench.IsReturned(late));
        Assert.Null(_queue.TryBegin(Later));
    }

    [Fact]
    public void A_call_that_fails_after_its_links_have_ended_is_not_retried()
    {
        Link link = new(1), other = new(2);
        Add(link, 1);
        Add(other, 1);
        PairCall call = Begins("1:1 2:1");
        _queue.End(link);
        Assert.NotNull(_queue.OnFailed(call));
        _queue.End(other);
        Assert.Equal(0, _queue.CallsOut);
        _queue.Repeat(call);
        Assert.Null(_queue.TryBegin(Later));

        Link third = new(3);
        Add(third, 1);
        call = Begins("3:1");
        _queue.End(third);
        Assert.Null(_queue.OnFailed(call));
        Assert.Equal(0, _queue.CallsOut);
    }

    [Fact]
    public void A_sender_over_the_limit_waits_for_capacity()
    {
        Link busy = new(1), other = new(2);
        for (int i = 1; i <= 5; i++)
            Assert.True(_queue.Add(busy, Item(i, 100)));
        Assert.False(_queue.Add(busy, Item(6, 100)));
        Assert.False(_queue.Add(busy, Item(7, 100)));
        Assert.True(_queue.Add(other, Item(1, 300)));

        // The total limit is now exceeded.
        Assert.False(_queue.Add(other, Item(2, 10)));
        _queue.OnAnswered(Begins("1:1 1:2 1:3"));
        Assert.Equal((1, 1), (busy.Relieved, other.Relieved));
        Assert.False(_queue.Add(busy, Item(8, 200)));
        _queue.End(busy);
        Assert.Equal(2, busy.Relieved);
    }

    private PooledBuffer Add(Link link, int number, int bytes = 10)
    {
        PooledBuffer item = Item(number, bytes);
        _queue.Add(link, item);
        return item;
    }

    private static PooledBuffer Item(int number, int bytes) => QueueBench.Item((byte)number, bytes);

    private PairCall Begins(string items, TimeSpan now = default, object? connection = null)
    {
        Assert.True(_queue.MayBegin(now, connection));
        PairCall? call = _queue.TryBegin(now, connection);
        Assert.NotNull(call);
        Assert.Equal(items, string.Join(' ', call.Items.Select(static item => $"{item.Link.Shard}:{item.Item.Span[0]}")));
        return call;
    }

    private sealed class Link(int shard) : PairLink(shard)
    {
        public int Relieved { get; private set; }

        public override void OnCapacity() => Relieved++;
    }
}

using Grid.Formats.Buffers;
using Grid.Streams;
using Grid.Streams.Agents;
using Grid.Streams.Items;
using Grid.Streams.Queues;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Grid.Tests.Streams;

/// <summary>Tests streams whose items take a direct route to the pulling agent on their consumer's silo.</summary>
public sealed class DirectSenderTests : IDirectRoutes, IDisposable
{
    private readonly StreamInstruments _instruments = new("test", static () => []);
    private readonly FakeTimeProvider _time = new();
    private readonly List<(byte Value, TaskCompletionSource<bool> Outcome)> _sent = [];
    private readonly StreamTable _streams;

    public DirectSenderTests()
    {
        StreamSetting setting = new(new GridStreamOptions(), _time, _instruments, null, static (_, _) => { }) { DirectRoutes = this };
        _streams = new StreamTable("test", setting, static () => { });
    }

    private StreamQueue Stream => _streams.Find(QueueBench.Id)!;

    [Fact]
    public async Task Items_are_sent_at_once_and_acknowledged_in_order()
    {
        PooledBuffer[] items = await SendAsync(1, 2);
        Assert.Equal([1, 2], _sent.Select(static item => (int)item.Value));

        await Task.Run(() => _sent[1].Outcome.SetResult(true), TestContext.Current.CancellationToken);
        Assert.DoesNotContain(items, QueueBench.IsReturned);
        await CompleteAsync(true);

        Assert.Equal(2, Stream.GetStatistics().DeliveredItems);
        Assert.All(items, static item => Assert.True(QueueBench.IsReturned(item)));
        Assert.Empty(_streams.GetAllQueues());
    }

    [Fact]
    public async Task An_agent_repeats_everything_from_the_first_item_that_failed()
    {
        await SendAsync(1, 2, 3);

        await CompleteAsync(true, false, true);
        await SendAsync(4);

        AgentQueue agent = _streams.GetAgent(_streams.GetQueueForStream(QueueBench.Id));
        agent.AddToCache(await agent.GetQueueMessagesAsync(1, TestContext.Current.CancellationToken));
        using StreamCursor cursor = (StreamCursor)agent.GetCacheCursor(QueueBench.Id, null);
        Assert.True(cursor.MoveNext());
        Assert.Equal([2, 3, 4], ((PooledBatch)cursor.GetCurrent(out _)!).Items.ToArray().Select(static item => (int)item.Span[0]));
        Assert.Equal(3, _sent.Count);
    }

    [Fact]
    public async Task The_late_acknowledgement_of_an_abandoned_item_does_not_cover_a_new_one()
    {
        await SendAsync(1);
        Assert.Equal(1, Stream.Abandon());
        PooledBuffer[] later = await SendAsync(2);

        await CompleteAsync(true);

        Assert.Equal(1, Stream.GetStatistics().QueuedItems);
        Assert.False(QueueBench.IsReturned(later[0]));
    }

    [Fact]
    public async Task An_idle_stream_is_removed_and_can_be_used_until_then()
    {
        await SendAsync(1);
        await CompleteAsync(true);
        _time.Advance(TimeSpan.FromHours(1));
        _streams.Sweep();

        await SendAsync(2);
        await CompleteAsync(true, true);
        Assert.Equal(2, Stream.GetStatistics().DeliveredItems);
        _time.Advance(TimeSpan.FromHours(1));
        _streams.Sweep();
        _streams.Sweep();

        Assert.True(_streams.IsEmpty);
    }

    [Fact]
    public async Task An_inbound_item_is_confirmed_only_after_the_agent_has_delivered_it()
    {
        Task delivery = _streams.DeliverInboundAsync(QueueBench.Id, QueueBench.Item(1));
        AgentQueue agent = _streams.GetAgent(_streams.GetQueueForStream(QueueBench.Id));
        using StreamCursor cursor = (StreamCursor)agent.GetCacheCursor(QueueBench.Id, null);

        Assert.True(cursor.MoveNext());
        Assert.False(delivery.IsCompleted);
        Assert.False(cursor.MoveNext());

        await delivery;
        Assert.Empty(_sent);
        Assert.Empty(_streams.GetStatistics());
    }

    [Fact]
    public async Task No_inbound_item_follows_one_that_failed()
    {
        Task first = _streams.DeliverInboundAsync(QueueBench.Id, QueueBench.Item(1));

        Stream.Fail(GridStreamFailureReason.DeliveryFailed);

        await Assert.ThrowsAsync<GridStreamException>(() => first);
        await Assert.ThrowsAsync<GridStreamException>(() => _streams.DeliverInboundAsync(QueueBench.Id, QueueBench.Item(2)));
    }

    [Fact]
    public void Many_inbound_streams_share_a_few_agents_and_keep_their_own_items()
    {
        StreamId[] ids = [.. Enumerable.Range(0, 200).Select(static number => StreamId.Create("inbound", number))];
        for (int i = 0; i < ids.Length; i++)
            _ = _streams.DeliverInboundAsync(ids[i], QueueBench.Item((byte)i));

        Assert.InRange(_streams.GetAllQueues().Count(), 1, 16);
        Assert.All(ids, (id, i) =>
        {
            using StreamCursor cursor = (StreamCursor)_streams.GetAgent(_streams.GetQueueForStream(id)).GetCacheCursor(id, null);
            Assert.True(cursor.MoveNext());
            Assert.Equal(i, Assert.Single(((PooledBatch)cursor.GetCurrent(out _)!).Items.ToArray()).Span[0]);
        });
    }

    public void Dispose() => _instruments.Dispose();

    DirectRoute? IDirectRoutes.Find(StreamId stream) => item =>
    {
        _sent.Add((item.Span[0], new TaskCompletionSource<bool>()));
        return _sent[^1].Outcome.Task;
    };

    /// <summary>Completes the first deliveries. Without a synchronization context, their continuations run inline.</summary>
    private Task CompleteAsync(params bool[] outcomes) => Task.Run(() =>
    {
        for (int i = 0; i < outcomes.Length; i++)
            _sent[i].Outcome.TrySetResult(outcomes[i]);
    });

    private async Task<PooledBuffer[]> SendAsync(params byte[] values)
    {
        PooledBuffer[] items = [.. values.Select(static value => QueueBench.Item(value))];
        foreach (PooledBuffer item in items)
            await _streams.Enqueue<PooledBuffer>(QueueBench.Id, [item]);
        return items;
    }
}

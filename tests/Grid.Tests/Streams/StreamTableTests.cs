using Grid.Formats.Buffers;
using Grid.Streams;
using Grid.Streams.Agents;
using Grid.Streams.Queues;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Grid.Tests.Streams;

/// <summary>Tests the limits on what a silo accepts from its producers.</summary>
public sealed class StreamTableTests : IDisposable
{
    private readonly StreamInstruments _instruments = new("test", static () => []);

    [Fact]
    public async Task An_item_over_the_limit_is_rejected_and_returned()
    {
        StreamTable streams = With(new GridStreamOptions { BytesPerItemMax = 2048 });
        PooledBuffer item = QueueBench.Item(0, 2049);
        await Assert.ThrowsAsync<ArgumentException>(() => streams.Enqueue<PooledBuffer>(QueueBench.Id, [item]));
        Assert.True(QueueBench.IsReturned(item));
    }

    [Fact]
    public async Task More_streams_than_allowed_are_refused()
    {
        StreamTable streams = With(new GridStreamOptions { StreamsMax = 3 });
        for (int s = 0; s < 3; s++)
            await streams.Enqueue<PooledBuffer>(StreamId.Create("few", $"{s}"), [QueueBench.Item(0)]);
        PooledBuffer item = QueueBench.Item(3);
        GridStreamException refused = await Assert.ThrowsAsync<GridStreamException>(() => streams.Enqueue<PooledBuffer>(StreamId.Create("few", "3"), [item]));
        Assert.Equal(GridStreamFailureReason.TooManyStreams, refused.Reason);
        Assert.True(QueueBench.IsReturned(item));
    }

    /// <summary>A short-lived stream whose consumer failed, such as one created for a single order, is never used again.</summary>
    [Fact]
    public async Task Unobserved_failures_release_their_slots_to_new_streams()
    {
        FakeTimeProvider time = new();
        StreamTable streams = With(new GridStreamOptions { StreamsMax = 2, IdleTimeMax = TimeSpan.FromSeconds(1) }, time);
        for (int s = 0; s < 2; s++)
        {
            await SendAsync(s);
            StreamQueue stream = streams.Find(StreamId.Create("few", $"{s}"))!;
            stream.OnWakeSignal();
            stream.Fail(GridStreamFailureReason.DeliveryFailed);
        }

        await Assert.ThrowsAsync<GridStreamException>(() => SendAsync(2));
        time.Advance(TimeSpan.FromMinutes(1));
        streams.Sweep();
        Assert.Equal(2, streams.GetStatistics().Count);
        await SendAsync(2);
        Assert.Single(streams.GetStatistics(), static stream => stream.Failure is not null);

        Task SendAsync(int stream) => streams.Enqueue<PooledBuffer>(StreamId.Create("few", $"{stream}"), [QueueBench.Item(0)]);
    }

    public void Dispose() => _instruments.Dispose();

    private StreamTable With(GridStreamOptions options, FakeTimeProvider? time = null) =>
        new("test", new StreamSetting(options, time ?? new FakeTimeProvider(), _instruments, null, static (_, _) => { }), static () => { });
}

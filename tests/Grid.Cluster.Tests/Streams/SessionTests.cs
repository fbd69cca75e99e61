using Grid.Formats.Buffers;
using Grid.Streams;
using Orleans.Streams;
using Xunit;

namespace Grid.Cluster.Tests.Streams;

[Collection(SharedStreams.Name)]
public class SessionTests(LongTimeoutStreams longTimeout, NarrowStreams narrow)
{
    [Fact]
    public async Task Abandon_drops_queued_items_releases_the_producer_and_restarts_the_stream()
    {
        StreamCluster cluster = narrow.Cluster;
        var gate = new TaskCompletionSource();
        Sink sink = Sink.Of("abandoned");
        sink.OnItem = _ => gate.Task;
        await cluster.PlaceSinkAsync("abandoned", 1);
        IAsyncStream<PooledBuffer> stream = cluster.StreamFrom(0, "abandoned");
        (List<PooledBuffer> items, Task held) = NarrowStreams.Fill(stream, NarrowStreams.ReservedBytes / 5);

        IGridStreamControl control = cluster.ControlOf(0);
        await Until.TrueAsync("a delivery is in progress", () => control.FindStatistics(StreamCluster.IdOf("abandoned"))!.IsDelivering);
        Assert.Equal(items.Count, control.Abandon(StreamCluster.IdOf("abandoned")));
        Assert.Equal(GridStreamFailureReason.Abandoned, (await Assert.ThrowsAsync<GridStreamException>(() => held.WaitAsync(Until.Limit, TestContext.Current.CancellationToken))).Reason);
        await Until.TrueAsync("all buffers are returned", () => items.TrueForAll(Payload.IsReturned));

        await stream.OnNextAsync(Payload.Make(100));
        gate.SetResult();

        // Items in flight may still arrive, possibly empty.
        Arrival first;
        while ((first = await sink.NextAsync()).Number != 100)
            Assert.InRange(first.Number, -1, items.Count - 1);
        Assert.True(first.IsIntact);
        await Until.TrueAsync("nothing is queued", () => control.FindStatistics(StreamCluster.IdOf("abandoned"))!.QueuedItems == 0);
        Assert.Equal(0, sink.Waiting);
    }

    [Fact]
    public async Task Items_of_four_mebibytes_arrive_intact()
    {
        StreamCluster cluster = longTimeout.Cluster;
        await cluster.PlaceSinkAsync("large", 1);
        IAsyncStream<PooledBuffer> stream = cluster.StreamFrom(0, "large");
        PooledBuffer[] items = [.. Enumerable.Range(0, 8).Select(i => Payload.Make(i, (4 << 20) - i))];
        foreach (PooledBuffer item in items)
            await stream.OnNextAsync(item);
        List<Arrival> arrivals = await Sink.Of("large").TakeAsync(8);
        Assert.Equal(Enumerable.Range(0, 8).Select(i => ((long)i, (4 << 20) - i, true)), arrivals.Select(a => (a.Number, a.Length, a.IsIntact)));
        await Until.TrueAsync("all buffers are returned", () => Array.TrueForAll(items, Payload.IsReturned));
    }

    [Fact]
    public async Task A_buffer_shared_by_several_streams_is_returned_after_the_last_of_them()
    {
        StreamCluster cluster = longTimeout.Cluster;
        PooledBuffer shared = Payload.Make(42, 100_000);
        string[] keys = [.. Enumerable.Range(0, 5).Select(i => $"cohort-{i}")];
        foreach (string key in keys)
            await cluster.StreamFrom(0, key).OnNextAsync(shared.Retain());
        foreach (string key in keys)
            Assert.True((await Sink.Of(key).NextAsync()).IsIntact);
        Assert.False(Payload.IsReturned(shared));
        shared.Release();
        await Until.TrueAsync("the buffer is returned", () => Payload.IsReturned(shared));
    }

    [Fact]
    public async Task Idle_streams_are_released_and_recreated_on_use()
    {
        await using StreamCluster cluster = await StreamCluster.StartAsync(2, o => o.IdleTimeMax = TimeSpan.FromMilliseconds(200));
        IGridStreamControl control = cluster.ControlOf(0);
        for (int round = 0; round < 3; round++)
        {
            for (int s = 0; s < 20; s++)
            {
                string key = $"idle-{s}";
                await cluster.StreamFrom(0, key).OnNextAsync(Payload.Make(round));
                Assert.Equal(round, (await Sink.Of(key).NextAsync()).Number);
            }

            await Until.TrueAsync("no stream is known", () => control.GetStatistics().Count == 0);
        }
    }

    [Fact]
    public async Task Injected_faults_reach_the_consumer_and_no_other_stream()
    {
        var faults = new ScriptedFaults(StreamCluster.IdOf("faulty"));
        await using StreamCluster cluster = await StreamCluster.StartAsync(2, o => o.ItemsPerDeliveryMax = 8, faults);
        await cluster.PlaceSinkAsync("faulty", 1);
        PooledBuffer[] items = [.. Enumerable.Range(0, 6).Select(i => Payload.Make(i, 100))];
        await cluster.StreamFrom(0, "faulty").OnNextBatchAsync(items);
        List<Arrival> arrivals = await Sink.Of("faulty").TakeAsync(6);

        // Item 1 is dropped, 2 is duplicated, 3 is corrupted and 4 is truncated.
        Assert.Equal([(0, 100, true), (2, 100, true), (2, 100, true), (3, 100, false), (4, 50, true), (5, 100, true)],
            arrivals.Select(a => ((int)a.Number, a.Length, a.IsIntact)));
        await Until.TrueAsync("all buffers are returned", () => Array.TrueForAll(items, Payload.IsReturned));

        await cluster.StreamFrom(0, "flawless").OnNextBatchAsync(Enumerable.Range(0, 6).Select(i => Payload.Make(i, 100)));
        Assert.All(await Sink.Of("flawless").TakeAsync(6), a => Assert.True(a.IsIntact));
    }

    [Fact]
    public async Task Other_items_than_buffers_travel_too_also_from_a_grain()
    {
        StreamCluster cluster = longTimeout.Cluster;
        await cluster.GetGrain<ITextRelayGrain>("relay").SendTextsAsync("words", ["one", "two", "three"]);
        Assert.Equal(["one", "two", "three"], await cluster.GetGrain<ITextSinkGrain>("words").ReceivedAsync(3));
    }

    private sealed class ScriptedFaults(StreamId target) : IGridStreamFaults
    {
        public GridStreamFault OnItem(StreamId streamId, ReadOnlySpan<byte> bytes)
        {
            if (streamId != target)
                return default;
            return bytes[0] switch
            {
                1 => new(GridStreamFaultKind.Drop),
                2 => new(GridStreamFaultKind.Duplicate),
                3 => new(GridStreamFaultKind.FlipBit, 8 * 50 + 3),
                4 => new(GridStreamFaultKind.Cut, 50),
                _ => default,
            };
        }
    }
}

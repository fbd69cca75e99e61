using System.Diagnostics;
using Grid.Formats.Buffers;
using Grid.Streams;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Streams;
using Orleans.TestingHost;
using Xunit;

namespace Grid.Cluster.Tests.Streams;

[Collection(SharedStreams.Name)]
public class FailureTests(LongTimeoutStreams longTimeout, NarrowStreams narrow)
{
    [Fact]
    public async Task A_producer_learns_that_its_consumer_keeps_failing_and_restarts()
    {
        StreamCluster cluster = narrow.Cluster;
        var sent = new TaskCompletionSource();
        Sink sink = Sink.Of("failing");
        sink.OnItem = async _ =>
        {
            await sent.Task;
            throw new InvalidOperationException("Injected sink failure.");
        };
        await cluster.PlaceSinkAsync("failing", 1);
        IAsyncStream<PooledBuffer> stream = cluster.StreamFrom(0, "failing");
        PooledBuffer[] items = [.. Enumerable.Range(0, 5).Select(i => Payload.Make(i))];
        foreach (PooledBuffer item in items)
            await stream.OnNextAsync(item);
        sent.SetResult();

        IGridStreamControl control = cluster.ControlOf(0);
        await Until.TrueAsync("the stream has failed", () => control.FindStatistics(StreamCluster.IdOf("failing"))?.Failure is not null);
        PooledBuffer late = Payload.Make(5);
        GridStreamException failure = await Assert.ThrowsAsync<GridStreamException>(() => stream.OnNextAsync(late));
        Assert.Equal(GridStreamFailureReason.DeliveryFailed, failure.Reason);
        Assert.Equal(StreamCluster.IdOf("failing"), failure.StreamId);
        await Until.TrueAsync("all buffers are returned", () => Array.TrueForAll([.. items, late], Payload.IsReturned));

        sink.OnItem = null;
        Assert.Equal(0, control.Abandon(StreamCluster.IdOf("failing")));
        await stream.OnNextAsync(Payload.Make(6));
        Assert.Equal(6, (await sink.NextAsync()).Number);
    }

    [Fact]
    public async Task A_consumer_that_fails_for_a_moment_gets_the_items_again_in_order()
    {
        StreamCluster cluster = longTimeout.Cluster;
        int failures = 3;
        Sink sink = Sink.Of("hiccup");
        sink.OnItem = a => a.Number == 2 && --failures >= 0
            ? throw new InvalidOperationException("Injected sink failure.")
            : Task.CompletedTask;
        await cluster.PlaceSinkAsync("hiccup", 1);
        IAsyncStream<PooledBuffer> stream = cluster.StreamFrom(0, "hiccup");
        for (int i = 0; i < 20; i++)
            await stream.OnNextAsync(Payload.Make(i));

        // Items before the failing one in the same delivery are redelivered: at least once, and never out of order.
        long next = 0;
        while (next < 20)
        {
            long number = (await sink.NextAsync()).Number;
            Assert.True(number <= next, $"Item {next} is missing before item {number}.");
            next = number + 1;
        }
    }

    [Fact]
    public async Task A_consumer_that_cannot_be_activated_fails_its_stream_and_no_other()
    {
        StreamCluster cluster = narrow.Cluster;
        Sink sink = Sink.Of("stillborn");
        sink.OnActivation = () => throw new InvalidOperationException("Injected activation failure.");
        IAsyncStream<PooledBuffer> stream = cluster.StreamFrom(0, "stillborn");
        PooledBuffer item = Payload.Make(0);
        await stream.OnNextAsync(item);
        await cluster.StreamFrom(0, "healthy").OnNextAsync(Payload.Make(1));
        Assert.Equal(1, (await Sink.Of("healthy").NextAsync()).Number);

        IGridStreamControl control = cluster.ControlOf(0);
        await Until.TrueAsync("the stream has failed", () => control.FindStatistics(StreamCluster.IdOf("stillborn"))?.Failure is not null);
        Assert.Equal(
            GridStreamFailureReason.DeliveryFailed,
            (await Assert.ThrowsAsync<GridStreamException>(() => stream.OnNextAsync(Payload.Make(1)))).Reason);
        Assert.True(Payload.IsReturned(item));

        sink.OnActivation = null;
        control.Abandon(StreamCluster.IdOf("stillborn"));
        await stream.OnNextAsync(Payload.Make(2));
        Assert.Equal(2, (await sink.NextAsync()).Number);
    }

    [Fact]
    public async Task A_producer_learns_that_there_is_no_consumer()
    {
        StreamCluster cluster = narrow.Cluster;
        IAsyncStream<PooledBuffer> stream = cluster.StreamFrom(0, StreamCluster.UnconsumedIdOf("x"));
        IGridStreamControl control = cluster.ControlOf(0);
        for (int round = 0; round < 2; round++)
        {
            PooledBuffer item = Payload.Make(1);
            await stream.OnNextAsync(item);
            await Until.TrueAsync("the stream has failed", () => control.FindStatistics(StreamCluster.UnconsumedIdOf("x"))?.Failure is not null);
            Assert.True(Payload.IsReturned(item));
            GridStreamException failure = await Assert.ThrowsAsync<GridStreamException>(() => stream.OnNextAsync(Payload.Make(2)));
            Assert.Equal(GridStreamFailureReason.NoConsumer, failure.Reason);
            control.Abandon(StreamCluster.UnconsumedIdOf("x"));
        }
    }

    [Fact]
    public async Task A_consumer_that_acknowledges_nothing_fails_its_stream_and_no_other()
    {
        StreamCluster cluster = longTimeout.Cluster;
        TaskCompletionSource begun = new(), gate = new();
        Sink sink = Sink.Of("hung");
        sink.OnItem = _ =>
        {
            begun.TrySetResult();
            return gate.Task;
        };
        await cluster.PlaceSinkAsync("hung", 1);
        IAsyncStream<PooledBuffer> hung = cluster.StreamFrom(0, "hung");
        PooledBuffer[] items = [.. Enumerable.Range(0, 3).Select(i => Payload.Make(i))];
        foreach (PooledBuffer item in items)
            await hung.OnNextAsync(item);
        await Until.OverAsync("the consumer has the first item", begun.Task);
        GridStreamOptions bounds = cluster.OptionsOf(0);
        TimeSpan usual = bounds.DeliveryTimeMax;
        bounds.DeliveryTimeMax = TimeSpan.FromSeconds(4);
        IGridStreamControl control = cluster.ControlOf(0);
        await Until.TrueAsync("the stream has failed", () => control.FindStatistics(StreamCluster.IdOf("hung"))?.Failure is not null);
        bounds.DeliveryTimeMax = usual;
        Assert.Equal(
            GridStreamFailureReason.DeliveryTimeout,
            (await Assert.ThrowsAsync<GridStreamException>(() => hung.OnNextAsync(Payload.Make(9)))).Reason);
        await Until.TrueAsync("all buffers are returned", () => Array.TrueForAll(items, Payload.IsReturned));

        await cluster.StreamFrom(0, "lively").OnNextAsync(Payload.Make(7));
        Assert.Equal(7, (await Sink.Of("lively").NextAsync()).Number);

        // The next session waits only for the delivery in progress.
        control.Abandon(StreamCluster.IdOf("hung"));
        await hung.OnNextAsync(Payload.Make(10));
        gate.SetResult();
        Arrival arrival;
        while ((arrival = await sink.NextAsync()).Number != 10)
            Assert.InRange(arrival.Number, 0, 2);
        Assert.True(arrival.IsIntact);
    }

    [Fact]
    public async Task When_the_silo_of_a_consumer_dies_the_stream_continues_at_the_next_activation_or_reports_an_error()
    {
        await using StreamCluster cluster = await StreamCluster.StartAsync(3, o => o.DeliveryTimeMax = TimeSpan.FromMinutes(1), probeMs: StreamCluster.QuickProbeMs);
        InProcessSiloHandle victim = cluster.Silos[2];
        await cluster.PlaceSinkAsync("dying", 2);
        await cluster.PlaceSinkAsync("staying", 1);
        IAsyncStream<PooledBuffer> dying = cluster.StreamFrom(0, "dying");
        IAsyncStream<PooledBuffer> staying = cluster.StreamFrom(0, "staying");
        await dying.OnNextAsync(Payload.Make(0));
        Assert.Equal(victim.SiloAddress, (await Sink.Of("dying").NextAsync()).Silo);

        // Locate this consumer now, because the silo that dies may hold its directory entry.
        await staying.OnNextAsync(Payload.Make(0));
        Assert.Equal(0, (await Sink.Of("staying").NextAsync()).Number);

        Task kill = cluster.KillAsync(victim);
        bool reported = false;
        long sent = 1;
        Arrival? after = null;
        Sink.Of("dying").OnItem = a =>
        {
            if (!a.Silo.Equals(victim.SiloAddress))
                Volatile.Write(ref after, a);
            return Task.CompletedTask;
        };
        long start = Stopwatch.GetTimestamp();
        for (int i = 1; after is null && !reported; i++)
        {
            Assert.True(Stopwatch.GetElapsedTime(start) < Until.Limit, "The producer got no error, and nothing arrived.");
            try
            {
                await dying.OnNextAsync(Payload.Make(sent++));
            }
            catch (GridStreamException failure)
            {
                Assert.Equal(GridStreamFailureReason.DeliveryFailed, failure.Reason);
                reported = true;
            }

            // The other stream must not wait for the dead one.
            await staying.OnNextAsync(Payload.Make(i));
            Assert.Equal(i, (await Sink.Of("staying").NextAsync()).Number);
            await Task.Delay(2, TestContext.Current.CancellationToken);
        }

        await kill;
        if (reported)
        {
            // Calls for the consumer go to its silo for as long as that silo counts as alive.
            IClusterMembershipService membership = cluster.ServicesOf(0).GetRequiredService<IClusterMembershipService>();
            await Until.TrueAsync("the silo is known to be dead", () => membership.CurrentSnapshot.GetSiloStatus(victim.SiloAddress) == SiloStatus.Dead);
            cluster.ControlOf(0).Abandon(StreamCluster.IdOf("dying"));

            // The other silo, which may hold the consumer's directory entry, may learn of the death later. Until then, new sessions fail
            // like the last one.
            await Until.AnswersAsync("a new session arrives elsewhere", async () =>
            {
                try
                {
                    await dying.OnNextAsync(Payload.Make(sent++));
                }
                catch (GridStreamException failure) when (failure.Reason == GridStreamFailureReason.DeliveryFailed)
                {
                    cluster.ControlOf(0).Abandon(StreamCluster.IdOf("dying"));
                }

                return Volatile.Read(ref after) is not null;
            });
        }
    }

    [Fact]
    public async Task A_reactivated_consumer_resumes_after_the_last_acknowledgement()
    {
        StreamCluster cluster = longTimeout.Cluster;
        Sink sink = Sink.Of("reborn");
        IAsyncStream<PooledBuffer> stream = cluster.StreamFrom(0, "reborn");
        for (int i = 0; i < 5; i++)
        {
            await stream.OnNextAsync(Payload.Make(i));
            Assert.Equal(i, (await sink.NextAsync()).Number);
            await cluster.DeactivateSinkAsync("reborn");
        }

        Assert.Equal(5, sink.Activations);
    }

    [Fact]
    public async Task A_stopping_silo_notifies_its_producers()
    {
        StreamCluster cluster = await StreamCluster.StartAsync(2, o => (o.BytesPerStreamMax, o.DeliveryTimeMax) = (1024, TimeSpan.FromMinutes(1)));
        try
        {
            var gate = new TaskCompletionSource();
            Sink.Of("stopping").OnItem = _ => gate.Task;
            await cluster.PlaceSinkAsync("stopping", 0);
            Task held = cluster.StreamFrom(1, "stopping").OnNextAsync(Payload.Make(0, 2000));
            Task stop = cluster.StopAsync(cluster.Silos[1]);
            Assert.Equal(GridStreamFailureReason.Stopped, (await Assert.ThrowsAsync<GridStreamException>(() => held.WaitAsync(Until.Limit, TestContext.Current.CancellationToken))).Reason);
            gate.SetResult();
            await stop;
        }
        finally
        {
            await cluster.DisposeAsync();
        }
    }
}

using System.Diagnostics.Metrics;
using Grid.Admin.Queues;
using Grid.Client;
using Grid.Cluster.Tests.DurableStreams;
using Grid.WorkQueues;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Streams;
using Xunit;

namespace Grid.Cluster.Tests.WorkQueues;

/// <summary>Tests the view of both kinds of queues that the metrics, the admin page and the command line share.</summary>
[Collection(SharedStreamApp.Name)]
public sealed class QueueInspectionTests(StreamApp app)
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task The_gauges_follow_the_clock_and_leave_out_a_queue_that_cannot_be_read()
    {
        WorkQueue<string> queue = app.Grid.GetWorkQueue<string>("gauged");
        await queue.EnqueueAsync("waiting", cancellationToken: Token);
        await app.Grid.GetKeyspace<string, string>("grid-queue:broken").SetAsync("{broken}:jobs", "text", cancellationToken: Token);
        app.Time.Advance(TimeSpan.FromSeconds(3));

        Dictionary<string, double> expected = new()
        {
            ["grid.queue.lag gauged jobs"] = 1,
            ["grid.queue.oldest.age gauged jobs"] = 3,
            ["grid.queue.dead_letters gauged jobs"] = 0,
        };
        Assert.Equal(expected, Collect("grid-queue:broken", queue.KeyspaceName));
    }

    [Fact]
    public async Task The_dead_letters_of_a_stream_are_counted_listed_replayed_and_discarded()
    {
        IAsyncStream<int> stream = app.NewStream();
        (ISubscriberGrain grain, Probe probe) = app.NewSubscriber();
        probe.Handler = static _ => throw new FormatException("Cannot handle it.");
        await grain.SubscribeAsync(stream);
        await stream.OnNextBatchAsync([1, 2]);
        IInspectedQueue queue = QueueName.Of(app.Admin.KeyspaceName)!.Value.Open(app.Grid);
        QueueDeadLetter[] letters = [];
        await Until.AnswersAsync("both events are dead letters", async () =>
        {
            app.Time.Advance(TimeSpan.FromSeconds(1));
            IReadOnlyList<QueueDeadLetter> all = await queue.GetDeadLettersAsync(default, 100, Token);
            letters = [.. all.Where(letter => letter.Subject.StartsWith($"{stream.StreamId} ", StringComparison.Ordinal))];
            return letters.Length == 2;
        });
        Assert.EndsWith("Cannot handle it.", letters[0].Error, StringComparison.Ordinal);
        Assert.True(Collect(app.Admin.KeyspaceName)[$"grid.queue.dead_letters {StreamApp.Events} stream"] >= 2);

        probe.Handler = static _ => Task.CompletedTask;
        Assert.True(await queue.ReplayAsync(letters[0].Id, Token));
        await probe.ExpectAsync(1);
        await grain.UnsubscribeAsync();
        await Assert.ThrowsAsync<GridConflictException>(() => queue.ReplayAsync(letters[1].Id, Token));
        Assert.True(await queue.DiscardAsync(letters[1].Id, Token));
        Assert.False(await queue.DiscardAsync(letters[1].Id, Token));
    }

    /// <summary>Returns the value of each gauge, by its name and attributes.</summary>
    private Dictionary<string, double> Collect(params string[] keyspaces)
    {
        using ServiceProvider services = new ServiceCollection().AddMetrics().BuildServiceProvider();
        IMeterFactory meters = services.GetRequiredService<IMeterFactory>();
        _ = new QueueMetrics(meters, () => app.Grid, () => [.. keyspaces.Select(static name => QueueName.Of(name)!.Value)], Until.Limit);
        Dictionary<string, double> values = [];
        using MeterListener listener = new();
        listener.InstrumentPublished = (instrument, _) =>
        {
            if (instrument.Meter.Scope == meters)
                listener.EnableMeasurementEvents(instrument);
        };
        listener.SetMeasurementEventCallback<double>((instrument, value, tags, _) =>
            values.Add($"{instrument.Name} {tags[0].Value} {tags[1].Value}", value));
        listener.Start();
        listener.RecordObservableInstruments();
        return values;
    }
}

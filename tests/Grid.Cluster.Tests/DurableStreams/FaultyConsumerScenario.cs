using Grid.Client;
using Grid.DurableStreams;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Serialization;
using Orleans.Storage;
using Orleans.Streams;
using Xunit;

namespace Grid.Cluster.Tests.DurableStreams;

/// <summary>Runs badly behaved consumers beside healthy ones, and asserts rules 1 to 4 of the project's README.</summary>
/// <remarks>The seed selects the streams' partitions, the order of the events, and the events that fail.</remarks>
internal sealed class FaultyConsumerScenario(IGrid grid, int seed) : IAsyncDisposable
{
    private const int EventBytes = 8 << 10;
    private const int EventsPerQuota = FaultyApp.MaxBacklogBytes / EventBytes;
    private const int FewEvents = 6;
    private const int MaxCrashes = 5;

    private readonly Random _random = new(seed);
    private readonly FaultyApp _app = new(grid);
    private readonly List<Consumer> _consumers = [];
    private readonly TaskCompletionSource _thawed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly ServiceProvider _serialization = new ServiceCollection().AddSerializer().BuildServiceProvider();

    private DurableStreamAdmin Admin => grid.GetDurableStreamAdmin(StreamApp.Events);

    public async Task RunAsync()
    {
        await _app.StartAsync();
        Consumer gone = Add("gone", NewerGrain.Namespace);
        await PublishAsync([gone], 1);
        await ExpectSettledAsync(gone);
        await _app.StopNewerAsync();
        Consumer mapped = Add("of another version", NewerGrain.MappedNamespace);
        await PublishAsync([gone, mapped], FewEvents);

        await RunStuckConsumersAsync();
        await _app.StartNewerAsync();
        await ExpectSettledAsync(gone);
        await RunCrashingConsumerAsync();

        // The deployment ends, so every owner has the mapper.
        await _app.StopOlderAsync();
        await ExpectSettledAsync([.. _consumers]);
    }

    public async ValueTask DisposeAsync()
    {
        _thawed.TrySetResult();
        await _app.DisposeAsync();
        await _serialization.DisposeAsync();
    }

    private static async Task<GridOverloadedException?> TryPublishAsync(Consumer consumer)
    {
        RequestContext.Set("padding", new byte[EventBytes]);
        try
        {
            await consumer.Stream.OnNextAsync(consumer.Acknowledged.Count);
            consumer.Acknowledged.Add(consumer.Acknowledged.Count);
            return null;
        }
        catch (GridOverloadedException refusal)
        {
            return refusal;
        }
    }

    /// <summary>Publishes until the stream is refused for its own backlog, and not for a burst that the partition has yet to read.</summary>
    private static Task FillAsync(Consumer consumer) => Until.AnswersAsync($"rule 2: {consumer} reaches its own quota", async () =>
    {
        GridOverloadedException? refusal;
        while ((refusal = await TryPublishAsync(consumer)) is null)
            Assert.True(consumer.Acknowledged.Count < 3 * EventsPerQuota, $"Rule 2: {consumer} exceeds its quota.");
        return consumer.Acknowledged.Count >= EventsPerQuota - 1 && !refusal.Message.Contains("unread", StringComparison.Ordinal);
    });

    private async Task RunStuckConsumersAsync()
    {
        Consumer hanging = AddStuck("hanging");
        Consumer frozen = AddStuck("frozen", "durable-explicit");
        await frozen.Stream.SubscribeAsync((IAsyncObserver<int>)frozen.Probe);
        Consumer[] ring = [AddStuck("republishing"), AddStuck("republishing")];
        Republish(ring[0], ring[1]);
        Republish(ring[1], ring[0]);
        Consumer[] stuck = [hanging, frozen, .. ring];
        foreach (Consumer consumer in stuck)
            await FillAsync(consumer);
        ICarelessGrain outbox = _app.Grains.GetGrain<ICarelessGrain>($"outbox-{seed}");
        await AddThroughAsync(outbox, hanging, first: 1000);

        Consumer[] failing = [AddFailing(), AddRewinding(), await AddUnreadableAsync(), await AddNeverResumingAsync()];
        Consumer[] healthy = [.. Enumerable.Range(0, 8).Select(_ => Add("healthy"))];
        await PublishAsync([.. failing, .. healthy], FewEvents);
        await PublishAsync(healthy, 2 * EventsPerQuota);
        await ExpectSettledAsync([.. failing, .. healthy]);
        foreach (Consumer consumer in failing[..2])
            Assert.Equal(FaultyApp.MaxAttempts, consumer.Probe.Attempts.Count(consumer.IsPoison));
        await ExpectOnlyBacklogsStoredAsync(stuck.Sum(static consumer => consumer.Acknowledged.Count) + (2 * FewEvents));

        _thawed.SetResult();
        await ExpectSettledAsync(stuck);
        await PublishAsync([hanging], 1);
        await AddThroughAsync(outbox, hanging, first: 2000);

        // Rule 4: exactly the stored numbers must arrive.
        int[] stored = await outbox.GetStoredAsync();
        Assert.Equal([2000, 2001, 2002, 2003], stored);
        hanging.Acknowledged.AddRange(stored);
        await ExpectSettledAsync(hanging);
    }

    private static async Task AddThroughAsync(ICarelessGrain outbox, Consumer consumer, int first)
    {
        for (int number = first; number < first + 4; number++)
        {
            Exception? error = await Record.ExceptionAsync(() => outbox.AddAsync(consumer.Stream, number));
            Assert.True(error is null or GridOverloadedException or InconsistentStateException, $"{error}");
        }
    }

    /// <summary>Kills the newer silo whenever it starts to handle one event.</summary>
    private async Task RunCrashingConsumerAsync()
    {
        Consumer crashing = WithPoison(Add("crashing", NewerGrain.Namespace));
        crashing.Probe.Handler = number => crashing.IsPoison(number) ? new TaskCompletionSource().Task : Task.CompletedTask;
        await PublishAsync([crashing, Add("beside a crash", NewerGrain.Namespace)], FewEvents);
        for (int crashes = 0; ; crashes++)
        {
            await Until.TrueAsync("the event is attempted or skipped", () => Started() > crashes || IsPast());
            if (IsPast())
                return;
            Assert.True(crashes < MaxCrashes, "Rule 3: one event keeps crashing silos.");
            await _app.KillNewerAsync();
            await _app.StartNewerAsync();
        }

        int Started() => crashing.Probe.Attempts.Count(crashing.IsPoison);

        bool IsPast() => crashing.Probe.Numbers.Contains(FewEvents - 1);
    }

    private Consumer Add(string role, string space = ListenerGrain.Namespace)
    {
        string key = $"{role}-{_random.Next()}";
        _consumers.Add(new Consumer(key, _app.Streams.GetStream<int>(space, key), _app.Probes[key]));
        return _consumers[^1];
    }

    private Consumer AddStuck(string role, string space = ListenerGrain.Namespace)
    {
        Consumer consumer = Add(role, space);
        consumer.Probe.Handler = _ => _thawed.Task;
        return consumer;
    }

    /// <summary>Each original event causes a negative one on the other stream, which is full.</summary>
    private void Republish(Consumer from, Consumer to) => from.Probe.Handler = async number =>
    {
        await _thawed.Task;
        if (number >= 0)
            await to.Stream.OnNextAsync(-1);
    };

    private Consumer WithPoison(Consumer consumer)
    {
        int poison = _random.Next(1, FewEvents - 1);
        consumer.IsPoison = number => number == poison;
        return consumer;
    }

    private Consumer AddFailing()
    {
        Consumer consumer = WithPoison(Add("failing"));
        consumer.Probe.Handler = number => consumer.IsPoison(number) ? throw new FormatException("Poison.") : Task.CompletedTask;
        return consumer;
    }

    /// <summary>The failure deactivates the grain, which then resumes from the token of its last success.</summary>
    private Consumer AddRewinding()
    {
        Consumer consumer = WithPoison(Add("rewinding"));
        Probe probe = consumer.Probe;
        probe.Activating = () => Task.FromResult(probe.Start = probe.Events.LastOrDefault()?.Token);
        probe.Handler = number => consumer.IsPoison(number) ? throw new InconsistentStateException("Poison.") : Task.CompletedTask;
        return consumer;
    }

    private async Task<Consumer> AddNeverResumingAsync()
    {
        Consumer consumer = Add("never-resuming", "durable-explicit");
        consumer.IsPoison = static _ => true;
        ISubscriberGrain grain = _app.Grains.GetGrain<ISubscriberGrain>(consumer.Key);
        await grain.SubscribeAsync(consumer.Stream);
        await grain.DeactivateAsync(resumes: false);
        return consumer;
    }

    private async Task<Consumer> AddUnreadableAsync()
    {
        Consumer consumer = await AddNeverResumingAsync();
        await grid.GetKeyspace<string, string>("orleans:Default").SetAsync($"subscriber/{consumer.Key}/subscriber", "not JSON");
        return consumer;
    }

    private async Task PublishAsync(Consumer[] consumers, int eventsEach)
    {
        Consumer[] turns = [.. consumers.SelectMany(consumer => Enumerable.Repeat(consumer, eventsEach))];
        _random.Shuffle(turns);
        foreach (Consumer consumer in turns)
            await Until.AnswersAsync($"rule 2: {consumer} accepts an event", async () => await TryPublishAsync(consumer) is null);
    }

    /// <summary>Rule 1: each acknowledged event arrives in order or is a dead letter. Rule 3: only poison becomes one.</summary>
    private async Task ExpectSettledAsync(params Consumer[] consumers)
    {
        Serializer serializer = _serialization.GetRequiredService<Serializer>();
        foreach (Consumer consumer in consumers)
        {
            int[] dead = [];
            IReadOnlyList<StreamSubscriptionStatus> subscriptions = [];
            await Until.AnswersAsync($"rule 1: {consumer} has all its events", IsSettledAsync, Describe);
            Assert.Equal(consumer.Acknowledged.Where(consumer.IsPoison), dead.Distinct());
            Assert.Equal(consumer.Acknowledged.Except(dead), consumer.Probe.Numbers.Where(static number => number >= 0).Distinct());

            string Describe() => $"Acknowledged: {consumer.Acknowledged.Count}. Attempted: {string.Join(' ', consumer.Probe.Attempts)}. " +
                $"Dead letters: {string.Join(' ', dead)}. Subscriptions: {string.Join(' ', subscriptions)}";

            async Task<bool> IsSettledAsync()
            {
                subscriptions = await Admin.GetSubscriptionsAsync(consumer.Stream.StreamId);
                dead = [.. (await Admin.GetDeadLettersAsync())
                    .Where(letter => letter.StreamId == consumer.Stream.StreamId)
                    .Select(letter => (int)serializer.Deserialize<object>(letter.Payload.Span)!)];
                return !consumer.Acknowledged.Except(consumer.Probe.Numbers).Except(dead).Any();
            }
        }
    }

    private Task ExpectOnlyBacklogsStoredAsync(int undelivered) => Until.AnswersAsync("rule 2: the other events are trimmed", async () =>
    {
        long[] entries = await Task.WhenAll(Enumerable.Range(0, FaultyApp.Partitions).Select(partition =>
            grid.GetKeyspace(Admin.KeyspaceName).GetStream<byte[]>($"{{{StreamApp.Events}/{partition}}}:log").CountAsync().AsTask()));
        return entries.Sum() < undelivered + EventsPerQuota;
    });

    private sealed record Consumer(string Key, IAsyncStream<int> Stream, Probe Probe)
    {
        public List<int> Acknowledged { get; } = [];

        public Func<int, bool> IsPoison { get; set; } = static _ => false;

        public override string ToString() => $"stream '{Key}'";
    }
}

using System.Diagnostics;
using Grid.DurableStreams;
using Grid.Harness.Chaos.Load;
using Grid.Harness.Processes;
using Grid.Histories;
using Grid.Server;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Serialization;
using Orleans.Streams;

namespace Grid.Harness.Chaos.Delivery;

/// <summary>A round's streams that have a faulty subscriber beside their healthy one: one for each <see cref="ConsumerFault"/>.</summary>
internal sealed class FaultyConsumerLoad : IAsyncDisposable
{
    /// <summary>An event becomes a dead letter after four stored crashes. A crash of the partition's own silo can precede its record.</summary>
    private const int MaxCrashes = 6;

    private static readonly TimeSpan StepTimeout = TimeSpan.FromMinutes(2);

    private readonly HarnessClient _client;
    private readonly ChaosApplication _application;
    private readonly ConsumerSignals _signals;
    private readonly Dictionary<ConsumerFault, Producer> _producers = [];
    private readonly Dictionary<ConsumerFault, LoggedProcess> _subscribers = [];

    public FaultyConsumerLoad(HarnessClient client, string prefix, ChaosApplication application, PacedCallers callers)
    {
        _client = client;
        _application = application;
        _signals = new ConsumerSignals(application.Folder);
        foreach (ConsumerFault fault in Enum.GetValues<ConsumerFault>())
        {
            string key = FaultyStreams.KeyOf(prefix, fault);
            IAsyncStream<NumberedItem> stream = ChaosEvents.StreamOf(client, ChaosEvents.ImplicitNamespace, key);
            int batch = fault == ConsumerFault.Crashes ? FaultyStreams.EventsPerPoisonBatch : 1;
            _producers[fault] = new ClientProducer(key, isOrdered: true, callers, events => stream.OnNextBatchAsync(events), batch);
        }
    }

    public IEnumerable<Producer> Producers => _producers.Values;

    /// <summary>The producer that sends only in <see cref="RunPoisonEventAsync"/>.</summary>
    public Producer Poison => _producers[ConsumerFault.Crashes];

    /// <summary>The number of dead letters that <see cref="GetHistoriesAsync"/> has found.</summary>
    public int DeadLetters { get; private set; }

    /// <summary>The number of processes that poison events have killed.</summary>
    public int Crashes { get; private set; }

    private DurableStreamAdmin Admin => _client.Grid.GetDurableStreamAdmin(ChaosEvents.Provider);

    /// <summary>Starts the subscribers that are processes, and then freezes one and kills the other.</summary>
    /// <exception cref="CommandException">A process did not subscribe.</exception>
    public async Task StartAsync(CancellationToken cancellation)
    {
        foreach (ConsumerFault fault in new[] { ConsumerFault.Frozen, ConsumerFault.Gone })
        {
            string[] command = _application.CommandOf(ChaosApplication.SubscriberCommand, _producers[fault].Name);
            LoggedProcess process = _subscribers[fault] = LoggedProcess.Start(command, TextWriter.Null, ready: ChaosCluster.ReadyText);
            await process.UntilReadyAsync(StepTimeout, cancellation);
            if (!process.IsReady)
                throw new CommandException(ExitCode.Failed, $"a client did not subscribe. Its output:{Environment.NewLine}{process.LastLines}");
        }

        _subscribers[ConsumerFault.Frozen].Freeze();
        _subscribers[ConsumerFault.Gone].Kill();
    }

    /// <summary>Publishes an event whose handler kills its process, and restarts the silos until the subscription has passed it.</summary>
    /// <returns>Null, or a description of the problem.</returns>
    public async Task<string?> RunPoisonEventAsync(ChaosCluster cluster, ClusterObserver observer, CancellationToken cancellation)
    {
        int limit = Crashes + MaxCrashes;
        _signals.AllowCrash();
        await Poison.SendAsync();
        if (Poison.Sent[^1] is not { Outcome: HistoryOutcome.Done, Number: var last })
            return "the healthy cluster did not accept the poison event";

        long began = Stopwatch.GetTimestamp();
        while (!DeliveryLog.Read(_application.Folder)[FaultyStreams.RecordNameOf(Poison.Name)].Any(item => item.Number == last))
        {
            if (Stopwatch.GetElapsedTime(began) > StepTimeout)
                return $"the poison event was neither attempted nor skipped within {StepTimeout.TotalSeconds} s";
            await Task.Delay(ConsumerSignals.PollInterval, cancellation);
            if (cluster.Down is not [_, ..] down)
                continue;

            await observer.NoteGoneAsync([.. down.Select(ChaosCluster.NameOf)]);
            if (await cluster.UntilHealthyAsync(observer, StepTimeout, cancellation) is { } missing)
                return $"the cluster did not recover from a poison event: {missing}";
            if (_signals.IsCrashAllowed)
                continue;
            if (++Crashes > limit)
                return $"one event has crashed more than {MaxCrashes} silos";
            _signals.AllowCrash();
            began = Stopwatch.GetTimestamp();
        }

        return null;
    }

    /// <summary>Ends the faults, so that the consumers catch up.</summary>
    public void Repair()
    {
        foreach (Producer producer in Producers)
            _signals.Repair(producer.Name);
        _subscribers[ConsumerFault.Frozen].Thaw();
    }

    /// <summary>Returns the histories of the faulty consumers, in which a justified dead letter needs no delivery.</summary>
    public async Task<List<DeliveryHistory>> GetHistoriesAsync(ILookup<string, DeliveredItem> deliveries)
    {
        HashSet<NumberedItem> dead = await ReadDeadLettersAsync();
        DeadLetters = dead.Count(item => Producers.Any(producer => producer.Name == item.Producer));
        List<DeliveryHistory> histories = [];
        foreach ((ConsumerFault fault, Producer producer) in _producers)
        {
            if (fault == ConsumerFault.Gone || (fault == ConsumerFault.Frozen && !await HasClientAsync(producer.Name)))
                continue;
            string name = FaultyStreams.RecordNameOf(producer.Name);
            SentItem[] sent = [.. producer.Sent.Select(item => IsExcused(item) ? item with { Outcome = HistoryOutcome.Unknown } : item)];

            // A repeated delivery republishes its item under a new token.
            histories.Add(new(name, sent, [.. deliveries[name].Select(static item => item with { Identity = "" })], IsOrdered: true));

            bool IsExcused(SentItem item) => MayFail(fault, item.Number) && dead.Contains(new NumberedItem(producer.Name, item.Number));
        }

        return histories;
    }

    public async ValueTask DisposeAsync()
    {
        foreach (LoggedProcess subscriber in _subscribers.Values)
            await subscriber.DisposeAsync();
    }

    /// <summary>A hanging call is in flight during every crash, so it can be blamed for them.</summary>
    private static bool MayFail(ConsumerFault fault, long number) => fault == ConsumerFault.Crashes
        ? FaultyStreams.IsPoison(number)
        : fault is ConsumerFault.Hangs or ConsumerFault.FailsToActivate or ConsumerFault.NeverResumes;

    /// <summary>A client loses its subscription when it has been frozen for a minute.</summary>
    private async Task<bool> HasClientAsync(string key) =>
        (await Admin.GetSubscriptionsAsync(StreamId.Create(ChaosEvents.ImplicitNamespace, key))).Any(static one => !one.IsImplicit);

    private async Task<HashSet<NumberedItem>> ReadDeadLettersAsync()
    {
        Serializer serializer = _client.Cluster.ServiceProvider.GetRequiredService<Serializer>();
        List<StreamDeadLetter> letters = [];
        while (await Admin.GetDeadLettersAsync(letters is [.., var last] ? last.Id : default) is [_, ..] page)
            letters.AddRange(page);
        return [.. letters.Select(letter => (NumberedItem)serializer.Deserialize<object>(letter.Payload.Span)!)];
    }
}

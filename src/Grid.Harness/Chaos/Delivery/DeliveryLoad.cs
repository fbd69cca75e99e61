using System.Diagnostics;
using Grid.Harness.Chaos.Load;
using Grid.Histories;

namespace Grid.Harness.Chaos.Delivery;

/// <summary>The numbered events and jobs of a round.</summary>
internal sealed class DeliveryLoad : IAsyncDisposable
{
    /// <summary>The time that the consumers have to catch up after the last fault. An item that is still missing then is lost.</summary>
    private static readonly TimeSpan CatchUpTimeout = TimeSpan.FromMinutes(2);
    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(2);

    private readonly PacedCallers _callers = new();
    private readonly Producer[] _events = [];
    private readonly Producer[] _jobs = [];
    private readonly string _folder;
    private readonly int _rate;

    public DeliveryLoad(IReadOnlyList<HarnessClient> clients, int round, ChaosOptions options)
    {
        _folder = ChaosCluster.DeliveriesOf(options);
        _rate = options.Messages;
        if (_rate == 0)
            return;
        Faulty = new FaultyConsumerLoad(clients[0], $"events-{round}", ChaosApplication.Of(options), _callers);
        _events = [.. ChaosEvents.CreateProducers(clients, $"events-{round}", options, _callers), .. Faulty.Producers];
        _jobs = [.. ChaosJobs.CreateProducers(clients, $"jobs-{round}", options, _callers)];
    }

    /// <summary>The faulty consumers, or null if the run has no messages.</summary>
    public FaultyConsumerLoad? Faulty { get; }

    /// <summary>The result that <see cref="FinishAsync"/> has found for the events.</summary>
    public DeliveryReport Events { get; private set; } = DeliveryReport.Empty;

    /// <summary>The result that <see cref="FinishAsync"/> has found for the jobs.</summary>
    public DeliveryReport Jobs { get; private set; } = DeliveryReport.Empty;

    /// <inheritdoc cref="PacedCallers.Unexpected"/>
    public IEnumerable<string> Unexpected => _callers.Unexpected;

    /// <summary>Starts the faulty clients and then the producers, unless the run has no messages.</summary>
    public async Task StartAsync(int seed, CancellationToken cancellation)
    {
        if (Faulty is null)
            return;
        await Faulty.StartAsync(cancellation);
        Producer[] all = [.. _events.Except([Faulty.Poison]), .. _jobs];
        _callers.Start(all.Length, _rate, unchecked(seed * 15_485_863), (caller, _) => all[caller].SendAsync());
    }

    /// <returns>Null, or a description of hung calls.</returns>
    public Task<string?> StopAsync() => _callers.StopAsync("sending an event or job");

    /// <summary>Waits for the consumers to catch up after the producers have stopped, and checks the deliveries.</summary>
    /// <returns>Null, or the reason why the deliveries could not be checked.</returns>
    public async Task<string?> FinishAsync(CancellationToken cancellation)
    {
        if (Faulty is not { } faulty)
            return null;

        // The healthy consumers must catch up while the faulty ones are still stuck.
        if (await RepeatAsync(CheckAsync, cancellation) is { } problem)
            return problem;
        faulty.Repair();
        DeliveryReport healthy = Events;
        return await RepeatAsync(CheckFaultyAsync, cancellation);

        async Task<bool> CheckFaultyAsync()
        {
            List<DeliveryHistory> histories = await faulty.GetHistoriesAsync(DeliveryLog.Read(_folder));
            string[] violations = [.. healthy.Violations, .. histories.SelectMany(DeliveryChecker.Check)];
            Events = healthy with { Violations = violations, DeadLetters = faulty.DeadLetters, Crashes = faulty.Crashes };
            return !histories.SelectMany(DeliveryChecker.Undelivered).Any();
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _callers.DisposeAsync();
        if (Faulty is not null)
            await Faulty.DisposeAsync();
    }

    /// <summary>Repeats a check until it finds all items, or the time is up.</summary>
    private static async Task<string?> RepeatAsync(Func<Task<bool>> check, CancellationToken cancellation)
    {
        long began = Stopwatch.GetTimestamp();
        while (true)
        {
            bool isLast = Stopwatch.GetElapsedTime(began) > CatchUpTimeout;
            try
            {
                if (await check() || isLast)
                    return null;
            }
            catch (Exception failure) when (ChaosEvents.IsOutage(failure))
            {
                if (isLast)
                    return $"an outbox or the dead letters cannot be read: {failure.Message}";
            }

            await Task.Delay(PollInterval, cancellation);
        }
    }

    /// <summary>Updates the reports, and returns whether all acknowledged items have been delivered.</summary>
    private async Task<bool> CheckAsync()
    {
        ILookup<string, DeliveredItem> deliveries = DeliveryLog.Read(_folder);
        DeliveryHistory[] events = await Task.WhenAll(_events.Select(producer => producer.GetHistoryAsync(deliveries)));
        DeliveryHistory[] jobs = await Task.WhenAll(_jobs.Select(producer => producer.GetHistoryAsync(deliveries)));
        Events = DeliveryReport.Of(events);
        Jobs = DeliveryReport.Of(jobs);
        return !events.Concat(jobs).SelectMany(DeliveryChecker.Undelivered).Any();
    }
}

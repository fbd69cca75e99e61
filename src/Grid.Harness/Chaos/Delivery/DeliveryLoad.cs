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
    private readonly Producer[] _events;
    private readonly Producer[] _jobs;
    private readonly string _folder;

    /// <summary>Starts the producers, unless the run has no messages.</summary>
    public DeliveryLoad(IReadOnlyList<HarnessClient> clients, int round, ChaosOptions options, RoundPlan plan)
    {
        bool isEnabled = options.Messages > 0;
        _folder = ChaosCluster.DeliveriesOf(options);
        _events = isEnabled ? [.. ChaosEvents.CreateProducers(clients, $"events-{round}", options, _callers)] : [];
        _jobs = isEnabled ? [.. ChaosJobs.CreateProducers(clients, $"jobs-{round}", options, _callers)] : [];
        Producer[] all = [.. _events, .. _jobs];
        _callers.Start(all.Length, options.Messages, unchecked(plan.Seed * 15_485_863), (caller, _) => all[caller].SendAsync());
    }

    /// <summary>The result that <see cref="FinishAsync"/> has found for the events.</summary>
    public DeliveryReport Events { get; private set; } = DeliveryReport.Empty;

    /// <summary>The result that <see cref="FinishAsync"/> has found for the jobs.</summary>
    public DeliveryReport Jobs { get; private set; } = DeliveryReport.Empty;

    /// <inheritdoc cref="PacedCallers.Unexpected"/>
    public IEnumerable<string> Unexpected => _callers.Unexpected;

    /// <returns>Null, or a description of hung calls.</returns>
    public Task<string?> StopAsync() => _callers.StopAsync("sending an event or job");

    /// <summary>Waits for the consumers to catch up after the producers have stopped, and checks the deliveries.</summary>
    /// <returns>Null, or the reason why the deliveries could not be checked.</returns>
    public async Task<string?> FinishAsync(CancellationToken cancellation)
    {
        if (_jobs.Length == 0)
            return null;
        long began = Stopwatch.GetTimestamp();
        while (true)
        {
            bool isLast = Stopwatch.GetElapsedTime(began) > CatchUpTimeout;
            try
            {
                if (await CheckAsync() || isLast)
                    return null;
            }
            catch (Exception failure) when (ChaosEvents.IsOutage(failure))
            {
                if (isLast)
                    return $"the state of an outbox cannot be read: {failure.Message}";
            }

            await Task.Delay(PollInterval, cancellation);
        }
    }

    public ValueTask DisposeAsync() => _callers.DisposeAsync();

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

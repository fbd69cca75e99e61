using Grid.Client;
using Grid.Client.Stores;
using Grid.Formats.Operations;
using Grid.Silo.Keyspaces;
using Grid.Silo.Time;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Stores;

/// <summary>Records this silo's backing stores in the cluster, again if an operator removes one, and runs their preloads.</summary>
internal sealed partial class StoreStartup(
    IEnumerable<StoreRegistration> registrations,
    RegisteredStores stores,
    StoreInstruments instruments,
    StoreReports reports,
    RoutingChanges changes,
    GridSettings settings,
    TimeProvider time,
    ILogger<StoreStartup> logger) : SiloLoop
{
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(250);

    /// <summary>The interval of the checks that find nothing to do, and of the attempts that need an operator.</summary>
    private static readonly TimeSpan CheckInterval = TimeSpan.FromSeconds(2);

    /// <summary>A delay is reported each time that it has lasted this much longer.</summary>
    private static readonly TimeSpan ReportInterval = TimeSpan.FromSeconds(15);

    /// <summary>For each delayed keyspace, the timestamp of its first delay or its latest report.</summary>
    private readonly Dictionary<string, long> _delayedAt = [];

    /// <inheritdoc/>
    protected override ILogger Logger => logger;

    protected override Task PrepareAsync(CancellationToken cancellation)
    {
        instruments.Observe(reports);
        return Task.CompletedTask;
    }

    protected override Task RunAsync(CancellationToken stopping) => !registrations.Any()
        ? Task.CompletedTask
        : Task.WhenAll(registrations
            .Where(static store => store.Options.Preload)
            .Select(store => PreloadAsync(store, stopping))
            .Append(AttachAsync(stopping)));

    private async Task AttachAsync(CancellationToken stopping)
    {
        while (true)
        {
            bool isDelayed = false;
            foreach (IGrouping<RoutingSetting, StoreRegistration> alike in
                registrations.Where(store => Served(store).IsPending)
                    .GroupBy(static store => (RoutingSetting)new BackingStoreSetting(store.StoresWrites)))
            {
                // Each change asks all silos and shards, so the stores share one unless a keyspace is unsuitable.
                RoutingRefusal? shared = await TryAttachAsync([.. alike.Select(static store => store.Keyspace)], alike.Key).WaitAsync(stopping);
                foreach (StoreRegistration store in alike)
                {
                    RoutingRefusal? refusal = shared is { IsTransient: false }
                        ? await TryAttachAsync([store.Keyspace], alike.Key).WaitAsync(stopping)
                        : shared;
                    isDelayed |= refusal is { IsTransient: true };
                    Report(store, refusal);
                }
            }

            await Task.Delay(isDelayed ? RetryDelay : CheckInterval, time, stopping);
        }
    }

    private BackedKeyspace Served(StoreRegistration store) => settings.Current.Routing.FindBacked(store.Keyspace)!;

    private async Task<RoutingRefusal?> TryAttachAsync(string[] keyspaces, RoutingSetting setting)
    {
        try
        {
            return await changes.SetAsync(keyspaces, setting);
        }
        catch (Exception failure)
        {
            // Each storage provider has its own exceptions.
            return new RoutingRefusal($"the cluster metadata is unavailable: {failure.Message}", IsTransient: true);
        }
    }

    private void Report(StoreRegistration store, RoutingRefusal? refusal)
    {
        if (refusal is { IsTransient: true })
        {
            ReportDelay(store.Keyspace, refusal.Reason);
            return;
        }

        _delayedAt.Remove(store.Keyspace);
        reports.Delays.TryRemove(store.Keyspace, out _);
        string? problem = refusal is null ? null : $"keyspace '{store.Keyspace}' cannot get its backing store, because {refusal.Reason}";
        if (problem is not null && problem == Served(store).Problem)
            return;
        if (problem is not null)
            LogRefused(problem);
        settings.Register(store.Keyspace, stores.SettingsOf(store) with { Problem = problem });
    }

    /// <summary>Misses and writes keep waiting, because the cluster may only be starting.</summary>
    private void ReportDelay(string keyspace, string reason)
    {
        bool isLong = !_delayedAt.TryAdd(keyspace, time.GetTimestamp()) && time.GetElapsedTime(_delayedAt[keyspace]) >= ReportInterval;
        LogDelayed(isLong ? LogLevel.Warning : LogLevel.Debug, keyspace, reason);
        if (!isLong)
            return;
        _delayedAt[keyspace] = time.GetTimestamp();
        reports.Delays[keyspace] = $"the cluster has yet to record the backing store of keyspace '{keyspace}', because {reason}";
    }

    private async Task PreloadAsync(StoreRegistration store, CancellationToken stopping)
    {
        while (Served(store).IsPending)
            await Task.Delay(RetryDelay, time, stopping);
        PreloadProgress totals = await stores.PreloadAsync(store, failure => LogPreloadFailed(failure, store.Keyspace), stopping);
        LogPreloaded(store.Keyspace, totals.Found);
    }

    [LoggerMessage(EventId = 3702, Message = "Recording the backing store of keyspace {Keyspace} is delayed: {Reason}")]
    private partial void LogDelayed(LogLevel level, string keyspace, string reason);

    [LoggerMessage(EventId = 3703, Level = LogLevel.Error, Message = "Misses and writes are refused: {Problem}")]
    private partial void LogRefused(string problem);

    [LoggerMessage(EventId = 3704, Level = LogLevel.Warning, Message = "Failed to preload keyspace {Keyspace}; retrying")]
    private partial void LogPreloadFailed(Exception failure, string keyspace);

    [LoggerMessage(EventId = 3705, Level = LogLevel.Information, Message = "Preloaded {Entries} entries of keyspace {Keyspace}")]
    private partial void LogPreloaded(string keyspace, long entries);
}

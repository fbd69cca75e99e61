using Grid.Client;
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
            foreach (StoreRegistration store in registrations.Where(store => Served(store).IsPending))
            {
                RoutingRefusal? refusal = await TryAttachAsync(store).WaitAsync(stopping);
                isDelayed |= refusal is { IsTransient: true };
                Report(store, refusal);
            }

            await Task.Delay(isDelayed ? RetryDelay : CheckInterval, time, stopping);
        }
    }

    private BackedKeyspace Served(StoreRegistration store) => settings.Current.Routing.FindBacked(store.Keyspace)!;

    private async Task<RoutingRefusal?> TryAttachAsync(StoreRegistration store)
    {
        try
        {
            return await changes.SetAsync([store.Keyspace], store.Setting);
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
            LogDelayed(store.Keyspace, refusal.Reason);
            return;
        }

        string? problem = refusal is null ? null : $"keyspace '{store.Keyspace}' cannot get its backing store, because {refusal.Reason}";
        if (problem is not null && problem == Served(store).Problem)
            return;
        if (problem is not null)
            LogRefused(problem);
        settings.Register(store.Keyspace, store.ToSettings() with { Problem = problem });
    }

    private async Task PreloadAsync(StoreRegistration store, CancellationToken stopping)
    {
        while (Served(store).IsPending)
            await Task.Delay(RetryDelay, time, stopping);
        PreloadProgress totals = await stores.PreloadAsync(store, failure => LogPreloadFailed(failure, store.Keyspace), stopping);
        LogPreloaded(store.Keyspace, totals.Found);
    }

    [LoggerMessage(
        EventId = 3702,
        Level = LogLevel.Debug,
        Message = "Recording the backing store of keyspace {Keyspace} is delayed: {Reason}")]
    private partial void LogDelayed(string keyspace, string reason);

    [LoggerMessage(EventId = 3703, Level = LogLevel.Error, Message = "Misses and writes are refused: {Problem}")]
    private partial void LogRefused(string problem);

    [LoggerMessage(EventId = 3704, Level = LogLevel.Warning, Message = "Failed to preload keyspace {Keyspace}; retrying")]
    private partial void LogPreloadFailed(Exception failure, string keyspace);

    [LoggerMessage(EventId = 3705, Level = LogLevel.Information, Message = "Preloaded {Entries} entries of keyspace {Keyspace}")]
    private partial void LogPreloaded(string keyspace, long entries);
}

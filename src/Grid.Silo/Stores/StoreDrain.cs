using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Node.Primaries;
using Grid.Silo.Events;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Stores;

/// <summary>Stores the unsaved entries of a draining silo's primaries, and reports those that remain.</summary>
/// <remarks>Nothing depends on it while the shards have other copies or disks, because the marks stay with the entries.</remarks>
internal sealed partial class StoreDrain(
    LocalShards shards, StoreReports reports, EventRing events, TimeProvider time, ILogger<StoreDrain> logger)
{
    private static readonly TimeSpan MaxWaitBeforeHandover = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan MaxFinalWait = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(20);

    /// <summary>
    /// Waits until the earlier writes are stored, unless their store is failing or takes too long, and reports what remains.
    /// </summary>
    /// <param name="isFinal">Whether the silo stops with its remaining primaries, instead of handing them over.</param>
    /// <param name="cancellation">Ends the wait.</param>
    public async Task FlushAsync(bool isFinal, CancellationToken cancellation)
    {
        if (reports.Read().Length == 0)
            return;
        long began = time.GetTimestamp();
        TimeSpan maxWait = isFinal ? MaxFinalWait : MaxWaitBeforeHandover;
        TimeSpan waited;
        BackingStoreStatus[] statuses;
        do
        {
            foreach (int shard in shards.Shards())
                shards.Find(shard)?.Post(static (primary, _, now) => primary.HurryStores(now), 0);
            await Task.Delay(PollInterval, time, cancellation).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            waited = time.GetElapsedTime(began);
            statuses = reports.Read();
        }
        while (waited < maxWait && !cancellation.IsCancellationRequested
            && Array.Exists(statuses, status => IsWorthWaiting(status, waited, isFinal)));

        foreach (BackingStoreStatus status in statuses.Where(static status => status.UnsavedEntries > 0))
            Report(status, isFinal);
    }

    /// <summary>Before a handover, new writes may keep arriving, so only the earlier ones count.</summary>
    private static bool IsWorthWaiting(BackingStoreStatus status, TimeSpan waited, bool isFinal) =>
        status is { IsFailing: false, Problem: null } && status.UnsavedEntries > status.SetAsideEntries
        && (isFinal || status.OldestUnsavedAge + PollInterval >= waited);

    private void Report(BackingStoreStatus status, bool isFinal)
    {
        string cause = status.Problem ?? (status.IsFailing || status.SetAsideEntries > 0 ? status.LastError : null) ?? "they are recent";
        if (isFinal)
            LogRemaining(status.UnsavedEntries, status.Keyspace, status.SetAsideEntries, cause);
        else
            LogHandedOver(status.UnsavedEntries, status.Keyspace, status.SetAsideEntries, cause);
        string action = isFinal ? "stopping with" : "handing over";
        events.Add(
            EventKind.Drain,
            isFinal ? EventSeverity.Warning : EventSeverity.Info,
            $"the silo is {action} {status.UnsavedEntries} unsaved entries of keyspace '{status.Keyspace}': {cause}");
    }

    [LoggerMessage(
        EventId = 3706,
        Level = LogLevel.Information,
        Message = "{Entries} entries of keyspace {Keyspace} are unsaved ({SetAside} set aside) and stay with their shards: {Reason}")]
    private partial void LogHandedOver(long entries, string keyspace, long setAside, string reason);

    [LoggerMessage(
        EventId = 3707,
        Level = LogLevel.Warning,
        Message = "The silo is stopping with {Entries} unsaved entries of keyspace {Keyspace} ({SetAside} set aside): {Reason}. "
            + "The next primaries store them, unless their shards have neither other copies nor a data directory")]
    private partial void LogRemaining(long entries, string keyspace, long setAside, string reason);
}

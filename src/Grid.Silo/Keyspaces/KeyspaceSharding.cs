using System.Threading.Channels;
using Grid.Client;
using Grid.Silo.Time;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Keyspaces;

/// <summary>
/// Creates single-shard keyspaces. In the background, it applies the configured ones and follows each change to its end.
/// </summary>
/// <remarks>Thread-safe.</remarks>
internal sealed partial class KeyspaceSharding(
    IServiceProvider services,
    RoutingChanges changes,
    ClusterKeyspaces keyspaces,
    GridSettings settings,
    TimeProvider time,
    ILogger<KeyspaceSharding> logger) : SiloLoop
{
    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(1);

    private readonly TaskCompletionSource _configured = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Completes when the single-shard keyspaces in this silo's configuration have been applied or refused.</summary>
    public Task Configured => _configured.Task;

    /// <inheritdoc/>
    protected override ILogger Logger => logger;

    /// <summary>
    /// Makes keyspaces single-shard keyspaces, and updates the routing of this silo's client. Waits for as long as the cluster or one of
    /// its silos is unavailable.
    /// </summary>
    /// <returns>Null on success. Otherwise the reason, such as a keyspace that has entries; the empty ones are changed anyway.</returns>
    public async Task<string?> EnsureSingleShardAsync(IReadOnlyCollection<string> names, CancellationToken cancellation)
    {
        while (true)
        {
            RoutingRefusal? refusal = await TrySetAsync(names).WaitAsync(cancellation);
            if (refusal is not { IsTransient: true })
            {
                if (names.Count > 0 && services.GetRequiredService<IGrid>().GetKeyspace(names.First()) is Client.Keyspaces.Keyspace own)
                    await own.Calls.Dispatcher.Rerouting.RefreshAsync(cancellation);
                return refusal?.Reason;
            }

            LogWaiting(refusal.Reason);
            await Task.Delay(RetryDelay, time, cancellation);
        }
    }

    protected override Task RunAsync(CancellationToken stopping) => RunConcurrentlyAsync(stopping, ApplyConfigurationAsync, FollowChangesAsync);

    private async Task<RoutingRefusal?> TrySetAsync(IReadOnlyCollection<string> names)
    {
        try
        {
            return await changes.SetAsync(names, isSingleShard: true);
        }
        catch (Exception failure)
        {
            // Each storage provider has its own exceptions.
            return new RoutingRefusal($"the cluster metadata is unavailable: {failure.Message}", IsTransient: true);
        }
    }

    private Task ApplyConfigurationAsync(CancellationToken stopping)
    {
        string[] applied = [];
        return OnEverySettingsChangeAsync(
            async () =>
            {
                GridOptions options = settings.Current;
                string[] wanted = [.. options.Keyspaces.Where(static pair => pair.Value.SingleShard).Select(static pair => pair.Key)
                    .Union(options.RespSingleShard ? options.RespKeyspaces : [])];
                if (wanted.Except(applied).ToArray() is { Length: > 0 } added && await EnsureSingleShardAsync(added, stopping) is { } reason)
                    LogNotApplied(reason);
                applied = wanted;
                _configured.TrySetResult();
            },
            stopping);
    }

    /// <summary>Polls while keyspaces are frozen, in case the final notification is lost or the changing silo has failed.</summary>
    private Task FollowChangesAsync(CancellationToken stopping) => OnEverySettingsChangeAsync(
        async () =>
        {
            (string Id, long Since) seen = ("", 0);
            while (settings.Current.Routing.Frozen.Count > 0)
            {
                await Task.Delay(RoutingChanges.PollInterval, time, stopping);

                // A conversion is never abandoned, because another silo continues it.
                string changeId = keyspaces.State.Routing is { IsConverting: false } routing ? routing.ChangeId : "";
                if (changeId != seen.Id)
                    seen = (changeId, time.GetTimestamp());
                bool isAbandoned = changeId.Length > 0 && time.GetElapsedTime(seen.Since) > RoutingChanges.MaxFreezeTime;
                try
                {
                    await (isAbandoned ? changes.CancelAsync(changeId) : keyspaces.InspectAsync());
                }
                catch (Exception failure) when (!stopping.IsCancellationRequested)
                {
                    LogWaiting(failure.Message);
                }
            }
        },
        stopping);

    /// <summary>Runs an action now and after each change to the settings. Changes during a run are coalesced.</summary>
    private async Task OnEverySettingsChangeAsync(Func<Task> action, CancellationToken stopping)
    {
        Channel<bool> signal = Channel.CreateBounded<bool>(1);
        void OnChanged(GridOptions _) => signal.Writer.TryWrite(true);
        settings.Changed += OnChanged;
        try
        {
            do
                await action();
            while (await signal.Reader.ReadAsync(stopping));
        }
        finally
        {
            settings.Changed -= OnChanged;
        }
    }

    [LoggerMessage(EventId = 2006, Level = LogLevel.Debug, Message = "A change to the keyspace routing is delayed: {Reason}")]
    private partial void LogWaiting(string reason);

    [LoggerMessage(EventId = 2007, Level = LogLevel.Error,
        Message = "A keyspace that is configured with SingleShard stays spread over all shards: {Reason}")]
    private partial void LogNotApplied(string reason);
}

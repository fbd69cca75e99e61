using Grid.Silo.Contracts;
using Grid.Silo.Membership;
using Grid.Silo.Metadata;
using Grid.Silo.Requests;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Hosting;

/// <summary>Locates the primaries and calls one of them before an application's silo becomes active in a running cluster.</summary>
/// <remarks>
/// Other silos place the application's grains on a silo as soon as it is active. Their first calls would wait while it compiles Orleans'
/// placement and the serializer of the metadata. The warm-up is an optimization, so no failure stops the silo.
/// </remarks>
internal sealed partial class JoinWarmUp(
    SiloMembership membership,
    PrimaryMap primaries,
    ClusterBootstrap bootstrap,
    ShardRecordStore records,
    IGrainFactory grains,
    ILogger<JoinWarmUp> logger) : ILifecycleParticipant<ISiloLifecycle>
{
    private const int Shard = 0;

    private static readonly TimeSpan MaxWait = TimeSpan.FromSeconds(3);

    public void Participate(ISiloLifecycle lifecycle) =>
        lifecycle.Subscribe(nameof(JoinWarmUp), ServiceLifecycleStage.ValidateInitialConnectivity, WaitAsync);

    private async Task WaitAsync(CancellationToken cancellation)
    {
        if (membership.Current.Active.Count == 0)
            return;
        await Task.Run(WarmUpAsync, cancellation).WaitAsync(MaxWait, cancellation).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private async Task WarmUpAsync()
    {
        try
        {
            await primaries.RefreshAsync();

            // A shard without a primary may be waiting for this silo.
            if (primaries.SiloOf(Shard) is null)
                return;
            Task call = grains.GetGrain<IShardReplicationGrain>(Shard).EnsureAsync().AsTask();
            await Task.WhenAll(call, bootstrap.Store.ReadAsync(), records.ReadAsync(Shard));
        }
        catch (Exception failure)
        {
            LogFailed(failure);
        }
    }

    [LoggerMessage(EventId = 1947, Level = LogLevel.Debug, Message = "Failed to warm up before joining; the first calls will take longer")]
    private partial void LogFailed(Exception failure);
}

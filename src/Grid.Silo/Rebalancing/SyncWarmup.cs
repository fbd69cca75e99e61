using Grid.Client.Contracts;
using Grid.Silo.Contracts;
using Grid.Silo.Membership;
using Grid.Silo.Metadata;
using Grid.Silo.Services;
using Grid.Silo.Snapshots;
using Grid.Silo.Time;
using Grid.Storage;
using Microsoft.Extensions.Logging;
using Orleans.Serialization.Serializers;

namespace Grid.Silo.Rebalancing;

/// <summary>
/// Runs the code of a full sync once before it is needed, because a first call loads types, compiles methods and creates serializers. The
/// loop does that when this silo has data and first sees another silo join.
/// </summary>
internal sealed class SyncWarmup(
    SiloMembership membership,
    IGridSiloServiceClient silos,
    ClusterBootstrap bootstrap,
    PagePool pages,
    CodecProvider codecs,
    BackgroundThreads threads,
    ILogger<SyncWarmup> logger) : SiloLoop
{
    /// <summary>A sync of less data is too short to need any preparation.</summary>
    public const long MinDataBytes = 32 << 20;

    /// <inheritdoc/>
    protected override ILogger Logger => logger;

    /// <summary>Runs the code that needs no other silo, on a background thread.</summary>
    public Task RehearseLocallyAsync() => threads.RunAsync(() =>
    {
        codecs.GetCodec<AttachCall>();
        codecs.GetCodec<UsageMessage>();
        return SnapshotRehearsal.RunAsync(pages);
    });

    /// <summary>Makes the calls that follow a join, without any effect. This prepares the other silo too.</summary>
    public async Task RehearseCallsAsync(string silo)
    {
        IGridSiloService there = silos.At(silo);
        await bootstrap.Store.ReadAsync().ConfigureAwait(false);
        await there.GetReignsAsync().ConfigureAwait(false);
        await there.GetPlacesAsync().ConfigureAwait(false);
        await there.GrantAsync([]).ConfigureAwait(false);
        await there.ReplicateAsync(new BatchBundle(0)).ConfigureAwait(false);
        await there.AcknowledgeAsync([]).ConfigureAwait(false);
    }

    protected override async Task RunAsync(CancellationToken stopping)
    {
        await foreach (ClusterMembershipSnapshot _ in membership.Updates.WithCancellation(stopping))
        {
            if (pages.RentedBytes < MinDataBytes || membership.Current.Joining.Count == 0)
                continue;
            await RehearseLocallyAsync().ConfigureAwait(false);
            return;
        }
    }
}

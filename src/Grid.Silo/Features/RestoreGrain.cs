using Grid.Client;
using Grid.Client.Contracts;
using Grid.Client.Contracts.Operator;
using Grid.Following.Links;
using Grid.Formats.Mutations;
using Grid.Regions;
using Grid.Security;
using Grid.Silo.Contracts;
using Grid.Silo.Membership;
using Grid.Silo.Metadata;
using Orleans.Concurrency;

namespace Grid.Silo.Features;

/// <inheritdoc cref="IRestoreGrain"/>
[StatelessWorker(maxLocalWorkers: -1, removeIdleWorkers: false), Reentrant, GrainType(Type)]
internal sealed class RestoreGrain(
    IServiceProvider silo,
    SiloMembership membership,
    ClusterBootstrap bootstrap,
    GridSettings settings,
    IGrainFactory grains,
    CallGate gate,
    TimeProvider time)
    : Grain, IRestoreGrain, IIncomingGrainCallFilter
{
    /// <summary>The grain type in the silo manifest.</summary>
    public const string Type = "grid-restore";

    /// <summary>Longer than the owner of a stream partition relies on its claim without reading it.</summary>
    /// <remarks>Grid.DurableStreams uses only the public API, so a test compares this with its <c>ClaimCheck.Validity</c>.</remarks>
    public static readonly TimeSpan SettleTime = TimeSpan.FromSeconds(1.5);

    public Task Invoke(IIncomingGrainCallContext context) => gate.CheckAsync(context, typeof(IRestoreGrain));

    public Task AuthorizeRestoreAsync() => Task.CompletedTask;

    public Task<RestoreRunInfo> BeginRestoreAsync(RestoreRequest request) => Task.Run(async () =>
    {
        (FollowTarget target, string[] empty) = await OptionalFeatures.Links(silo).Restores.BeginAsync(request, CancellationToken.None);
        if (await DeactivateGrainsAsync(request.Keyspaces))
            await Task.Delay(SettleTime);
        await SeparateVersionsAsync(target, request);
        return new RestoreRunInfo(target.Link.Name, target.Link.Token, target.Link.Run, empty);
    });

    public Task<bool> CompleteRestoreAsync(RestoreRunInfo run, byte[][] positions) => Task.Run(async () =>
    {
        if (await OptionalFeatures.Links(silo).Restores.FindAsync(run) is not { } target)
            return false;

        await new InitialRestoreStore(bootstrap.Store).NoteRestoredAsync();

        // The calls and events that were in flight at the start can have activated grains again.
        await DeactivateGrainsAsync([.. target.Link.Keyspaces]);
        await target.CompleteRestoreAsync(positions, CancellationToken.None);
        return true;
    });

    /// <summary>Separates the versions of the restored entries from those of the present entries and of the backup's cluster.</summary>
    private async Task SeparateVersionsAsync(FollowTarget target, RestoreRequest request)
    {
        await using RegionCluster local = new(grains, settings, time);
        try
        {
            RegionDescription own = await local.DescribeAsync(target.Link, CancellationToken.None);
            if (request.Readable is { Length: > 0 })
            {
                ulong[] versions = [.. own.Heads.Select(static head => EntryVersion.Pack(head.Epoch, head.Committed))];
                await OptionalFeatures.Links(silo).Restores.HideNewEntriesAsync(target.Link, versions, CancellationToken.None);
            }

            if (!own.Heads.Select(static head => head.Lineage).SequenceEqual(request.Lineages))
                await EpochSkip.RaiseAsync(target, local, request.MinEpoch, CancellationToken.None);
        }
        catch (InvalidOperationException failover)
        {
            // The protocol between regions reports a shard without a primary in this way.
            throw new GridUnavailableException(failover.Message);
        }
    }

    /// <summary>A suspended silo can return with its grains, so the restore waits until it responds or is dead.</summary>
    private async Task<bool> DeactivateGrainsAsync(string[] keyspaces)
    {
        IEnumerable<Task<bool>> calls = membership.Current.Alive
            .Select(member => grains.GetGrain<IRestoreSiloGrain>(SiloBoundKey.For("restore", member)).DeactivateGrainsAsync(keyspaces));
        return (await Task.WhenAll(calls)).Contains(true);
    }
}

using Grid.Formats.Operations;
using Grid.Silo.Contracts;
using Grid.Silo.Membership;
using Grid.Silo.Membership.Peers;
using Grid.Silo.Metadata;
using Grid.Silo.Requests;
using Grid.Silo.Services;

namespace Grid.Silo.Rebalancing;

/// <summary>Makes the calls that follow a join while the silo is still joining. They change nothing, and prepare both sides.</summary>
internal sealed class CallRehearsal(
    SiloMembership membership,
    IGridSiloServiceClient silos,
    IGrainFactory grains,
    ClusterBootstrap bootstrap,
    PrimaryMap primaries,
    SiloFactsCache facts,
    GridSettings settings)
{
    /// <summary>Runs a joining silo's rehearsal with a silo that has data. The metadata store must have started.</summary>
    public async Task RunAsync(string silo)
    {
        // Without this map, each replica would read its shard's record and poll the copies to find its primary.
        await primaries.RefreshAsync().ConfigureAwait(false);
        await Task.WhenAll(AttachAsync(silo), ReadClusterAsync(), CallServiceAsync(silo)).ConfigureAwait(false);
    }

    /// <summary>Makes the calls that go in both directions.</summary>
    public async Task CallServiceAsync(string silo)
    {
        IGridSiloService there = silos.At(silo);
        await there.GetFactsAsync().ConfigureAwait(false);
        await there.GetReignsAsync().ConfigureAwait(false);
        await facts.PlacesOfAsync(silo).ConfigureAwait(false);
        await there.GrantAsync([]).ConfigureAwait(false);
        await there.AcknowledgeAsync([]).ConfigureAwait(false);
    }

    private async Task AttachAsync(string silo)
    {
        foreach (int shard in Enumerable.Range(0, settings.Current.ShardCount).Where(shard => primaries.SiloOf(shard) == silo).Take(1))
        {
            // A primary never accepts attach number 0, even if this silo has become active meanwhile.
            IShardReplicationGrain primary = grains.GetGrain<IShardReplicationGrain>(shard);
            AttachCall call = new() { Shard = shard, Silo = membership.Local, Attach = 0, SupportedFormatLevel = FormatLevels.Supported };
            await primary.AttachAsync(call).ConfigureAwait(false);
            await primary.EnsureAsync().ConfigureAwait(false);
        }
    }

    private async Task ReadClusterAsync()
    {
        await bootstrap.Store.ReadAsync().ConfigureAwait(false);
        await bootstrap.Owner.CheckServiceIdAsync().ConfigureAwait(false);
        await facts.RefreshAsync().ConfigureAwait(false);
    }
}

using Grid.Node.Copies;
using Grid.Node.Time;
using Grid.Replication.Records;
using Grid.Silo.Membership;
using Grid.Silo.Membership.Peers;
using Microsoft.Extensions.DependencyInjection;

namespace Grid.Silo.Metadata;

/// <summary>
/// Vouches for the records of this silo's primaries. A deposed primary may not know it yet, so a primary does not count if its copy has
/// seen a higher epoch or has another owner, or if its silo cannot reach a majority.
/// </summary>
/// <remarks>
/// If a deposed primary still restores its record, copies that have seen a newer record report it at the next takeover
/// (<see cref="Replication.Takeover.TakeoverPlan"/>), and the current primary replaces it.
/// </remarks>
internal sealed class LocalPrimaries(IServiceProvider services, TimeProvider time) : IRecordWitness
{
    /// <inheritdoc/>
    public bool Confirms(ShardRecord record)
    {
        // Resolve lazily, because these services depend on the record store.
        if (services.GetService<CopyHost>()?.Find(record.Shard) is not { Primary: { IsDown: false } primary } hosted)
            return false;
        SiloMembership membership = services.GetRequiredService<SiloMembership>();
        if (!membership.Current.Active.Contains(membership.Local) || !IsInTouch())
            return false;
        return hosted.Use(copy => hosted.Primary == primary && primary.Epoch == record.Epoch && copy.Name == record.Primary && copy.EpochSeen <= record.Epoch);
    }

    /// <summary>An idle silo of a large cluster is not in contact with a majority.</summary>
    public Task PrepareAsync() => services.GetService<PeerHeartbeat>()?.ContactUnwatchedAsync() ?? Task.CompletedTask;

    private bool IsInTouch()
    {
        long nowMs = time.NowMs;
        return nowMs - services.GetRequiredService<PeerHeartbeat>().MajorityAtMs(nowMs) < services.GetRequiredService<GridSettings>().Current.ReplicaTimeoutMs / 2;
    }
}

using Grid.Node.FullSync;
using Grid.Node.Settings;
using Microsoft.Extensions.DependencyInjection;
using Orleans.TestingHost;

namespace Grid.Cluster.Tests.Replication;

/// <summary>
/// Holds all sync permits of a cluster until it is disposed of. Replicas that attach meanwhile wait in their sync windows, so they share a
/// snapshot however late one of them arrives.
/// </summary>
internal sealed class HeldSyncs : IDisposable
{
    private readonly List<(SyncSlots Places, object Owner)> _held = [];

    private HeldSyncs()
    {
    }

    /// <summary>Acquires the permits after earlier syncs have released them.</summary>
    public static async Task<HeldSyncs> TakeAsync(GridCluster cluster)
    {
        HeldSyncs held = new();
        foreach (InProcessSiloHandle silo in cluster.Silos)
        {
            SyncSlots places = cluster.ServicesOf(silo).GetRequiredService<SyncSlots>();
            for (int place = 0; place < ((INodeSettings)cluster.SettingsOf(silo)).Current.MaxConcurrentSyncs; place++)
            {
                object owner = new();
                TaskCompletionSource free = new(TaskCreationOptions.RunContinuationsAsynchronously);
                held._held.Add((places, owner));
                places.Request(owner, free.SetResult);
                await Until.OverAsync("a place for syncs is free", free.Task);
            }
        }

        return held;
    }

    public void Dispose()
    {
        foreach ((SyncSlots places, object owner) in _held)
            places.Release(owner);
        _held.Clear();
    }
}

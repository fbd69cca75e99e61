using System.Collections.Concurrent;
using Grid.Consensus;
using Grid.Security.OrleansInternals;
using Grid.Silo.Contracts;
using Microsoft.Extensions.Logging;
using Orleans.Metadata;

namespace Grid.Silo.Membership.Peers;

/// <summary>Finds the members of the Orleans cluster that run without Grid, and excludes them from <see cref="SiloMembership"/>.</summary>
/// <remarks>
/// A silo of any version announces Grid by its grain service, which exists before the silo enters the membership table. A silo that has
/// not responded at all stays in the view, because it may hold copies. Thread-safe. Bounded by the number of live members.
/// </remarks>
internal sealed partial class SiloDiscovery(
    IClusterMembershipService cluster,
    IClusterManifestProvider manifests,
    SiloMembership membership,
    IGridSiloServiceClient silos,
    ILogger<SiloDiscovery> logger,
    RegisterSettings? embeddedStore = null) : ILifecycleParticipant<ISiloLifecycle>, IDisposable
{
    /// <summary>The membership table has been read, and no other part of Grid has contacted a silo yet.</summary>
    private const int Stage = ServiceLifecycleStage.AfterRuntimeGrainServices - 1;

    private static readonly TimeSpan MaxWait = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(500);
    private static readonly GrainType ShardType = GrainType.Create("grid-shard");

    /// <summary>Each source completes when the first request to its silo has ended.</summary>
    private readonly ConcurrentDictionary<SiloAddress, TaskCompletionSource> _asked = new();
    private readonly CancellationTokenSource _stopping = new();

    public void Participate(ISiloLifecycle lifecycle)
    {
        // Only Grid's silos can join the embedded store.
        if (embeddedStore is null)
            lifecycle.Subscribe(nameof(SiloDiscovery), Stage, StartAsync, _ => _stopping.CancelAsync());
    }

    /// <summary>Returns false if a silo runs without Grid. Waits briefly for the first response of a new silo.</summary>
    public async Task<bool> MayRunGridAsync(SiloAddress silo)
    {
        if (embeddedStore is null)
            await AskOnceAsync(silo).WaitAsync(MaxWait).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return !membership.Current.Excluded.Contains(silo);
    }

    public void Dispose() => _stopping.Dispose();

    /// <summary>A silo without Grid's assemblies cannot decode the request, and one that only references them rejects it.</summary>
    private static bool ProvesAbsence(Exception failure) => failure is TypeLoadException || OrleansErrors.IsMissingService(failure);

    private Task StartAsync(CancellationToken cancellation)
    {
        Task.Run(() => WatchAsync(_stopping.Token), CancellationToken.None).Ignore();
        return Task.WhenAll(cluster.CurrentSnapshot.Members.Keys.Select(MayRunGridAsync));
    }

    private async Task WatchAsync(CancellationToken stopping)
    {
        await foreach (ClusterMembershipSnapshot snapshot in cluster.MembershipUpdates.WithCancellation(stopping).ConfigureAwait(false))
        {
            foreach (SiloAddress gone in _asked.Keys.Where(silo => !IsAlive(silo)))
                _asked.TryRemove(gone, out _);
            foreach (SiloAddress silo in snapshot.Members.Keys)
                AskOnceAsync(silo).Ignore();
        }
    }

    private bool IsAlive(SiloAddress silo) => cluster.CurrentSnapshot.GetSiloStatus(silo) is not (SiloStatus.None or SiloStatus.Dead);

    private Task AskOnceAsync(SiloAddress silo)
    {
        if (!IsAlive(silo) || silo.ToParsableString() == membership.Local)
            return Task.CompletedTask;
        TaskCompletionSource created = new(TaskCreationOptions.RunContinuationsAsynchronously);
        TaskCompletionSource asked = _asked.GetOrAdd(silo, created);
        if (asked == created)
            Task.Run(() => IdentifyAsync(silo, asked, _stopping.Token)).Ignore();
        return asked.Task;
    }

    private async Task IdentifyAsync(SiloAddress silo, TaskCompletionSource asked, CancellationToken stopping)
    {
        while (true)
        {
            bool? runsGrid = await AskAsync(silo).ConfigureAwait(false);
            if (runsGrid is false)
            {
                membership.Exclude(silo);
                LogExcluded(silo);
            }

            asked.TrySetResult();
            if (runsGrid is not null || !IsAlive(silo))
                return;
            await Task.Delay(RetryDelay, stopping).ConfigureAwait(false);
        }
    }

    /// <returns>Whether the silo runs Grid, or null if that is still unknown.</returns>
    private async Task<bool?> AskAsync(SiloAddress silo)
    {
        // The manifest can only prove that Grid is absent. A silo can list the grains without running Grid.
        if (manifests.Current.Silos.TryGetValue(silo, out GrainManifest? manifest) && !manifest.Grains.ContainsKey(ShardType))
            return false;
        try
        {
            await silos.At(silo).GreetAsync().ConfigureAwait(false);
            return true;
        }
        catch (Exception failure)
        {
            return ProvesAbsence(failure) ? false : null;
        }
    }

    [LoggerMessage(EventId = 2150, Level = LogLevel.Information,
        Message = "Silo {Silo} runs without Grid. It receives no shards, and only Orleans monitors it")]
    private partial void LogExcluded(SiloAddress silo);
}

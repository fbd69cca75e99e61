using System.Diagnostics;
using Grid.DurableStreams.Consumers;
using Grid.DurableStreams.Storage;
using Orleans.Metadata;

namespace Grid.DurableStreams.Delivery;

/// <summary>Stores the stream bindings of the running silos' grain types, and reads those of the others. Thread-safe.</summary>
/// <remarks>
/// A reader decides once which types receive an event. Orleans' manifest gains a silo's types some time after it joins, and loses them as
/// soon as it leaves, so the reader must call <see cref="CatchUpAsync"/> between reading an event and that decision.
/// </remarks>
internal sealed class GrainTypeSynchronizer(
    ImplicitSubscribers subscribers, GrainTypeStore store, IClusterManifestProvider manifests, IClusterMembershipService membership)
{
    private static readonly TimeSpan ManifestPollInterval = TimeSpan.FromMilliseconds(10);

    private readonly AsyncTurns _turns = new();
    private volatile Versions? _synchronized;

    /// <summary>The active silos whose manifest has not arrived in time. They have probably crashed.</summary>
    private SiloAddress[] _overdue = [];

    /// <summary>The time to wait for a new silo's manifest. After that, the types that it has stored itself apply.</summary>
    public TimeSpan ManifestTimeout { get; init; } = TimeSpan.FromSeconds(5);

    private bool IsCurrent => _synchronized is { } known
        && known.Membership == membership.CurrentSnapshot.Version
        && known.Manifest == manifests.Current.Version;

    /// <summary>Makes the types of all silos known that have been active so far. It does I/O only if the cluster has changed.</summary>
    public Task CatchUpAsync(CancellationToken token) =>
        IsCurrent ? Task.CompletedTask : _turns.RunAsync(() => IsCurrent ? Task.CompletedTask : SynchronizeAsync(token));

    /// <summary>Also finds the changes that only the store has, such as a retired type.</summary>
    public Task RefreshAsync(CancellationToken token) => _turns.RunAsync(() => SynchronizeAsync(token));

    private async Task SynchronizeAsync(CancellationToken token)
    {
        // Other silos may depend on this one's types while it still waits for theirs.
        if (_synchronized is null)
            await ExchangeAsync(MembershipVersion.MinValue, token).ConfigureAwait(false);
        MembershipVersion members = await WaitForManifestsAsync(token).ConfigureAwait(false);
        await ExchangeAsync(members, token).ConfigureAwait(false);
    }

    private async Task<MembershipVersion> WaitForManifestsAsync(CancellationToken token)
    {
        long start = Stopwatch.GetTimestamp();
        while (true)
        {
            ClusterMembershipSnapshot snapshot = membership.CurrentSnapshot;
            SiloAddress[] missing = [.. snapshot.Members.Values
                .Where(static member => member.Status == SiloStatus.Active)
                .Select(static member => member.SiloAddress)
                .Except(manifests.Current.Silos.Keys)];
            if (!missing.Except(_overdue).Any() || Stopwatch.GetElapsedTime(start) >= ManifestTimeout)
            {
                _overdue = missing;
                return snapshot.Version;
            }

            await Task.Delay(ManifestPollInterval, token).ConfigureAwait(false);
        }
    }

    private async Task ExchangeAsync(MembershipVersion members, CancellationToken token)
    {
        (MajorMinorVersion manifest, IEnumerable<GrainBindings> hosted) = subscribers.GetHosted();
        Versions versions = new(members, manifest, await store.GetVersionAsync(token).ConfigureAwait(false));
        if (_synchronized == versions)
            return;

        Dictionary<GrainType, GrainBindings> stored = await store.GetAllAsync(token).ConfigureAwait(false);
        foreach (GrainBindings grain in hosted)
        {
            // During a deployment, silos can disagree about a type. Each replaces its bindings only once for a manifest.
            GrainBindings known = stored.GetValueOrDefault(grain.GrainType) ?? new GrainBindings(grain.GrainType, []);
            bool mayReplace = known.Bindings.IsEmpty || _synchronized?.Manifest != manifest;
            if (!mayReplace || GrainTypeStore.Encode(known).AsSpan().SequenceEqual(GrainTypeStore.Encode(grain)))
                continue;
            await store.SetAsync(grain, token).ConfigureAwait(false);
            stored[grain.GrainType] = grain;
        }

        subscribers.SetStored(stored);
        _synchronized = versions;
    }

    private sealed record Versions(MembershipVersion Membership, MajorMinorVersion Manifest, ulong Store);
}

using System.Diagnostics;
using Grid.DurableStreams.Storage;

namespace Grid.DurableStreams.Delivery;

/// <summary>Follows the cluster's membership, to count crashes and to take over the claims of dead silos. Thread-safe.</summary>
internal sealed class SiloWatch(SiloAddress self, IClusterMembershipService membership)
{
    private const int MaxClaimTimeouts = 4;

    private static readonly TimeSpan ClaimPollInterval = TimeSpan.FromMilliseconds(50);

    private readonly Lock _lock = new();
    private volatile ClusterMembershipSnapshot _seen = membership.CurrentSnapshot;
    private int _crashes;

    public string Self { get; } = self.ToParsableString();

    /// <summary>The number of silos that this one has seen die without a graceful shutdown.</summary>
    public int Crashes
    {
        get
        {
            Observe(membership.CurrentSnapshot);
            return Volatile.Read(ref _crashes);
        }
    }

    public async Task FollowAsync(Action onChanged, CancellationToken token)
    {
        await foreach (ClusterMembershipSnapshot snapshot in membership.MembershipUpdates.WithCancellation(token).ConfigureAwait(false))
        {
            Observe(snapshot);
            onChanged();
        }
    }

    public bool IsAlive(string silo) => StatusOf(silo) is not (SiloStatus.None or SiloStatus.Dead);

    public SiloStatus StatusOf(string silo) => membership.CurrentSnapshot.GetSiloStatus(SiloAddress.FromParsableString(silo));

    /// <summary>Claims a key when its holder has released it, has died, or has kept it for a timeout.</summary>
    /// <remarks>Other silos can keep claiming it first, so the whole wait ends after <see cref="MaxClaimTimeouts"/> timeouts.</remarks>
    /// <returns>The claim, and whether the previous holder had released the key.</returns>
    public async Task<(ulong Claim, bool WasReleased)> ClaimAsync(ClaimKey key, TimeSpan timeout, CancellationToken token)
    {
        long start = Stopwatch.GetTimestamp();
        long heldSince = start;
        ulong awaited = 0;
        while (true)
        {
            (string? holder, ulong previous) = await key.ReadAsync(token).ConfigureAwait(false);
            if (previous != awaited)
                heldSince = Stopwatch.GetTimestamp();
            awaited = previous;
            bool isOverdue = Stopwatch.GetElapsedTime(heldSince) > timeout || Stopwatch.GetElapsedTime(start) > MaxClaimTimeouts * timeout;
            bool isFree = holder is null || holder == Self || !IsAlive(holder) || isOverdue;
            if (isFree && await key.TryClaimAsync(Self, previous, token).ConfigureAwait(false) is { } claim)
                return (claim, holder is null);
            await Task.Delay(ClaimPollInterval, token).ConfigureAwait(false);
        }
    }

    private void Observe(ClusterMembershipSnapshot snapshot)
    {
        if (snapshot == _seen)
            return;
        lock (_lock)
        {
            if (snapshot.Version < _seen.Version)
                return;
            _crashes += _seen.Members.Values.Count(member => member.Status == SiloStatus.Active
                && snapshot.GetSiloStatus(member.SiloAddress) is not (SiloStatus.Active or SiloStatus.ShuttingDown));
            _seen = snapshot;
        }
    }
}

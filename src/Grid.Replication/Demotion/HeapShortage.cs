using Grid.Replication.Layout;

namespace Grid.Replication.Demotion;

/// <summary>The state of a silo's heap and of the cluster.</summary>
/// <param name="IsExhausted">Whether an allocation for data has failed, and none has succeeded since.</param>
/// <param name="OtherBytes">The part of the heap that holds no data of Grid.</param>
/// <param name="LimitBytes">The heap's limit.</param>
/// <param name="Standings">The standings of the silos.</param>
/// <param name="NeededSilos">The number of silos that a write needs.</param>
internal readonly record struct HeapInputs(bool IsExhausted, long OtherBytes, long LimitBytes, Standings Standings, int NeededSilos)
{
    /// <summary>The smallest share of its heap that the application has on another silo, or 0 if that is unknown.</summary>
    public double LeastPeerShare { get; init; }
}

/// <summary>Decides when a silo gives up its copies because its application has taken its heap, and when it takes them again.</summary>
/// <remarks>
/// Each silo decides for itself. At most half of the silos give up their copies: if more lack memory, that is the cluster's limit. Not
/// thread-safe.
/// </remarks>
/// <param name="own">This silo.</param>
internal sealed class HeapShortage(string own)
{
    /// <summary>A heap is taken by the application if this share of it is not data. Otherwise, the silo is simply full.</summary>
    private const double MinOtherShare = 0.5;

    /// <summary>Giving up the copies frees memory too, so only a fall of the application's own memory to this share ends a shortage.</summary>
    private const double RecoveredShare = 0.75;

    /// <summary>If the application has this part of its share here on all other silos too, it is simply large.</summary>
    private const double AlikeAtStart = 0.75, AlikeAtEnd = 0.9;

    /// <summary>The memory that the application used when the shortage began, or null if there is none.</summary>
    public long? OtherBytes { get; private set; }

    /// <summary>Returns whether the application has taken the heap.</summary>
    public static bool IsTaken(long otherBytes, long limitBytes) => otherBytes >= MinOtherShare * limitBytes;

    /// <summary>Updates <see cref="OtherBytes"/>.</summary>
    public void Update(in HeapInputs inputs)
    {
        Standing[] peers = [.. inputs.Standings.Active.Where(silo => silo.State.Silo != own)];
        string[] shortPeers = [.. peers.Where(static peer => peer.Demotion == DemotionKind.NoHeap).Select(static peer => peer.State.Silo)];
        int silos = 1 + shortPeers.Length + peers.Count(static peer => !peer.IsVacating);
        int failedDisks = peers.Count(static peer => peer.Reason == StandingReason.FailedDisk);
        int permits = Math.Min(silos / 2, silos - failedDisks - inputs.NeededSilos);
        double peerBytes = inputs.LeastPeerShare * inputs.LimitBytes;
        if (OtherBytes is not { } beganWith)
        {
            bool standsOut = IsTaken(inputs.OtherBytes, inputs.LimitBytes) && peerBytes < AlikeAtStart * inputs.OtherBytes;
            if (inputs.IsExhausted && standsOut && shortPeers.Length < permits)
                OtherBytes = inputs.OtherBytes;
            return;
        }

        // If too many have decided at once, the first by address keep their permits.
        int earlier = shortPeers.Count(peer => string.CompareOrdinal(peer, own) < 0);
        if (earlier >= permits || inputs.OtherBytes < RecoveredShare * beganWith || peerBytes >= AlikeAtEnd * inputs.OtherBytes)
            OtherBytes = null;
    }
}

using System.Diagnostics;
using Grid.Replication.Consensus;
using Microsoft.Extensions.Logging;

namespace Grid.Consensus;

/// <summary>
/// Tracks this cluster's <see cref="ClusterStanding"/> from the handshakes of its silos, and compares it with that of any other cluster
/// with the same name.
/// </summary>
/// <remarks>Thread-safe.</remarks>
/// <param name="handshake">Returns this silo's handshake.</param>
/// <param name="logger">The logger.</param>
internal sealed partial class RivalClusters(Func<VoterHandshake> handshake, ILogger logger)
{
    private const int MaxEarlyHandshakes = 256;
    private const long WarningLifetimeMs = 60_000;

    private readonly Lock _lock = new();
    private readonly TaskCompletionSource<VoterHandshake> _superseded = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Dictionary<Guid, VoterHandshake> _earlyRivals = [];
    private readonly Dictionary<Guid, Start> _starts = [];
    private readonly HashSet<Guid> _withData = [];
    private Guid? _cluster;
    private volatile VoterSet? _foreign;
    private long _foreignAtMs;

    /// <summary>Returns whether this silo holds an entry. Must not block for long.</summary>
    public Func<bool> HoldsData { get; set; } = static () => false;

    /// <summary>The voter set of another cluster that this one did not yield to, if one was encountered recently.</summary>
    public VoterSet? Foreign => NowMs - Volatile.Read(ref _foreignAtMs) < WarningLifetimeMs ? _foreign : null;

    /// <summary>Completes with a handshake from the cluster that this one must yield to.</summary>
    public Task<VoterHandshake> Superseded => _superseded.Task;

    /// <summary>The result of <see cref="Superseded"/>, or null.</summary>
    public VoterHandshake? SupersededBy => Superseded.IsCompletedSuccessfully ? Superseded.Result : null;

    /// <summary>Ages are compared between processes, so they need the real clock.</summary>
    private static long NowMs => (long)Stopwatch.GetElapsedTime(0).TotalMilliseconds;

    /// <summary>Returns the standing of this silo's cluster.</summary>
    public ClusterStanding GetStanding()
    {
        bool holdsData = HoldsData();
        lock (_lock)
        {
            if (_cluster is not { } cluster)
                return new ClusterStanding(IsRunning: false, AgeMs: 0, holdsData);
            if (holdsData)
                _withData.Add(cluster);
            Start start = _starts[cluster];
            return new ClusterStanding(IsRunning: true, NowMs - start.MonotonicMs, _withData.Contains(cluster), start.UnixMs);
        }
    }

    /// <summary>Records that this silo has joined a cluster, and judges the other clusters that it has met while starting.</summary>
    public void OnJoined(Guid cluster)
    {
        VoterHandshake[] rivals;
        lock (_lock)
        {
            _cluster = cluster;
            _starts.TryAdd(cluster, new Start(NowMs, DateTimeOffset.UtcNow.ToUnixTimeMilliseconds()));
            rivals = [.. _earlyRivals.Values];
            _earlyRivals.Clear();
        }

        foreach (VoterHandshake rival in rivals)
            OnHandshake(rival);
    }

    /// <summary>Handles the handshake of a silo with the same cluster ID and service ID.</summary>
    public void OnHandshake(VoterHandshake other)
    {
        if (other.Set is not { } set)
            return;
        bool isMember;
        lock (_lock)
        {
            isMember = _cluster == set.Cluster;
            if (_cluster is null)
            {
                if (_earlyRivals.Count < MaxEarlyHandshakes)
                    Remember(other, set.Cluster);
                return;
            }

            if (isMember)
                Merge(other.Standing, set.Cluster);
        }

        // A member's verdict is not adopted but checked, so that one silo's mistake cannot stop the cluster.
        if ((isMember ? other.SupersededBy : other) is { Set: not null } rival)
            Judge(rival);
    }

    private void Remember(VoterHandshake other, Guid cluster)
    {
        _earlyRivals[other.Voter.Id] = other;
        Merge(other.Standing, cluster);
    }

    private void Merge(ClusterStanding? standing, Guid cluster)
    {
        if (standing is not { IsRunning: true })
            return;
        Start known = _starts.GetValueOrDefault(cluster, new Start(long.MaxValue, long.MaxValue));
        _starts[cluster] = new Start(Math.Min(known.MonotonicMs, NowMs - standing.AgeMs), Math.Min(known.UnixMs, standing.FindStartMs()));
        if (standing.HasData)
            _withData.Add(cluster);
    }

    private void Judge(VoterHandshake rival)
    {
        VoterHandshake own = handshake();
        if (ClusterStanding.Yields(own, rival))
        {
            _superseded.TrySetResult(rival with { SupersededBy = null });
        }
        else if (own.SupersededBy is null)
        {
            if (Foreign?.Cluster != rival.Set!.Cluster)
                LogForeign(logger, rival.Voter.Address, own.ClusterId);
            _foreign = rival.Set;
            Volatile.Write(ref _foreignAtMs, NowMs);
        }
    }

    [LoggerMessage(EventId = 2215, Level = LogLevel.Error,
        Message = "The silo at {Address} belongs to another cluster that is also named '{Cluster}' and has its own metadata. This cluster "
            + "continues. If the two are meant to be one cluster, stop one of them. Otherwise, give each its own Grid:Installation")]
    private static partial void LogForeign(ILogger logger, string address, string cluster);

    /// <summary>The start of a cluster. Its age must not follow the wall clock, but two clusters must compare exact values.</summary>
    private readonly record struct Start(long MonotonicMs, long UnixMs);
}

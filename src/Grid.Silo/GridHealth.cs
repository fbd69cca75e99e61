using Grid.Node.Copies;
using Grid.Node.Disks;
using Grid.Silo.Hosting;
using Grid.Silo.Membership;
using Grid.Silo.Membership.Peers;
using Grid.Silo.Metadata.Consensus;
using Grid.Silo.Resources;
using Grid.Silo.Shards;

namespace Grid.Silo;

/// <summary>Reports a silo's liveness and readiness for health probes. Resolve it from the host's services.</summary>
/// <remarks>Thread-safe. Uses only this silo's own state.</remarks>
public sealed class GridHealth
{
    private const int ShardsNamedMax = 8;

    private static readonly TimeSpan LockTimeout = TimeSpan.FromMilliseconds(500);

    private readonly SiloMembership _membership;
    private readonly SiloRole _role;
    private readonly ShardSupervisor _supervisor;
    private readonly SiloLiveness _liveness;
    private readonly InitialCopiesReadiness _fill;
    private readonly CopyDisk _disk;
    private readonly SiloResources _resources;
    private readonly CopyHost _copies;
    private readonly FatalExit? _exit;
    private readonly VoterStatus? _voters;
    private readonly CallReadiness? _calls;
    private volatile bool _started;

    internal GridHealth(
        SiloMembership membership, SiloRole role, ShardSupervisor supervisor, SiloLiveness liveness, InitialCopiesReadiness fill,
        CopyDisk disk, SiloResources resources, CopyHost copies, FatalExit? exit,
        VoterStatus? voters,
        CallReadiness? calls)
    {
        _membership = membership;
        _role = role;
        _supervisor = supervisor;
        _liveness = liveness;
        _fill = fill;
        _disk = disk;
        _resources = resources;
        _copies = copies;
        _exit = exit;
        _voters = voters;
        _calls = calls;
    }

    /// <summary>Gets whether the silo has joined the cluster. Once true, it stays true.</summary>
    public bool IsStarted => _started = _started || HasJoined;

    /// <summary>
    /// Returns the reason why the silo should be restarted: it has been declared dead, has had another fatal error, or is hung. Otherwise,
    /// returns null, regardless of the cluster's state. A hung silo is only not ready if a restart would lose the last copy of a shard.
    /// </summary>
    public string? Hang() => Death() ?? (Stall() is { } stall && !HoldsLastCopy() ? stall : null);

    /// <summary>
    /// Returns the reasons why the silo is not ready, or an empty list if it is ready. A silo is not ready if it has not joined, is
    /// draining or stopping, awaits its initial copies, voters or primaries, has a problem with the cluster metadata, supervises
    /// unavailable shards, or has a port that cannot accept clients. An application's silo is also not ready while the
    /// cluster has too few responsive silos for its reads or writes. If the application has declared the grid optional, the conditions
    /// that all instances share are omitted.
    /// </summary>
    public IReadOnlyList<string> Obstacles() => FindProblems(includesShared: _calls is not { IsOptional: true });

    /// <summary>Returns the problems that do not make the silo unready, because all instances share them or the others cover them.</summary>
    internal IReadOnlyList<string> Degradations()
    {
        List<string> problems = _calls is { IsOptional: true } ? FindProblems(includesShared: true) : [];
        if (_calls is { HealsShards: true })
            problems.AddRange(FindShardProblems());
        if (_role.HeapShortage is { } shortage)
            problems.Add($"the silo is demoted because {shortage.DescribeDemotion()}");
        return problems;
    }

    /// <summary>Returns warnings that do not affect readiness. For example, reads and writes continue without a metadata quorum.</summary>
    internal IReadOnlyList<string> Remarks() =>
        [.. RegisterWarnings.Of(_voters?.Last), .. _disk.Trouble is { } failureReason ? (string[])[$"the silo cannot write its data to disk: {failureReason}"] : []];

    private List<string> FindProblems(bool includesShared)
    {
        List<string> problems = [];
        bool includesWait = includesShared || _calls is not { IsWaitShared: true };
        if (_role.Leaves)
            problems.Add("the silo is about to stop");
        else if (_membership.Current.Suspended.Contains(_membership.Local))
            problems.Add("the silo is suspended until it reaches the other silos again");
        else if (includesWait && !HasJoined)
            problems.Add($"the silo has not joined the cluster yet, or has left it{((_disk.Restoring ?? _voters?.Waiting) is { } why ? $": {why}" : "")}");
        else if (includesWait && _membership.HoldsData && _fill.Obstacle() is { } missing)
            problems.Add(missing);
        if (HasJoined && !_role.Leaves)
            problems.AddRange(_resources.GetPortObstacles());
        if (_role.DrainsByHand)
            problems.Add("the silo is draining at an operator's request");
        if (includesShared && _role.Fence is { } fence)
            problems.Add($"the silo has stopped serving: {fence}");
        if (includesShared && _supervisor.RecordsProblem is { } records)
            problems.Add($"the cluster metadata has a problem: {records}");
        if (includesShared && _calls is not { HealsShards: true })
            problems.AddRange(FindShardProblems());
        if (Stall() is { } stall)
            problems.Add(stall);
        if (includesShared && HasJoined && !_role.Leaves && (_membership.Current.MissingData ?? _calls?.Obstacle()) is { } failing)
            problems.Add(failing);
        return problems;
    }

    private IEnumerable<string> FindShardProblems()
    {
        KeyValuePair<int, string>[] shards = [.. _supervisor.Problems.OrderBy(shard => shard.Key)];
        foreach ((int shard, string problem) in shards.Take(ShardsNamedMax))
            yield return $"shard {shard} is not served: {problem}";
        if (shards.Length > ShardsNamedMax)
            yield return $"{shards.Length - ShardsNamedMax} more shards are not served";
    }

    private bool HasJoined => _membership.Current.Joined.Contains(_membership.Local);

    /// <summary>An application's own fatal error handler can leave a dead silo running. A stopped silo is also marked dead.</summary>
    private string? Death()
    {
        if (_exit?.Reason is { } reason)
            return $"the process is ending after a fatal error: {reason}";
        return _liveness.IsRunning && _membership.IsDead(_membership.Local) ? "the cluster has declared the silo dead" : null;
    }

    private string? Stall()
    {
        TimeSpan stall = _liveness.Stall;
        return stall >= SiloLiveness.StallMax ? $"the silo has not responded to its own liveness check for {stall.TotalSeconds:0} s" : null;
    }

    private bool HoldsLastCopy() => _disk is not { IsKept: true, Trouble: null } && _copies.All.Any(IsLastCopy);

    /// <summary>A hung silo may never release a copy's lock, so a locked copy is assumed to have data.</summary>
    private bool IsLastCopy(HostedCopy hosted)
    {
        IReadOnlyList<string> alive = _membership.Current.Data.Alive;
        bool hasOtherCopy = hosted.Primary is { } primary
            ? primary.Record.Members.Any(member => alive.Contains(member.Silo))
            : alive.Count > 1;
        return !hasOtherCopy && hosted.TryUse(static copy => copy.Store.Entries > 0, LockTimeout) is not false;
    }
}

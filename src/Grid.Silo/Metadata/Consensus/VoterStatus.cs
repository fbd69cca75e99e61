using Grid.Client.Contracts.Operator;
using Grid.Client.Hosting;
using Grid.Consensus;
using Grid.Node.Time;
using Grid.Replication.Consensus;
using Grid.Replication.Layout;
using Grid.Silo.Time;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Metadata.Consensus;

/// <summary>Reports the metadata voters and their health to operators. Polls them periodically and on request.</summary>
internal sealed class VoterStatus(RegisterNode node, TimeProvider time, ILogger<VoterStatus> logger) : SiloLoop
{
    /// <summary>Voters that were healthy and are still connected are polled once in this many periods.</summary>
    private const int TicksPerRoutinePoll = 6;

    private static readonly TimeSpan Period = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan StartPeriod = TimeSpan.FromSeconds(1);

    private volatile RecordsStatus? _last;
    private volatile bool _wasHealthy;
    private long? _beganMs;
    private long _lastSet;

    /// <summary>The result of the last poll, or null before the first.</summary>
    public RecordsStatus? Last => _last;

    protected override ILogger Logger => logger;

    /// <summary>The reason why joining is taking long, or null.</summary>
    public string? Waiting => node.Waiting;

    /// <summary>Whether the last poll, or the last attempt to join, found no quorum of the newest voter set.</summary>
    public bool IsQuorumLost =>
        node.WaitsForQuorum
        || (Volatile.Read(ref _lastSet) == node.Set?.Number && _last is { } last && VoterStates.CountVoting(last) < last.Majority);

    private long WaitedMs => time.NowMs - _beganMs ?? 0;

    /// <inheritdoc cref="RolloutCheck.FindVoterObstacle" path="/summary"/>
    public string? FindObstacle(Standings standings)
    {
        int missing = !_wasHealthy && _last is { } records ? records.Keepers.Count - VoterStates.CountVoting(records) : 0;
        return node.Set is { } set ? RolloutCheck.FindVoterObstacle(set, missing, node.Settings.Voters, standings, WaitedMs) : null;
    }

    /// <summary>
    /// Polls all voters, or returns null if this silo has not found them yet. A voter that does not respond within a second is reported as
    /// away.
    /// </summary>
    public async Task<RecordsStatus?> AskAsync(CancellationToken cancellation)
    {
        if (node.Set is not { } set)
            return null;
        RecordsStatus records = await AskAsync(set, cancellation).ConfigureAwait(false);
        _wasHealthy |= VoterStates.CountVoting(records) == records.Keepers.Count;
        _last = records;
        Volatile.Write(ref _lastSet, set.Number);
        return records;
    }

    /// <summary>Polls the voters of the given set.</summary>
    public async Task<RecordsStatus> AskAsync(VoterSet set, CancellationToken cancellation) => new()
    {
        Keepers = [.. (await Task.WhenAll(set.Voters.Select(voter => AskAsync(set, voter, cancellation))).ConfigureAwait(false)).OrderBy(static keeper => keeper.Address, StringComparer.Ordinal)],
        Majority = set.Majority,
    };

    protected override async Task RunAsync(CancellationToken stopping)
    {
        _beganMs = time.NowMs;
        using PeriodicTimer timer = new(StartPeriod, AlignedTime.Of(time));
        int ticks = 0;
        do
        {
            if (ticks++ % TicksPerRoutinePoll == 0 || !IsKnownHealthy())
                await AskAsync(stopping);
            timer.Period = _wasHealthy || WaitedMs > RolloutCheck.MaxVoterWaitMs ? Period : StartPeriod;
        }
        while (await timer.WaitForNextTickAsync(stopping));
    }

    private bool IsKnownHealthy() =>
        node is { Set: { } set, Voter.Trouble: null }
        && set.Number == Volatile.Read(ref _lastSet)
        && _last is { } last
        && VoterStates.CountVoting(last) == last.Keepers.Count
        && set.Voters.All(voter => voter.Id == node.Voter.Id || (node.Peers.AddressOf(voter) is { } at && node.Peers.IsOpen(at)));

    private async Task<RecordKeeper> AskAsync(VoterSet set, Voter voter, CancellationToken cancellation)
    {
        HostPort? address = node.Peers.AddressOf(voter);
        VoterHandshake? handshake = voter.Id == node.Voter.Id ? node.VoterHandshake : address is { } at ? await node.Peers.HandshakeAsync(at, cancellation).ConfigureAwait(false) : null;

        // If another cluster has the address, the voter may still return elsewhere with its state.
        if (handshake is not null && node.IsForeign(handshake))
            handshake = null;
        return new RecordKeeper
        {
            Address = handshake?.Voter.Address ?? address?.ToString() ?? voter.Address,
            State = handshake switch
            {
                null => VoterStates.Away,
                _ when handshake.Voter.Id != voter.Id => VoterStates.Forgot,
                { Trouble: not null } => VoterStates.Failing,
                _ when handshake.VotesIn < set.Number => VoterStates.Behind,
                _ => VoterStates.Votes,
            },
            Durable = handshake?.IsDurable ?? false,
            Problem = handshake?.Trouble,
        };
    }
}

using System.Collections.Immutable;
using System.Net;
using Grid.Client.Hosting;
using Grid.Consensus;
using Grid.Node.Time;
using Grid.Replication.Consensus;
using Grid.Silo.Time;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Metadata.Consensus;

/// <summary>
/// Maintains the voter set: replaces lost voters, spreads voters across zones, and hands over this silo's vote before it stops. Also
/// contacts missing silos to find those that have moved or lost their state.
/// </summary>
/// <remarks>Only the first active silo plans changes. If two silos briefly do, consensus accepts only one of the changes.</remarks>
internal sealed partial class VoterSupervisor(
    RegisterNode node,
    IClusterMembershipService membership,
    ILocalSiloDetails local,
    TimeProvider time,
    ILogger<VoterSupervisor> logger) : SiloLoop
{
    /// <summary>How long an unreachable voter keeps its vote when a replacement is available.</summary>
    private const int ReturnMs = 10_000;

    private const int ResolveEvery = 4;
    private const int PlanEvery = 4;
    private const int PlanAnywayEvery = 40;

    /// <summary>
    /// Silos that are missing for this many ticks are contacted less often. They send a handshake themselves when they return.
    /// </summary>
    private const int MaxProbes = 40;
    private const int SlowProbeInterval = 20;
    private static readonly TimeSpan Period = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan MaxRetryDelay = TimeSpan.FromMilliseconds(100);

    private readonly Dictionary<Guid, long> _missedSince = [];
    private MembershipVersion _planned;
    private VoterSet? _plannedFor;
    private HostPort[]? _expected;
    private VoterSet? _expectedFor;
    private string _duplicates = "";
    private Task? _draining;
    private bool _isSettled;
    private int _missed;
    private int _probes;

    protected override ILogger Logger => logger;

    /// <summary>How long each step of the shutdown waits for other silos to take over the votes.</summary>
    internal TimeSpan LeaveTime { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>
    /// Hands over this silo's vote when its drain starts. Silos that stop together therefore don't pass their votes to each other, and a
    /// silo that is killed during a long drain is no longer a voter.
    /// </summary>
    public Task DrainAsync(CancellationToken cancellation)
    {
        node.IsDraining = true;
        return _draining is { IsCompleted: false } ? _draining : _draining = HandOverAsync(cancellation);
    }

    /// <summary>Hands over a vote that this silo still has after its drain, or that it received just as the drain started.</summary>
    public Task LeaveAsync(CancellationToken cancellation)
    {
        node.IsLeaving = true;
        return HandOverAsync(cancellation);
    }

    /// <summary>
    /// Returns the silos that can vote and are not leaving. A silo with a failing disk counts as unreachable and eventually loses its vote.
    /// </summary>
    /// <remarks>Silos that share a voter id have copies of one disk. Neither knows what the other has promised, so neither is able.</remarks>
    internal static Voter[] Able(IReadOnlyCollection<VoterHandshake> silos) =>
    [
        .. silos.Except(Duplicates(silos))
            .Where(static silo => silo is { IsLeaving: false, Trouble: null, IsDataless: false })
            .Select(static silo => silo.Voter),
    ];

    protected override Task RunAsync(CancellationToken stopping)
    {
        if (node.Settings.ServiceName is not null)
            return RunConcurrentlyAsync(stopping, SuperviseAsync, WatchServiceAsync);
        return node.Settings.Silos is [HostPort first, ..] && first.ToString() != node.Settings.Address.ToString()
            ? RunConcurrentlyAsync(stopping, SuperviseAsync, ending => WatchFirstSeedAsync(first, ending))
            : SuperviseAsync(stopping);
    }

    /// <summary>
    /// Keeps contacting the only silo that can bootstrap, so that it learns of this cluster before it does. An open connection proves
    /// nothing: the silo may have accepted it before it bootstrapped, or its machine may be gone.
    /// </summary>
    internal async Task WatchFirstSeedAsync(HostPort first, CancellationToken stopping)
    {
        using PeriodicTimer timer = new(Period, AlignedTime.Of(time));
        bool isSettled = false;
        for (int tick = 0; await timer.WaitForNextTickAsync(stopping); tick++)
        {
            if (isSettled && node.Peers.IsOpen(first) && tick % SlowProbeInterval != 0)
                continue;
            VoterHandshake? seed = await node.Peers.HandshakeAsync(first, stopping);
            isSettled = seed is not null && node.IsMember(seed);
        }
    }

    /// <summary>Keeps contacting the name's addresses, because a silo whose DNS answer omits this cluster could bootstrap.</summary>
    private async Task WatchServiceAsync(CancellationToken stopping)
    {
        using PeriodicTimer timer = new(Period, AlignedTime.Of(time));
        List<IPEndPoint> listed = [];
        for (int tick = 0; await timer.WaitForNextTickAsync(stopping); tick++)
        {
            if (tick % ResolveEvery == 0)
                listed = await node.ResolveSeedsAsync(stopping);
            await Task.WhenAll(listed
                .Select(static silo => new HostPort(silo.Address.ToString(), silo.Port))
                .Where(silo => !node.Peers.IsOpen(silo) || tick % SlowProbeInterval == 0)
                .Select(silo => node.Peers.HandshakeAsync(silo, stopping)));
        }
    }

    private async Task SuperviseAsync(CancellationToken stopping)
    {
        using PeriodicTimer timer = new(Period, AlignedTime.Of(time));
        for (int tick = 0; await timer.WaitForNextTickAsync(stopping); tick++)
        {
            await ProbeAsync(stopping);

            // A removed voter receives no requests, so send one to make it retry its disk.
            if (node.Voter.Trouble is not null)
                await node.Voter.AskAsync(node.Voter.Id, Guid.Empty, 0, new ReadRequest(""));
            if (node.Remembered.IsNeeded)
                node.Remembered.Write([.. membership.CurrentSnapshot.Members.Values.Where(static member => member.Status == SiloStatus.Active).Select(static member => member.SiloAddress.Endpoint)]);
            if (tick % PlanEvery != 0 || node.Set is not { } set || !IsFirst())
                continue;
            MembershipVersion version = membership.CurrentSnapshot.Version;
            if (_isSettled && version == _planned && Equals(set, _plannedFor) && tick % PlanAnywayEvery != 0)
                continue;
            _isSettled = await PlanAsync(set, stopping);
            (_planned, _plannedFor) = (version, node.Set);
        }
    }

    /// <summary>Changes the voters until none of them is leaving, or the remaining silos allow no better set.</summary>
    /// <remarks>Another leaving silo can preempt a change, and a new voter can start to leave while it is being installed.</remarks>
    private async Task HandOverAsync(CancellationToken cancellation)
    {
        if (node.NewestSet?.Find(node.Voter.Id) is null)
            return;
        using CancellationTokenSource timeout = new(LeaveTime, time);
        using CancellationTokenSource deadline = CancellationTokenSource.CreateLinkedTokenSource(cancellation, timeout.Token);
        try
        {
            while (await AskAllAsync(deadline.Token) is var silos
                && node.NewestSet is { } set
                && silos.Exists(silo => silo.IsLeaving && set.Find(silo.Voter.Id) is not null)
                && VoterPlan.Next(set, Admit(set, silos, absent: 0), [], node.Settings.Voters) is { } next)
            {
                if (!await ChangeAsync(set, next, deadline.Token))
                    await Task.Delay(MaxRetryDelay * SiloEntropy.Instance.NextFraction(), time, deadline.Token);
            }
        }
        catch (OperationCanceledException late)
        {
            LogNotChanged(late);
        }
    }

    /// <summary>Sends a handshake to the expected silos that are not connected.</summary>
    private Task ProbeAsync(CancellationToken stopping)
    {
        VoterSet? set = node.Set;
        if (_expected is null || !ReferenceEquals(set, _expectedFor))
        {
            _expected = FindExpected(set);
            _expectedFor = set;
        }

        HostPort[] missed = Array.FindAll(_expected, address => !node.Peers.IsOpen(address));
        (_probes, _missed) = (missed.Length > _missed ? 1 : _probes + 1, missed.Length);
        return _probes > MaxProbes && _probes % SlowProbeInterval != 0 ? Task.CompletedTask : Task.WhenAll(missed.Select(address => node.Peers.HandshakeAsync(address, stopping)));
    }

    /// <summary>Returns the addresses of the other voters and seeds.</summary>
    private HostPort[] FindExpected(VoterSet? set) =>
    [
        .. (set?.Voters ?? [])
            .Where(voter => voter.Id != node.Voter.Id)
            .Select(static voter => HostPort.Parse(voter.Address, ConnectionText.SiloPort))
            .OfType<HostPort>()
            .Concat(node.Settings.Silos)
            .Distinct()
            .Where(address => address.ToString() != node.Settings.Address.ToString()),
    ];

    private static IEnumerable<VoterHandshake> Duplicates(IReadOnlyCollection<VoterHandshake> silos) =>
        silos.Where(silo => silos.Any(other => other.Voter.Id == silo.Voter.Id && other.Voter.Address != silo.Voter.Address));

    private bool IsFirst()
    {
        SiloAddress? first = membership.CurrentSnapshot.Members.Values.Where(static member => member.Status == SiloStatus.Active).Select(static member => member.SiloAddress).Min();
        return local.SiloAddress.Equals(first);
    }

    /// <returns>True if there is nothing left to do.</returns>
    private async Task<bool> PlanAsync(VoterSet set, CancellationToken stopping)
    {
        List<VoterHandshake> silos = await AskAllAsync(stopping);
        string duplicates = string.Join(", ", Duplicates(silos).Select(static silo => silo.Voter.Address).Order(StringComparer.Ordinal));
        if (duplicates.Length > 0 && duplicates != _duplicates)
            LogDuplicates(duplicates);
        _duplicates = duplicates;
        Voter[] able = Able(silos);
        HashSet<Guid> expected = [.. set.Voters.Where(voter => IsExpected(voter, able)).Select(static voter => voter.Id)];
        expected.ExceptWith(silos.Where(static silo => silo.IsDataless).Select(static silo => silo.Voter.Id));
        Voter[] admitted = Admit(set, silos, expected.Count);
        if (VoterPlan.Next(set, admitted, expected, node.Settings.Voters) is { } next)
        {
            await ChangeAsync(set, next, stopping);
            return false;
        }

        if (silos.Exists(silo => set.Find(silo.Voter.Id) is not null && silo.VotesIn < set.Number))
            await node.CompleteAsync(set, stopping);

        // A silo that was passed over can become eligible without a change of the membership.
        return expected.Count == 0 && admitted.Length == able.Length;
    }

    private Voter[] Admit(VoterSet set, List<VoterHandshake> silos, int absent) =>
        VoterPlan.Admit(set, Able(silos), voter => silos.First(silo => silo.Voter == voter).Tenure, node.Settings.Voters - absent);

    /// <summary>
    /// Returns whether a missing voter may still return. A voter that lost its state appears at the same address with a new ID.
    /// </summary>
    private bool IsExpected(Voter voter, Voter[] able)
    {
        if (able.Any(one => one.Id == voter.Id))
        {
            _missedSince.Remove(voter.Id);
            return false;
        }

        long now = time.NowMs;
        _missedSince.TryAdd(voter.Id, now);
        return now - _missedSince[voter.Id] < ReturnMs && able.All(one => one.Address != voter.Address);
    }

    private async Task<List<VoterHandshake>> AskAllAsync(CancellationToken stopping)
    {
        VoterHandshake?[] answers = await Task.WhenAll(membership.CurrentSnapshot.Members.Values
            .Where(static member => member.Status == SiloStatus.Active)
            .Select(member => member.SiloAddress.Endpoint)
            .Where(at => !at.Equals(node.Settings.Address))
            .Select(at => node.Peers.HandshakeAsync(new HostPort(at.Address.ToString(), at.Port), stopping)));
        return [node.VoterHandshake, .. answers.OfType<VoterHandshake>().Where(node.IsMember)];
    }

    private async Task<bool> ChangeAsync(VoterSet set, ImmutableArray<Voter> next, CancellationToken stopping)
    {
        try
        {
            string addresses = string.Join(", ", next.Select(static voter => voter.Address));
            bool isChanged = await node.ChangeVotersAsync(set, next, stopping);
            if (isChanged)
                LogChanged(addresses);
            return isChanged;
        }
        catch (TimeoutException timeout)
        {
            LogNotChanged(timeout);
            return false;
        }
    }

    [LoggerMessage(EventId = 2224, Level = LogLevel.Information, Message = "The metadata voters are now {Voters}")]
    private partial void LogChanged(string voters);

    [LoggerMessage(EventId = 2225, Level = LogLevel.Warning,
        Message = "Failed to change the metadata voters; retrying while this silo is running")]
    private partial void LogNotChanged(Exception failure);

    [LoggerMessage(EventId = 2226, Level = LogLevel.Error,
        Message = "Silos {Silos} run on copies of one data directory. Stop the copy and empty its directory.")]
    private partial void LogDuplicates(string silos);
}
